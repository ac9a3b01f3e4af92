//! The launcher of child processes, and their main loop.
//!
//! A child only simulates; its provider commits and sends. The two exchange length-prefixed messages over a socket
//! pair that is the child's standard input, so the game may print freely. The child exits when the socket closes.

use std::io::{self, Read, Write};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;

use bytes::Bytes;
use prost::Message;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::{Call, Identity, MatchType, Output};
use crate::abort::{Abort, AbortCause};
use crate::config::{Config, duration};
use crate::data::LoadedData;

/// Above the largest snapshot and the largest bundle of data tables.
const MESSAGE_BYTES_MAX: usize = 32 * 1024 * 1024;

#[derive(Clone, PartialEq, Message)]
struct Response {
    #[prost(message, optional, tag = "1")]
    output: Option<Output>,
    /// With the next field, the failure if there is no output.
    #[prost(string, tag = "2")]
    cause: String,
    #[prost(string, tag = "3")]
    details: String,
}

pub(crate) struct ChildProcess {
    child: Option<Child>,
    socket: platform::process::Channel,
    timeout: Duration,
}

impl ChildProcess {
    pub async fn launch(config: &Config, game: &MatchType, instance: u64) -> io::Result<(Self, Identity)> {
        let (program, arguments) = match config.command.split_first() {
            Some((program, arguments)) => (PathBuf::from(program), arguments),
            None => (own_program()?, &[][..]),
        };
        let mut command = Command::new(&program);
        let socket = platform::process::open_channel(&mut command)?;
        command.args(arguments).arg("match-process");
        command.args([format!("--module={}", game.module), format!("--instance={instance}")]);
        if game.is_raw {
            // The program's own files may lack this type.
            command.args([format!("--name={}", game.name), format!("--build={}", game.build)]);
        }
        // In its own process group, it outlasts a Ctrl-C until the provider has handed the match over.
        platform::process::set_own_group(&mut command);
        let named =
            |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", program.display()));
        let child = Some(command.spawn().map_err(named)?);
        // It holds the child's end, which would hide the child's exit.
        drop(command);
        let mut process = Self { child, socket, timeout: duration(config.start_timeout) };
        let identity = process.exchange(&[]).await.map_err(named)?;
        Ok((process, identity))
    }

    pub async fn call(&mut self, call: &Call) -> Result<Output, Abort> {
        let response = self.exchange(&framed(call)).await;
        let Response { output, cause, details } = response.map_err(|error| self.crashed(&error))?;
        output.ok_or_else(|| AbortCause::from_name(&cause).because(details))
    }

    fn crashed(&mut self, error: &io::Error) -> Abort {
        let pid = self.child.as_ref().map_or(0, Child::id);
        let status = self.child.as_mut().and_then(|child| child.try_wait().ok().flatten());
        let cause = status.map_or_else(|| error.to_string(), |status| format!("it ended with {status}"));
        AbortCause::Crash.because(format!("match process {pid} failed: {cause}"))
    }

    async fn exchange<R: Message + Default>(&mut self, request: &[u8]) -> io::Result<R> {
        let socket = &mut self.socket;
        let exchange = async {
            socket.write_all(request).await?;
            let mut bytes = buffer(socket.read_u32_le().await?)?;
            socket.read_exact(&mut bytes).await?;
            R::decode(&bytes[..]).map_err(io::Error::other)
        };
        match tokio::time::timeout(self.timeout, exchange).await {
            Ok(Err(error)) if error.kind() == io::ErrorKind::UnexpectedEof => {
                Err(io::Error::other("it exited"))
            }
            Ok(response) => response,
            Err(_) => Err(io::Error::other(format!("it did not respond within {:?}", self.timeout))),
        }
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        let Some(mut child) = self.child.take() else { return };
        // Both fail only if the process has already ended.
        let _ = child.kill();
        let mut reap = move || drop(child.wait());
        match tokio::runtime::Handle::try_current() {
            Ok(runtime) => drop(runtime.spawn_blocking(reap)),
            Err(_) => reap(),
        }
    }
}

/// On Linux this is the running build, even if a deployment has replaced the file.
fn own_program() -> io::Result<PathBuf> {
    let running = PathBuf::from("/proc/self/exe");
    if running.exists() { Ok(running) } else { std::env::current_exe() }
}

/// Simulates one match for the provider that started this process, until that closes the socket.
///
/// # Errors
///
/// Fails if standard input is not a provider's socket.
pub fn serve(game: &MatchType, instance: u64) -> io::Result<()> {
    serve_with(game, instance, &|_| Err("this program declares no data tables".to_owned()))
}

/// Like [`serve`], for a game with data tables.
///
/// # Errors
///
/// As [`serve`].
pub fn serve_with(
    game: &MatchType,
    instance: u64,
    load: &dyn Fn(Bytes) -> Result<LoadedData, String>,
) -> io::Result<()> {
    let mut socket = platform::process::channel_to_parent()
        .ok_or_else(|| io::Error::other("standard input is no socket; only a provider starts this"))?;
    let identity = Identity { instance, build: game.build.to_owned(), content: (game.content_hash)() };
    socket.write_all(&framed(&identity))?;
    let (mut engine, mut length) = (game.engine(), [0; 4]);
    while socket.read_exact(&mut length).is_ok() {
        let mut bytes = buffer(u32::from_le_bytes(length))?;
        socket.read_exact(&mut bytes)?;
        let mut call = Call::decode(&bytes[..]).map_err(io::Error::other)?;
        let result = match call.bundle.take().map(load) {
            None => engine.call(call),
            Some(Err(why)) => Err(AbortCause::Crash.because(why)),
            Some(Ok(data)) => {
                engine.set_data(data);
                Ok(Output::default())
            }
        };
        let response = match result {
            Ok(output) => Response { output: Some(output), ..Response::default() },
            Err(Abort { cause, details }) => {
                Response { output: None, cause: cause.name().to_owned(), details }
            }
        };
        socket.write_all(&framed(&response))?;
    }
    Ok(())
}

fn framed(message: &impl Message) -> Vec<u8> {
    let mut bytes = u32::try_from(message.encoded_len()).unwrap_or(u32::MAX).to_le_bytes().to_vec();
    message.encode_raw(&mut bytes);
    bytes
}

fn buffer(length: u32) -> io::Result<Vec<u8>> {
    match length as usize {
        length @ ..=MESSAGE_BYTES_MAX => Ok(vec![0; length]),
        length => Err(io::Error::other(format!("a message of {length} bytes exceeds {MESSAGE_BYTES_MAX}"))),
    }
}
