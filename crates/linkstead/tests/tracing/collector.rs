//! An OTLP/HTTP receiver for all tests of this process.

use std::sync::LazyLock;

use bytes::Bytes;
use linkstead::routes::http::{HeaderMap, StatusCode};
use linkstead::routes::{Router, routing::post};
use linkstead::testing::{self, eventually};
use opentelemetry_proto::tonic::collector::trace::v1::ExportTraceServiceRequest;
use opentelemetry_proto::tonic::common::v1::KeyValue;
use opentelemetry_proto::tonic::common::v1::any_value::Value;
use opentelemetry_proto::tonic::trace::v1::Span;
use parking_lot::Mutex;
use prost::Message;

pub const COMPRESSION: &str = "OTEL_EXPORTER_OTLP_COMPRESSION";

/// The attributes of the exporting process.
pub static RESOURCE: Mutex<Vec<KeyValue>> = Mutex::new(Vec::new());
static SPANS: Mutex<Vec<Span>> = Mutex::new(Vec::new());

/// The receiver's URL. It has a thread of its own, because it outlives each test's runtime.
pub static ENDPOINT: LazyLock<String> = LazyLock::new(|| {
    let (sender, address) = std::sync::mpsc::sync_channel(1);
    let serve = async move {
        let listener = linkstead::embedding::Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
        sender.send(listener.local_addr().unwrap()).unwrap();
        linkstead::routes::serve(listener, Router::new().route("/v1/traces", post(receive))).await
    };
    std::thread::spawn(|| {
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(serve)
    });
    format!("http://{}", address.recv().unwrap())
});

async fn receive(headers: HeaderMap, mut body: Bytes) -> StatusCode {
    if std::env::var(COMPRESSION).is_ok_and(|name| name == "gzip") {
        assert_eq!(headers["content-encoding"], "gzip");
        let mut plain = Vec::new();
        std::io::copy(&mut flate2::read::GzDecoder::new(&*body), &mut plain).unwrap();
        body = plain.into();
    }
    assert_eq!(headers["content-type"], "application/x-protobuf");
    for resource in ExportTraceServiceRequest::decode(body).unwrap().resource_spans {
        *RESOURCE.lock() = resource.resource.unwrap().attributes;
        SPANS.lock().extend(resource.scope_spans.into_iter().flat_map(|scope| scope.spans));
    }
    StatusCode::OK
}

/// Waits until a trace has a span at each path, such as `root > child`, and returns those spans.
pub async fn expect<const N: usize>(trace: &str, paths: [&str; N]) -> testing::Result<[Span; N]> {
    let find = |path: &str| spans_of(trace).into_iter().find(|(it, _)| it == path).map(|(_, span)| span);
    let arrived =
        eventually("the spans arrive", async || Ok(paths.iter().all(|path| find(path).is_some()))).await;
    assert!(arrived.is_ok(), "{:#?}", spans_of(trace).iter().map(|(path, _)| path).collect::<Vec<_>>());
    Ok(paths.map(|path| find(path).unwrap()))
}

fn spans_of(trace: &str) -> Vec<(String, Span)> {
    let id = u128::from_str_radix(trace, 16).unwrap().to_be_bytes();
    let spans: Vec<_> = SPANS.lock().iter().filter(|span| span.trace_id == id).cloned().collect();
    spans.iter().map(|span| (path(&spans, span), span.clone())).collect()
}

fn path(spans: &[Span], span: &Span) -> String {
    match spans.iter().find(|parent| parent.span_id == span.parent_span_id) {
        Some(parent) => format!("{} > {}", path(spans, parent), span.name),
        None if span.parent_span_id.is_empty() => span.name.clone(),
        None => format!("? > {}", span.name),
    }
}

pub fn attribute(span: &Span, key: &str) -> String {
    text_of(&span.attributes, key).unwrap_or_else(|| panic!("{} has no {key}", span.name))
}

pub fn text_of(attributes: &[KeyValue], key: &str) -> Option<String> {
    match attributes.iter().find(|it| it.key == key)?.value.clone()?.value {
        Some(Value::StringValue(text)) => Some(text),
        _ => None,
    }
}

/// Returns the text of a failed span; empty for any other.
pub fn error(span: &Span) -> String {
    span.status.clone().unwrap_or_default().message
}
