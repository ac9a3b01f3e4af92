//! Exports the spans of [`node::trace`] over OTLP/HTTP, in batches and on a thread of its own. A slow or unreachable
//! collector costs spans, never requests.

mod transport;

use std::sync::mpsc::{self, Receiver, SyncSender};
use std::time::{Duration, Instant, SystemTime};

use metrics::counter;
use node::config::{BadSetting, Tracing};
use node::trace::{self, FinishedSpan, Kind};
use opentelemetry::trace::{SpanContext, SpanId, SpanKind, Status, TraceFlags, TraceId, TraceState};
use opentelemetry::{InstrumentationScope, KeyValue};
use opentelemetry_otlp::{Protocol, RetryPolicy, SpanExporter, WithExportConfig, WithHttpConfig};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::resource::{EnvResourceDetector, ResourceDetector};
use opentelemetry_sdk::trace::{SpanData, SpanExporter as _};
use percent_encoding::percent_decode_str;
use tokio::runtime::Runtime;

use transport::Collector;

/// Spans that await their export. Further ones are dropped and counted.
const QUEUED_MAX: usize = 16_384;
/// Spans per request.
const BATCH_MAX: usize = 1_024;
/// How long the first span of a batch waits for others.
const BATCH_DELAY: Duration = Duration::from_millis(500);
/// How long an exiting process waits for its last spans.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

enum Command {
    Export(FinishedSpan),
    Flush(SyncSender<()>),
}

struct Queue(SyncSender<Command>);

impl trace::Exporter for Queue {
    fn export(&self, span: FinishedSpan) {
        if self.0.try_send(Command::Export(span)).is_err() {
            count("queue_full", 1);
        }
    }

    fn flush(&self) {
        let (sender, done) = mpsc::sync_channel(1);
        if self.0.try_send(Command::Flush(sender)).is_ok() {
            // After the timeout, the remaining spans are lost with the process.
            let _ = done.recv_timeout(FLUSH_TIMEOUT);
        }
    }
}

/// Validates the endpoint and reads its CA certificates.
///
/// # Errors
///
/// Names the setting that is invalid.
pub fn check(config: &Tracing) -> Result<(), BadSetting> {
    Collector::new(config).map(drop)
}

/// Makes this process export its spans. `service` and `instance` name it in the collector. Later calls change nothing.
///
/// # Errors
///
/// As [`check`], or if the thread fails to start.
pub fn install(config: &Tracing, service: &str, instance: &str) -> Result<(), BadSetting> {
    if trace::is_installed() {
        return Ok(());
    }
    let failed = |error: &dyn std::fmt::Display| {
        BadSetting::new("node.tracing", "endpoint", format!("failed to start the exporter: {error}"))
    };
    let collector = Collector::new(config)?;
    let builder = SpanExporter::builder()
        .with_http()
        .with_endpoint(collector.url())
        .with_protocol(Protocol::HttpBinary);
    // A retry would only make the queue overflow with newer spans.
    let builder = builder.with_http_client(collector).with_retry_policy(RetryPolicy::disabled());
    let mut exporter = builder.build().map_err(|error| failed(&error))?;
    exporter.set_resource(&resource(service, instance));
    let (sender, commands) = mpsc::sync_channel(QUEUED_MAX);
    let run = move || match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => export_batches(&runtime, &exporter, &commands),
        Err(error) => tracing::error!(%error, "failed to start the exporter of traces; dropping all spans"),
    };
    std::thread::Builder::new().name("otlp".to_owned()).spawn(run).map_err(|error| failed(&error))?;
    trace::install(Queue(sender), config.sample_ratio);
    Ok(())
}

/// Describes this process. OpenTelemetry's environment variables override the defaults.
fn resource(service: &str, instance: &str) -> Resource {
    let defaults = [
        ("service.name", service),
        ("service.instance.id", instance),
        ("service.version", node::telemetry::BUILD.version),
    ];
    let defaults = defaults.map(|(key, value)| KeyValue::new(key, value.to_owned()));

    // The detector leaves the percent-encoding that the specification asks for.
    let detected = EnvResourceDetector::new().detect();
    let decoded = detected.iter().map(|(key, value)| {
        KeyValue::new(key.clone(), percent_decode_str(&value.as_str()).decode_utf8_lossy().into_owned())
    });
    let name = std::env::var("OTEL_SERVICE_NAME").ok().filter(|name| !name.is_empty());

    let builder = Resource::builder_empty().with_attributes(defaults).with_attributes(decoded);
    builder.with_attributes(name.map(|name| KeyValue::new("service.name", name))).build()
}

/// Runs until the queue is dropped.
fn export_batches(runtime: &Runtime, exporter: &SpanExporter, commands: &Receiver<Command>) {
    while let Ok(first) = commands.recv() {
        let (deadline, mut batch, mut next) = (Instant::now() + BATCH_DELAY, Vec::new(), Some(first));
        let flushed = loop {
            match next {
                Some(Command::Export(span)) => batch.push(convert(span)),
                Some(Command::Flush(done)) => break Some(done),
                None => break None,
            }
            let left = deadline.saturating_duration_since(Instant::now());
            next = (batch.len() < BATCH_MAX).then(|| commands.recv_timeout(left).ok()).flatten();
        };
        if !batch.is_empty() {
            let spans = batch.len() as u64;
            let exported = runtime.block_on(exporter.export(batch));
            count(if exported.is_ok() { "exported" } else { "export_failed" }, spans);
        }
        // It ends the wait of `flush`.
        drop(flushed);
    }
}

fn convert(span: FinishedSpan) -> SpanData {
    let (trace, id) = (TraceId::from(span.context.trace_id()), SpanId::from(span.context.span_id()));
    let start_time = SystemTime::UNIX_EPOCH + span.start;
    SpanData {
        span_context: SpanContext::new(trace, id, TraceFlags::SAMPLED, false, TraceState::NONE),
        parent_span_id: SpanId::from(span.parent),
        parent_span_is_remote: span.kind == Kind::Server && span.parent != 0,
        span_kind: match span.kind {
            Kind::Internal => SpanKind::Internal,
            Kind::Server => SpanKind::Server,
            Kind::Client => SpanKind::Client,
        },
        name: span.name.into(),
        start_time,
        end_time: start_time + span.duration,
        attributes: span.attributes.into_iter().map(|(key, value)| KeyValue::new(key, value)).collect(),
        dropped_attributes_count: 0,
        events: Default::default(),
        links: Default::default(),
        status: span.error.map_or(Status::Unset, Status::error),
        instrumentation_scope: InstrumentationScope::builder("linkstead").build(),
    }
}

fn count(outcome: &'static str, spans: u64) {
    counter!("linkstead_trace_spans_total", "outcome" => outcome).increment(spans);
}
