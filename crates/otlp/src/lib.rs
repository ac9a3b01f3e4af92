//! Exports traces over OTLP.
