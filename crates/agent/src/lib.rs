//! A provider's connection to the control plane.

pub mod protocol;
