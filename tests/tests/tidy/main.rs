//! Automated repository rules, one topic per file. A rule maps a path and its text to complaints. Each file
//! ends with a test over the repository and one that shows the rule firing. Tidy does not build or run the
//! other crates, so it works while they are broken.

mod codes;
mod complaint;
mod features;
mod folder_order;
mod imports;
mod libraries;
mod links;
mod log_targets;
mod markdown;
mod metrics;
mod pages;
mod promises;
mod purity;
mod required_crates;
mod rust;
mod selects;
mod size;
mod sockets;
mod table_ids;
mod text;
mod tree;
mod troubleshooting;
mod words;
