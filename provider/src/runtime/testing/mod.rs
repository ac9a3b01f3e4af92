//! The access of tests and simulations to a running provider.

pub(crate) mod inspect;
pub(crate) mod test_kit;
