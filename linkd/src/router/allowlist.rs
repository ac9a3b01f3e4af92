//! Core: the allowlist of providers per module. It only restricts: any provider may serve a module that is
//! not listed.

use std::collections::BTreeMap;

use base::NodeId;

/// Allowed node ids by module name. A trailing `*` matches a prefix.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Allowlist(pub BTreeMap<String, Vec<String>>);

impl Allowlist {
    pub fn admits(&self, module: &str, node: &NodeId) -> bool {
        let matches = |pattern: &String| match pattern.strip_suffix('*') {
            Some(beginning) => node.as_str().starts_with(beginning),
            None => node.as_str() == pattern,
        };
        self.0.get(module).is_none_or(|patterns| patterns.iter().any(matches))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listed_module_admits_only_listed_providers() {
        let patterns = vec!["game-*".to_owned(), "spare".to_owned()];
        let narrow = Allowlist(BTreeMap::from([("Rank".to_owned(), patterns)]));
        let admits = |module, node: &str| narrow.admits(module, &NodeId::new(node).unwrap());
        assert!(admits("Rank", "game-1") && admits("Rank", "spare"));
        assert!(!admits("Rank", "shop-1") && !admits("Rank", "spare-2"));
        assert!(admits("Hall", "shop-1"));
    }
}
