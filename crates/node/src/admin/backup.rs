//! Streams a backup to an operator. The chunks are opaque here.

use std::fmt::Display;

use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::codegen::BoxStream;
use wire::admin::BackupReply;

type Reply = Result<BackupReply, Status>;

/// The chunks of a backup. They are read on a thread of their own, as fast as the operator receives them.
pub struct Backup(Box<dyn Iterator<Item = Result<Vec<u8>, String>> + Send>);

impl Backup {
    /// The first error ends the backup.
    pub fn new<E: Display>(chunks: impl Iterator<Item = Result<Vec<u8>, E>> + Send + 'static) -> Self {
        Self(Box::new(chunks.map(|chunk| chunk.map_err(|error| error.to_string()))))
    }

    pub(super) fn stream(self, operator: String) -> Result<BoxStream<BackupReply>, Status> {
        // When the queue is full, the thread waits.
        let (sender, receiver) = mpsc::channel(1);
        let send = move || match self.send(&sender) {
            Ok(bytes) => tracing::info!(operator, bytes, "sent a backup"),
            Err(error) => {
                tracing::warn!(operator, error, "failed to send a backup");
                // The operator may have disconnected.
                let _ = sender.blocking_send(Err(Status::aborted(error)));
            }
        };
        let thread = std::thread::Builder::new().name("backup".into()).spawn(send);
        thread.map_err(|error| Status::unavailable(format!("failed to spawn a thread: {error}")))?;
        Ok(Box::pin(ReceiverStream::new(receiver)))
    }

    /// Returns the number of bytes sent.
    fn send(self, sender: &mpsc::Sender<Reply>) -> Result<usize, String> {
        let mut bytes = 0;
        for chunk in self.0 {
            let reply = BackupReply { chunk: chunk?.into() };
            bytes += reply.chunk.len();
            sender.blocking_send(Ok(reply)).map_err(|_| "the operator disconnected")?;
        }
        Ok(bytes)
    }
}

impl std::fmt::Debug for Backup {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Backup").finish_non_exhaustive()
    }
}
