//! Headers of calls between providers' modules.

use wire::redirect::{DEPTH_MAX, DecodedHead, Head, decode};

/// A header round-trips byte for byte, except for the unused bytes of an absent role. Its chain is never
/// longer than the call depth.
pub fn head(input: &[u8]) {
    let Ok(read) = decode(input) else { return };
    assert!(read.chain.as_slice().len() <= usize::from(read.depth.min(DEPTH_MAX)), "{read:?}");
    let out = written(&read);
    assert_eq!(out.len(), input.len(), "the re-encoded length differs");
    assert_eq!(decode(&out).as_ref(), Ok(&read));
    for length in 0..out.len() {
        assert!(decode(&out[..length]).is_err(), "{length} bytes are taken for a head of {}", out.len());
    }
}

fn written(read: &DecodedHead) -> Vec<u8> {
    let DecodedHead { method, request, place, version, version_min, once, depth, chain, on_behalf } = read;
    let head = Head {
        method: *method,
        request: *request,
        place: *place,
        version: *version,
        version_min: *version_min,
        once: *once,
        depth: *depth,
        chain: *chain,
        on_behalf: on_behalf.as_ref(),
    };
    let mut out = Vec::new();
    head.encode(&mut out);
    out
}
