//! Sends one command to a MongoDB server.

use anyhow::Result;
use serde_json::Value;

/// Runs a command, given as JSON text because the order of its fields matters.
#[cfg(feature = "mongodb")]
pub fn command(url: &str, database: &str, json: &str) -> Result<Value> {
    let send = async {
        let client = mongodb::Client::with_uri_str(url).await?;
        let reply = client.database(database).run_command(serde_json::from_str(json)?).await?;
        anyhow::ensure!(!reply.contains_key("writeErrors"), "{reply}");
        Ok(serde_json::to_value(reply)?)
    };
    // The caller may be in a runtime of its own.
    let run = || tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(send);
    std::thread::scope(|scope| scope.spawn(run).join())
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Fails, because the driver is not built.
#[cfg(not(feature = "mongodb"))]
pub fn command(_url: &str, _database: &str, _json: &str) -> Result<Value> {
    anyhow::bail!("this program was built without the feature `mongodb`")
}
