//! Runs service managers, global caches and gateways in one process.
