//! The open-file limit, which bounds the number of connections. This module never lowers it.

/// Descriptors reserved for other uses: listeners, providers, the service manager, logs, certificates, the
/// ops port.
const OTHERS: u64 = 256;

/// Raises the soft limit to the hard limit, which needs no privilege, and returns the limit in force (`None`
/// if unlimited). The soft limit is low only for programs that use `select`, which Linkstead does not.
pub fn raise() -> Option<u64> {
    platform::own::raise_open_files()
}

/// Returns a warning if `limit` files are too few for `connections_max`, the value of the setting `key`.
pub(crate) fn too_few(limit: Option<u64>, key: &str, connections_max: usize) -> Option<String> {
    let limit = limit?;
    let room = limit.saturating_sub(OTHERS);
    (connections_max as u64 > room).then(|| {
        format!(
            "{key} is {connections_max}, but this process may have {limit} files open, which is enough \
             for about {room} connections; raise the hard limit (ulimit -n, LimitNOFILE=) or lower the setting"
        )
    })
}

/// Raises the file descriptor limit and warns if it is still too low.
pub fn raise_for(key: &str, connections_max: usize, readiness: &crate::ops::Readiness) {
    if let Some(few) = too_few(raise(), key, connections_max) {
        tracing::warn!("{few}");
        readiness.warn("descriptors", few);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warns_when_the_limit_leaves_too_few_files() {
        assert_eq!(too_few(None, "linkd.connections_max", usize::MAX), None);
        assert_eq!(too_few(Some(1_256), "linkd.connections_max", 1_000), None);
        let said = too_few(Some(1_256), "linkd.connections_max", 1_001).unwrap();
        assert!(said.contains("1256 files") && said.contains("about 1000 connections"), "{said}");
        assert!(
            too_few(Some(10), "linkd.connections_max", 1)
                .is_some_and(|said| said.contains("about 0 connections"))
        );
    }
}
