//! Runs an SDK's driver program, and checks that each command completes exactly once.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpStream};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use prost::Message;
use servers::{Capture, Launcher, Poll, Process};
use tokio::net::TcpListener;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout, timeout_at};

use crate::{PATIENCE, Sdk, hex};

/// Lines that may wait for the scenario. The driver blocks beyond it.
const LINES_MAX: usize = 4096;

pub(crate) struct Driver {
    process: Process,
    commands: Box<dyn Write>,
    socket: Option<TcpStream>,
    lines: mpsc::Receiver<String>,
    /// Events that the scenario has not taken yet.
    unread: Vec<String>,
    pending: BTreeSet<String>,
    last_id: u32,
}

impl Driver {
    pub async fn start(sdk: &Sdk) -> Result<Self> {
        let (program, args) = sdk.driver.split_first().context("no driver is given")?;
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut command = Command::new(program);
        let (stdout, writer) = std::io::pipe()?;
        if sdk.socket {
            command.env("CONFORMANCE_PORT", listener.local_addr()?.port().to_string());
        } else {
            command.stdout(writer);
        }
        let mut process = Launcher::new(Capture::Nothing).with_input().start(command.args(args))?;
        let (commands, events, socket): (Box<dyn Write>, Box<dyn Read + Send>, _) = if sdk.socket {
            let accepted =
                timeout(PATIENCE, listener.accept()).await.context("the driver did not connect")?;
            let socket = accepted?.0.into_std()?;
            socket.set_nonblocking(false)?;
            socket.set_nodelay(true)?;
            (Box::new(socket.try_clone()?), Box::new(socket.try_clone()?), Some(socket))
        } else {
            let stdin = process.input.take().context("the driver has no input")?;
            (Box::new(stdin), Box::new(stdout), None)
        };
        let (sender, lines) = mpsc::channel(LINES_MAX);
        std::thread::spawn(move || {
            let mut lines = BufReader::new(events).lines().map_while(Result::ok);
            lines.try_for_each(|line| sender.blocking_send(line))
        });
        Ok(Self {
            process,
            commands,
            socket,
            lines,
            unread: Vec::new(),
            pending: BTreeSet::new(),
            last_id: 0,
        })
    }

    pub fn send(&mut self, line: &str) -> Result<()> {
        self.commands.write_all(format!("{line}\n").as_bytes()).context("failed to write to the driver")
    }

    /// Sends a signal such as `STOP` to the driver's process.
    pub fn signal(&self, name: &str) -> Result<()> {
        self.process.try_signal(name)
    }

    /// Sends a command without arguments, and checks the words of its reply.
    pub async fn expect_value(&mut self, command: &str, expected: &str) -> Result<()> {
        let id = self.begin(command, "")?;
        let words = self.reply(&id).await?;
        ensure!(words == expected, "expected the {command} `{expected}`, got `{words}`");
        Ok(())
    }

    /// Sends a command that has an outcome, and returns its id.
    pub fn begin(&mut self, command: &str, args: &str) -> Result<String> {
        self.last_id += 1;
        let id = self.last_id.to_string();
        self.send(format!("{command} {id} {args}").trim_end())?;
        self.pending.insert(id.clone());
        Ok(id)
    }

    pub fn request(&mut self, name: &str, message: &impl Message) -> Result<String> {
        self.request_within(name, message, PATIENCE)
    }

    pub fn request_within(&mut self, name: &str, message: &impl Message, within: Duration) -> Result<String> {
        self.begin("request", &format!("{name} {} {}", within.as_millis(), hex::encode_message(message)))
    }

    /// Sends a request and checks its reply.
    pub async fn call<A>(&mut self, name: &str, message: &impl Message, expected: &A) -> Result<()>
    where
        A: Message + Default + PartialEq + std::fmt::Debug,
    {
        let id = self.request(name, message)?;
        self.expect_reply(&id, expected).await
    }

    /// Returns the words after `reply ID`.
    pub async fn reply(&mut self, id: &str) -> Result<String> {
        let line = self.outcome(id).await?;
        let words = line.strip_prefix(&format!("reply {id} "));
        words.map(str::to_owned).with_context(|| format!("expected a reply, got `{line:.200}`"))
    }

    pub async fn expect_reply<A>(&mut self, id: &str, expected: &A) -> Result<()>
    where
        A: Message + Default + PartialEq + std::fmt::Debug,
    {
        let reply: A = hex::decode_message(&self.reply(id).await?)?;
        ensure!(
            reply == *expected,
            "expected {:.3000}, got {:.3000}",
            format!("{expected:?}"),
            format!("{reply:?}")
        );
        Ok(())
    }

    pub async fn expect_error(&mut self, id: &str, error: &str) -> Result<()> {
        let line = self.outcome(id).await?;
        ensure!(line == format!("error {id} {error}"), "expected the error `{error}`, got `{line:.200}`");
        Ok(())
    }

    /// Returns the words after the name of the oldest unread event with this name.
    pub async fn event(&mut self, name: &str) -> Result<String> {
        let line = self.take(name, |line| has_name(line, &[name])).await?;
        Ok(line[name.len()..].trim().to_owned())
    }

    /// Returns the whole line of the oldest unread event that has one of these names.
    pub async fn first_of(&mut self, names: &[&str]) -> Result<String> {
        self.take(&names.join(" or "), |line| has_name(line, names)).await
    }

    /// Checks that no event with one of these names is unread.
    pub fn expect_none_of(&self, names: &[&str]) -> Result<()> {
        let unread = self.unread.iter().find(|line| has_name(line, names));
        unread.map_or(Ok(()), |line| bail!("unexpected `{line:.200}`"))
    }

    pub async fn expect_event(&mut self, name: &str, expected: &str) -> Result<()> {
        let words = self.event(name).await?;
        ensure!(words == expected, "expected `{name} {expected:.200}`, got `{name} {words:.200}`");
        Ok(())
    }

    pub async fn expect_push(&mut self, expected: &impl Message) -> Result<()> {
        self.expect_event("push", &hex::encode_message(expected)).await
    }

    /// Returns whether a command had no outcome before the driver replied to a later one.
    pub async fn is_pending(&mut self, id: &str) -> Result<bool> {
        let later = self.begin("account", "")?;
        self.reply(&later).await?;
        Ok(self.pending.contains(id))
    }

    /// Checks that a command fails, with any error.
    pub async fn expect_failure(&mut self, id: &str) -> Result<()> {
        let line = self.outcome(id).await?;
        ensure!(line.starts_with("error "), "expected an error, got `{line:.200}`");
        Ok(())
    }

    /// Forgets the unread events with this name.
    pub fn discard(&mut self, name: &str) {
        self.unread.retain(|line| !has_name(line, &[name]));
    }

    /// Ends the driver's input, and checks its exit status and that no event is missing or left over.
    pub async fn finish(&mut self) -> Result<()> {
        ensure!(
            !self.unread.iter().any(|it| it.starts_with("closed")),
            "unexpected close: {:?}",
            self.unread
        );
        self.commands = Box::new(std::io::sink());
        self.socket.iter().try_for_each(|socket| socket.shutdown(Shutdown::Write))?;
        let deadline = Instant::now() + PATIENCE;
        while let Some(line) =
            timeout_at(deadline, self.lines.recv()).await.context("the driver did not exit")?
        {
            self.record(line)?;
        }
        ensure!(self.pending.is_empty(), "the commands {:?} never completed", self.pending);
        if let Some(line) =
            self.unread.iter().find(|line| ["push", "value", "visit"].iter().any(|it| line.starts_with(it)))
        {
            bail!("unexpected `{line:.200}`");
        }
        let poll = Poll::every_ms(5).within(deadline - Instant::now());
        let status = poll.try_until("the driver exits", async || self.process.status()).await?;
        ensure!(status.success(), "the driver ended with {status}");
        Ok(())
    }

    pub async fn outcome(&mut self, id: &str) -> Result<String> {
        self.take(&format!("the outcome of command {id}"), |line| completed_id(line) == Some(id)).await
    }

    async fn take(&mut self, what: &str, matches: impl Fn(&str) -> bool) -> Result<String> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(index) = self.unread.iter().position(|line| matches(line)) {
                return Ok(self.unread.remove(index));
            }
            match timeout_at(deadline, self.lines.recv()).await {
                Ok(Some(line)) => self.record(line)?,
                Ok(None) => bail!("the driver exited while the scenario waited for {what}"),
                Err(_) => bail!("timed out waiting for {what}; unread: {:.500}", self.unread.join(" | ")),
            }
        }
    }

    fn record(&mut self, line: String) -> Result<()> {
        if let Some(id) = completed_id(&line) {
            ensure!(self.pending.remove(id), "command {id} completed twice: `{line:.200}`");
        }
        self.unread.push(line);
        Ok(())
    }
}

fn has_name(line: &str, names: &[&str]) -> bool {
    line.split(' ').next().is_some_and(|name| names.contains(&name))
}

fn completed_id(line: &str) -> Option<&str> {
    line.strip_prefix("reply ").or_else(|| line.strip_prefix("error "))?.split(' ').next()
}
