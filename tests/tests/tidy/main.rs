//! Tidy: the rules of the house that a machine can hold. One file per idea; each
//! rule is a function from a path and its text to complaints, each file ends
//! with a test over the tree and one that shows the rule firing.
//! Nothing here builds or runs the other crates, so tidy works while they don't.

mod codes;
mod complaint;
mod features;
mod imports;
mod libraries;
mod links;
mod markdown;
mod metrics;
mod pages;
mod promises;
mod provider_folders;
mod purity;
mod required_crates;
mod rust;
mod selects;
mod size;
mod sockets;
mod text;
mod tree;
mod troubleshooting;
mod words;
