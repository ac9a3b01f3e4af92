//! Validates `[node.tracing]` and starts the exporter, for every role. Only this file depends on the feature `otlp`.

use node::config::{BadSetting, Tracing};

/// Validates `[node.tracing]` for this build.
///
/// # Errors
///
/// Names the setting that is invalid.
pub fn check_tracing(config: &Tracing) -> Result<(), BadSetting> {
    if !(0.0..=1.0).contains(&config.sample_ratio) {
        return Err(BadSetting::new("node.tracing", "sample_ratio", "it must be 0 to 1"));
    }
    if config.endpoint.is_empty() {
        return Ok(());
    }
    #[cfg(feature = "otlp")]
    return otlp::check(config);
    #[cfg(not(feature = "otlp"))]
    Err(BadSetting::new(
        "node.tracing",
        "endpoint",
        "this program was built without the feature `otlp`; enable that feature of linkstead or linkstead-cli, or \
         remove the setting",
    ))
}

/// Starts to export this process's spans, if an endpoint is set. `service` and `instance` name the process in the
/// collector. Later calls change nothing.
///
/// # Errors
///
/// As [`check_tracing`], or if the exporter's thread fails to start.
pub fn start_tracing(config: &Tracing, service: &str, instance: &str) -> Result<(), BadSetting> {
    check_tracing(config)?;
    #[cfg(feature = "otlp")]
    if !config.endpoint.is_empty() {
        return otlp::install(config, service, instance);
    }
    let _ = (service, instance);
    Ok(())
}
