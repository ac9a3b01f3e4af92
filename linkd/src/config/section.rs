//! `[linkd]` for the resolver and for the start of a process's gateway.

use node::config::{BadSetting, Findings, Loaded, NodeConfig, Problem, Section, print_section, schema_of};
use node::descriptors;
use node::ops::Readiness;
use node::tls::Players;
use schemars::Schema;

use super::Config;

/// The settings, and the certificate that they name.
#[derive(Debug, Clone, Default)]
pub struct LinkdSection {
    pub config: Config,
    /// The certificate for players, after [`open_files`](Self::open_files).
    certificate: Option<Players>,
}

impl LinkdSection {
    /// Reads the certificate, and checks the keys of logins.
    pub fn open_files(&mut self, found: &mut Findings) {
        match (self.config.tls.load(), self.config.check_keys()) {
            (Ok(certificate), Ok(warnings)) => {
                self.certificate = certificate;
                found.service_warnings.extend([self.config.warnings(), warnings].concat());
            }
            (tls, keys) => found.errors.extend(tls.err().into_iter().chain(keys.err())),
        }
    }

    /// Reloads the certificate until the process exits, and raises the limit of open files. Returns the TLS of
    /// [`Env`](crate::Env).
    pub fn set_up_process(&self, readiness: &Readiness) -> Option<net::tls::ServerTls> {
        descriptors::raise_for("linkd.connections_max", self.config.connections_max, readiness);

        let certificate = self.certificate.clone()?;
        let tls = certificate.tls.clone();
        drop(certificate.keep(readiness.clone()));
        Some(tls)
    }
}

impl Section for LinkdSection {
    fn schemas(&self) -> Vec<(&'static str, Schema)> {
        vec![("linkd", schema_of::<Config>())]
    }

    fn read(&mut self, loaded: &Loaded<()>) -> Result<(), Vec<Problem>> {
        self.config = loaded.section("linkd")?;
        Ok(())
    }

    fn check(&self, node: &NodeConfig) -> Vec<BadSetting> {
        let exposed = node.check_listener("linkd.provider_listen", self.config.provider_listen);
        self.config.check().err().into_iter().chain(exposed).collect()
    }

    fn prepare(&mut self, _: &NodeConfig, found: &mut Findings) {
        found.errors.extend(self.config.required_auth().err());
        self.open_files(found);
        found.listeners.extend([
            ("linkd.listen", Some(self.config.listen)),
            ("linkd.ws_listen", self.config.ws_listen.addr()),
            ("linkd.provider_listen", Some(self.config.provider_listen)),
        ]);
    }

    fn warnings(&self, _: &Loaded<()>) -> Vec<Problem> {
        Vec::new()
    }

    fn risks(&self) -> Vec<BadSetting> {
        self.config.check_production()
    }

    fn print(&self, printed: &str) -> Result<String, String> {
        print_section(printed, "linkd", &self.config)
    }
}
