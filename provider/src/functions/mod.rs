//! Game-master functions: their descriptions, arguments and results. The runtime connects them to the control plane.

pub(crate) mod call;
pub(crate) mod entry;
