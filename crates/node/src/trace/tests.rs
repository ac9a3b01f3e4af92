//! Contexts, sampling and log fields. Tests of the exported spans need a process of their own.

use base::{Epoch, LinkSid, NodeId};

use super::*;

fn context() -> Context {
    Context { trace: derived(random().get()), span: random() }
}

#[test]
fn context_round_trips_and_bad_ids_are_rejected() {
    let context = context();
    assert_eq!(Context::from_bytes(context.to_bytes().unwrap()), Some(context));
    assert_eq!(Context::from_hex(&context.trace_hex(), &context.span_hex()), Some(context));
    assert_eq!(Context::from_bytes([0; 16]), None);
    for trace in ["", "xyz", &"0".repeat(32), &"1".repeat(31), &format!("+{:031}", 1)] {
        assert_eq!(Context::from_hex(trace, &context.span_hex()), None, "{trace}");
    }
    let foreign = Context::from_hex(&"1".repeat(32), &context.span_hex()).unwrap();
    assert_eq!((foreign.trace_hex(), foreign.to_bytes()), ("1".repeat(32), None));
}

/// The bounds are ten standard deviations wide.
#[test]
fn sampler_selects_its_share() {
    for (ratio, expected) in
        [(0.0, 0..=0), (0.01, 9_000..=11_000), (0.5, 495_000..=505_000), (1.0, 1_000_000..=1_000_000)]
    {
        let mut sampler = Sampler::with_ratio(ratio);
        let sampled = (0..1_000_000).filter(|_| sampler.sample()).count();
        assert!(expected.contains(&sampled), "{ratio}: {sampled}");
    }
}

#[tokio::test]
async fn process_without_an_exporter_passes_the_trace_on() {
    let parent = Some(context());
    let inner = Box::pin(async {
        tokio::task::yield_now().await;
        Span::child("inner", Kind::Client).context()
    });
    assert_eq!(Span::under(parent, "outer", Kind::Server).around(inner).await, parent);
    assert_eq!(Context::current(), None);
    assert_eq!(Span::sampled_root("root").context(), None);
}

#[test]
fn log_lines_get_each_id_once() {
    let line = |line: &str, is_json| String::from_utf8(annotate(line.as_bytes(), is_json)).unwrap();
    let (trace, linkd) = (context(), intern(&NodeId::new("linkd-1").unwrap()));
    let session = Session { linkd, epoch: Epoch(2), sid: LinkSid(3) };
    let entered = Scope { trace: Some(trace), session: Some(session), match_id: Some(7) }.enter();
    let (id, session) = (trace.trace_hex(), session.to_string());
    assert_eq!(line("INFO won\n", false), format!("INFO won trace_id={id} session={session} match_id=7\n"));
    assert_eq!(line("INFO won match_id=8\n", false).matches("match_id").count(), 1);
    let json: serde_json::Value = serde_json::from_str(&line("{\"message\":\"won\"}\n", true)).unwrap();
    assert_eq!(
        json,
        serde_json::json!({ "message": "won", "trace_id": id, "session": session, "match_id": 7 })
    );
    drop(entered);
    assert_eq!(line("INFO won\n", false), "INFO won\n");
}
