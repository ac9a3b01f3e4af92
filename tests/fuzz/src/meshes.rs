//! Mesh messages between two nodes.

use wire::mesh::{self, Heartbeat, HeartbeatAck, NAME_BYTES_MAX, Table, Target};

/// The headers, which must round-trip.
pub fn heads(bytes: &[u8]) {
    if let Ok(head) = Heartbeat::decode(bytes) {
        assert_eq!(head.encode(), bytes);
    }
    if let Ok(head) = HeartbeatAck::decode(bytes) {
        assert_eq!(head.encode(), bytes);
    }
    if let Ok(head) = Table::decode(bytes) {
        assert_eq!(head.encode(), bytes);
    }
    if let Ok(head) = Target::decode(bytes) {
        assert_eq!(head.encode(), bytes);
        assert!((1..=NAME_BYTES_MAX).contains(&head.service.len()));
        assert!((1..=NAME_BYTES_MAX).contains(&head.method.len()));
    }
}

/// The service list: names are valid and sorted, and it round-trips if none was skipped.
pub fn names(bytes: &[u8]) {
    let mut again = Vec::new();
    let read = mesh::names(bytes, |name| {
        assert!((1..=NAME_BYTES_MAX).contains(&name.len()));
        mesh::push_name(&mut again, name);
    });
    if read == Ok(0) {
        assert_eq!(again, bytes);
    }
}
