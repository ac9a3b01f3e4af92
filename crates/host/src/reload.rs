//! Changes the overload thresholds of a running provider. No other setting is reloaded.

use node::config::{Loaded, Problem, Sources};
use node::signal::ReloadTrigger;

use engine::embedding::Overload;
use engine::embedding::Running;
use engine::launch::Sections;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::program::reload";

/// The sources from which a provider was configured.
pub(crate) struct Reload {
    pub sources: Sources,
    pub mode: fn(&mut Loaded<()>) -> Result<(), Vec<Problem>>,
    pub sections: Sections,
}

impl Reload {
    /// Reloads the thresholds on each SIGHUP. Never returns.
    pub async fn follow(&self, trigger: &mut ReloadTrigger, running: &Running) {
        loop {
            if !trigger.next().await {
                continue;
            }
            match self.read() {
                Ok(overload) => {
                    let changed = running.replace_thresholds(&overload);
                    let Overload { threshold, overload, in_flight_max, request_age_max } = overload;
                    tracing::info!(
                        target: LOG_TARGET,
                        %threshold, %overload, in_flight_max, %request_age_max, changed,
                        "reloaded provider.overload; other settings need a restart"
                    );
                }
                Err(problems) => {
                    let cause = problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("; ");
                    tracing::error!(
                        target: LOG_TARGET,
                        "failed to reload provider.overload: {cause}; keeping the old values; correct the \
                         configuration and send SIGHUP again"
                    );
                }
            }
        }
    }

    pub fn read(&self) -> Result<Overload, Vec<Problem>> {
        // Opening a named pipe without a writer would block the main thread for ever.
        if let Some(pipe) = self.sources.files.iter().find(|path| path.exists() && !path.is_file()) {
            return Err(vec![Problem::File {
                path: pipe.clone(),
                why: "is a pipe, which only a start reads".to_owned(),
            }]);
        }

        let mut sections = self.sections.clone();
        sections.resolve(&self.sources, &self.mode, None)?;
        Ok(sections.provider.config.overload)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[cfg(unix)]
    #[test]
    fn reload_opens_no_pipe() {
        let dir = tempfile::tempdir().unwrap();
        let pipe = dir.path().join("pipe");
        servers::program::run(std::process::Command::new("mkfifo").arg(&pipe)).unwrap();

        let sources = Sources { files: vec![pipe], ..Sources::default() };
        let sections = engine::provider("game").sections().unwrap();
        let problems = Reload { sources, mode: engine::launch::in_cluster, sections }.read().unwrap_err();
        assert!(problems[0].to_string().ends_with("is a pipe, which only a start reads"), "{problems:?}");
    }
}
