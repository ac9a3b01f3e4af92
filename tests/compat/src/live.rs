//! A game as a process, and a client that resumes with a given ticket.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base::{ModuleId, ProtocolId, TypeId};
use bytes::{Bytes, BytesMut};
use client::{Client, Options};
use servers::{Capture, Launcher, Process};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use wire::auth::{AUTH, Auth};
use wire::payload::{self, Family, Head};
use wire::session::message::{LoginOptions, LoginResult, Resume};

use crate::{TIMEOUT, retry};

/// A game that runs `dev`, and is killed on drop.
pub struct Game {
    pub addr: String,
    process: Process,
}

impl Game {
    /// Starts the race game at this time of 1 January 2030, because sessions, bans and timers store dates.
    pub fn start(time: &str, arguments: &[&str]) -> Result<Self> {
        Self::launch(Command::new(servers::ours::program("race-game")?), time, arguments)
    }

    /// Like [`Self::start`], for any game's program.
    pub fn launch(mut command: Command, time: &str, arguments: &[&str]) -> Result<Self> {
        command.env("LD_PRELOAD", "/usr/$LIB/faketime/libfaketime.so.1").env("TZ", "UTC");
        command.env("FAKETIME", format!("@2030-01-01 {time}:00"));
        command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").env("NO_FAKE_STAT", "1");
        command.args(["dev", "--base-port", "0", "--web", "off"]).args(arguments);
        for setting in
            ["sessions.protection=1day", "sessions.secret_life=2days", "matches.tick_delay_max=30s"]
        {
            command.arg(format!("--set=provider.{setting}"));
        }
        let process = Launcher::new(Capture::Stdout).start(&mut command)?;
        let mut game = Self { addr: String::new(), process };
        game.addr = game.word_after("clients connect to")?;
        Ok(game)
    }

    /// Reads the output up to `label`, and returns the next word.
    pub fn word_after(&mut self, label: &str) -> Result<String> {
        let word = |line: String| Some(line.split_once(label)?.1.split_whitespace().next()?.to_owned());
        let found = self.process.lines(Duration::MAX).find_map(word);
        found.with_context(|| format!("the game ended before it printed {label:?}"))
    }

    pub async fn player(&self, account: &str) -> Result<Client> {
        let options = Options { deadline: TIMEOUT, ..Options::new(&self.addr, account).without_reconnect() };
        retry(async || Ok(Client::connect(options.clone()).await?)).await
    }
}

/// Returns the flags that put the game's records into a database server.
pub fn database_flags(kind: servers::Kind, url: &str) -> [String; 2] {
    let backend = if kind == servers::Kind::Postgres { "postgres" } else { "mysql" };
    [format!("--set=provider.records.backend={backend}"), format!("--set=provider.records.url={url}")]
}

pub fn secret(byte: u8) -> Bytes {
    vec![byte; 32].into()
}

/// A resumable connection that acknowledges no push.
pub struct Phone(TcpStream);

impl Phone {
    pub async fn connect(game: &Game, account: &str, resume: Option<Resume>) -> Result<(Self, LoginResult)> {
        let mut phone = Self(TcpStream::connect(&game.addr).await?);
        let auth = Auth { account: account.as_bytes(), ..Auth::default() };
        let options = LoginOptions { resumable: true, device: "phone".into(), resume, ..Default::default() };
        let mut body = Vec::new();
        wire::session::encode_auth(&auth, &options, &mut body);
        let reply = phone.call(AUTH, &body).await?;
        Ok((phone, wire::session::decode_result(&reply).context("the login has no session")?))
    }

    pub async fn call(&mut self, type_id: TypeId, body: &[u8]) -> Result<Vec<u8>> {
        let mut frame = BytesMut::new();
        payload::encode_frame(&mut frame, type_id, Head::request(1), |out| out.extend_from_slice(body));
        self.0.write_all(&frame).await?;
        self.receive(type_id).await
    }

    /// Returns the body of the next frame of this type.
    pub async fn receive(&mut self, type_id: TypeId) -> Result<Vec<u8>> {
        loop {
            let module = ModuleId(tokio::time::timeout(TIMEOUT, self.0.read_i32_le()).await??);
            let protocol = ProtocolId(self.0.read_i32_le().await?);
            let mut bytes = vec![0; self.0.read_u32_le().await? as usize];
            self.0.read_exact(&mut bytes).await?;
            if TypeId::new(module, protocol) == type_id {
                let (head, body) = payload::decode(&bytes)?;
                ensure!(head.family != Family::Response || head.code == 0, "refused with {}", head.code);
                return Ok(body.to_vec());
            }
        }
    }
}
