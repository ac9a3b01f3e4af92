//! The part of `check-config` that builds the game's modules, as a start does, on an empty storage in memory. It does not
//! notice a mistake that depends on the stored data or on other nodes.

use std::sync::Arc;

use base::NodeId;
use node::Placement;
use node::config::{BadSetting, NodeConfig};
use node::output::error_line;
use node::task::Boxed;
use tables::backend::StoreId;
use tables::backend::owner::dir::{self, DirError};
use tables::{Backend, Local};
use tokio_util::sync::CancellationToken;

use super::{build_modules, end, start_built_in, unconnected};
use crate::runtime::startup::start::{Assembled, Builder, Env};
use crate::shared::config::Config;
use crate::shared::records_config::BackendKind;
use crate::shared::start_error::StartError;

impl Builder {
    /// Returns the error with which `run` would fail to build the modules. Prints a warning if only a first start would fail.
    #[doc(hidden)]
    pub fn check_modules(mut self, node: &NodeConfig, config: Config) -> Boxed<'_, Result<(), StartError>> {
        // The private storage would turn off the sessions that need shared records.
        self.decide_sessions(&config);
        Box::pin(self.build_in_memory(node, config))
    }

    /// Like [`check_modules`](Self::check_modules), for `serve`.
    #[cfg(feature = "cluster")]
    #[doc(hidden)]
    pub fn check_modules_alone(
        self,
        node: &NodeConfig,
        mut config: Config,
    ) -> Boxed<'_, Result<(), StartError>> {
        // `serve` always has a mesh, which named services need. This one is never started.
        let listen = Some((std::net::Ipv4Addr::LOCALHOST, 0).into());
        config.mesh = mesh::Config { listen, ..Default::default() };
        Box::pin(self.build_in_memory(node, config))
    }

    async fn build_in_memory(self, node: &NodeConfig, config: Config) -> Result<(), StartError> {
        if matches!(config.records.backend, BackendKind::Redb | BackendKind::Sled) {
            // The check may run without access to the directory, so only a refusal counts.
            match dir::check(&config.records.data_dir, &node.cluster) {
                Ok(()) | Err(DirError::Store(_)) => {}
                Err(refusal) => {
                    return Err(BadSetting::new("provider", "records.data_dir", refusal.to_string()).into());
                }
            }
        }

        #[cfg(feature = "data")]
        let missing_data = self.missing_data();
        #[cfg(not(feature = "data"))]
        let missing_data = None;

        // Without a backend, a module that opens a table must fail as it does at the start.
        let storage = (config.records.backend != BackendKind::None).then(empty_storage).transpose()?;
        let env = Env { storage, ..Env::new(&node.cluster, NodeId::new(&node.id)?, unconnected()) };
        let cancel = CancellationToken::new();
        let Assembled { parts, plan, pool, .. } =
            self.assemble(Placement::current(), config, env, &cancel).await?;

        let checked = async {
            let mut table = build_modules(plan, &parts, &cancel).await?;
            #[cfg(feature = "cluster")]
            parts.offered.register(&mesh::Services::default())?;
            if missing_data.is_some() {
                return Ok(missing_data);
            }

            // These hooks read the folder's tables, in whose place a storage may have a published version.
            let started = start_built_in(&parts, &mut table, &cancel).await;
            Ok::<_, StartError>(
                started.err().map(|error| format!("the first start on a new storage would fail: {error}")),
            )
        };
        let checked = checked.await;
        end(&parts, pool).await;

        if let Some(warning) = checked? {
            error_line(&format!("warning: {warning}"));
        }
        Ok(())
    }
}

fn empty_storage() -> Result<Arc<dyn Backend>, StartError> {
    let local = Local::memory(StoreId(1));
    let local = local.map_err(|error| StartError::Module { name: "with records", why: error.to_string() })?;
    Ok(Arc::new(local.with_exclusive(true)))
}
