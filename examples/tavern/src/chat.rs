//! A terminal client. A line is a chat message, or a command if it starts with `/`. Pushes are printed as
//! they arrive. Input comes from a channel and output goes to a callback, so this module does no terminal
//! I/O.

use client::{Client, Error, ErrorCode, Event, Events, Options, Push};
use tokio::sync::mpsc;

use crate::codes::Refusal;
use crate::messages::{
    Announce, Announced, Enter, Joined, Kick, Leave, Left, Login, Said, Say, Visit, Whisper, Whispered, Who,
    Whois,
};
use crate::{Guests, Rooms, Tavern};

const HELP: &str =
    "say something, or: /room NAME, /who, /whois NAME, /whisper NAME TEXT, /announce TEXT, /kick NAME, /quit";

/// A parsed input line.
#[derive(Debug, PartialEq, Eq)]
enum Command<'a> {
    Nothing,
    Say(&'a str),
    Room(&'a str),
    Who,
    Whois(&'a str),
    Whisper { to: &'a str, text: &'a str },
    Announce(&'a str),
    Kick(&'a str),
    Quit,
    Help,
}

fn parse(line: &str) -> Command<'_> {
    let line = line.trim();
    let Some(command) = line.strip_prefix('/') else {
        return if line.is_empty() { Command::Nothing } else { Command::Say(line) };
    };
    let (word, rest) = command.split_once(' ').unwrap_or((command, ""));
    let rest = rest.trim();
    match word {
        "room" if !rest.is_empty() => Command::Room(rest),
        "who" => Command::Who,
        "whois" if !rest.is_empty() => Command::Whois(rest),
        "whisper" => match rest.split_once(' ') {
            Some((to, text)) => Command::Whisper { to, text: text.trim() },
            None => Command::Help,
        },
        "announce" if !rest.is_empty() => Command::Announce(rest),
        "kick" if !rest.is_empty() => Command::Kick(rest),
        "quit" => Command::Quit,
        _ => Command::Help,
    }
}

/// One guest's chat session.
#[derive(Debug)]
struct Chat<F> {
    client: Client,
    events: Events,
    room: String,
    print: F,
}

/// Chats as `name` until the input ends or is `/quit`. The capacity of `lines` bounds the queued input.
///
/// # Errors
///
/// Fails if the first login fails or the connection closes permanently.
pub async fn run(
    addr: &str,
    name: &str,
    room: &str,
    lines: &mut mpsc::Receiver<String>,
    print: impl FnMut(&str),
) -> Result<(), Error> {
    let options = Options::new(addr, name);
    let client = Client::connect(options).await?;
    let mut chat = Chat { events: client.events(), client, room: room.to_owned(), print };
    chat.log_in().await?;
    let end = chat.play(lines).await;
    if end.is_ok() {
        // Leave explicitly, so that the room is notified before the gateway detects the disconnect.
        let _ = chat.client.request(Rooms::LEAVE, Leave { room: chat.room.clone() }).await;
        chat.client.close().await;
        chat.drain_pushes();
    }
    end
}

impl<F: FnMut(&str)> Chat<F> {
    async fn log_in(&mut self) -> Result<(), Error> {
        let welcome = self.client.request(Tavern::LOGIN, Login {}).await?;
        let at = self.client.addr().unwrap_or_default();
        self.print_line(&format!(
            "-- {} came in by {at}; guests at this provider: {}",
            welcome.account, welcome.guests
        ));
        self.enter().await
    }

    async fn log_in_again(&mut self) {
        if let Err(error) = self.log_in().await {
            self.print_line(&format!("-- {}", describe(&error)));
        }
    }

    async fn enter(&mut self) -> Result<(), Error> {
        let entered = self.client.request(Rooms::ENTER, Enter { room: self.room.clone() }).await?;
        self.print_line(&format!("-- in {}: {}", self.room, entered.members.join(", ")));
        Ok(())
    }

    async fn play(&mut self, lines: &mut mpsc::Receiver<String>) -> Result<(), Error> {
        loop {
            tokio::select! {
                biased;
                event = self.events.next() => match event {
                    Some(event) => self.show(event).await?,
                    None => return Ok(()),
                },
                line = lines.recv() => {
                    let Some(line) = line else { return Ok(()) };
                    let command = parse(&line);
                    if command == Command::Quit {
                        return Ok(());
                    }
                    if let Err(error) = self.execute(command).await {
                        self.print_line(&format!("-- {}", describe(&error)));
                    }
                }
            }
        }
    }

    async fn execute(&mut self, command: Command<'_>) -> Result<(), Error> {
        let (client, room) = (self.client.clone(), self.room.clone());
        match command {
            Command::Nothing | Command::Quit => {}
            Command::Say(text) => {
                client.request(Rooms::SAY, Say { room, text: text.to_owned() }).await?;
            }
            Command::Who => {
                let who = client.request(Rooms::WHO, Who { room }).await?;
                self.print_line(&format!("-- in {}: {}", self.room, who.members.join(", ")));
            }
            Command::Whois(account) => {
                client.request(Tavern::WHOIS, Whois { account: account.to_owned() }).await?
            }
            Command::Room(next) => {
                client.request(Rooms::LEAVE, Leave { room }).await?;
                self.room = next.to_owned();
                self.enter().await?;
            }
            Command::Whisper { to, text } => {
                client.request(Guests::WHISPER, Whisper { to: to.to_owned(), text: text.to_owned() }).await?;
                self.print_line(&format!("-- only {to} hears it"));
            }
            Command::Announce(text) => {
                client.request(Tavern::ANNOUNCE, Announce { text: text.to_owned() }).await?
            }
            Command::Kick(account) => {
                client.request(Guests::KICK, Kick { account: account.to_owned() }).await?;
                self.print_line(&format!("-- {account} is out"));
            }
            Command::Help => self.print_line(HELP),
        }
        Ok(())
    }

    async fn show(&mut self, event: Event) -> Result<(), Error> {
        match event {
            Event::Push(push) => {
                if let Some(line) = format_push(&push) {
                    self.print_line(&line);
                }
            }
            Event::Lost(cause) => self.print_line(&format!("-- connection lost ({cause}), dialling again")),
            // The providers see a new session, so log in again.
            Event::Reconnected { .. } => self.log_in_again().await,
            Event::Report(report) => {
                self.print_line(&format!("-- {}", report.text));
                // The connection is still open, but its provider has failed.
                if report.code() == Some(&client::code::PROVIDER_BROKEN) {
                    self.log_in_again().await;
                }
            }
            Event::Closed(cause) => return Err(Error::Closed(cause)),
            _ => {}
        }
        Ok(())
    }

    fn drain_pushes(&mut self) {
        while let Some(event) = self.events.ready() {
            if let Event::Push(push) = event
                && let Some(line) = format_push(&push)
            {
                self.print_line(&line);
            }
        }
    }

    fn print_line(&mut self, line: &str) {
        (self.print)(line);
    }
}

/// Formats a push, or returns `None` for an unknown one.
fn format_push(push: &Push) -> Option<String> {
    if let Some(Ok(Said { room, from, text })) = push.decode() {
        return Some(format!("[{room}] {from}: {text}"));
    }
    if let Some(Ok(Whispered { from, text })) = push.decode() {
        return Some(format!("({from} whispers) {text}"));
    }
    if let Some(Ok(Joined { room, account })) = push.decode() {
        return Some(format!("[{room}] {account} comes in"));
    }
    if let Some(Ok(Left { room, account })) = push.decode() {
        return Some(format!("[{room}] {account} leaves"));
    }
    if let Some(Ok(Visit { account, minutes })) = push.decode() {
        return Some(format!("-- {account} has been here for {minutes} min"));
    }
    if let Some(Ok(Announced { text })) = push.decode() {
        return Some(format!("*** {text}"));
    }
    None
}

fn describe(error: &Error) -> String {
    match error.game::<Refusal>() {
        Some(refusal) => refusal.describe().text.to_owned(),
        None => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_parse_as_messages_or_commands() {
        assert_eq!(parse(" hello there "), Command::Say("hello there"));
        assert_eq!(parse("  "), Command::Nothing);
        assert_eq!(parse("/whisper bob  come here"), Command::Whisper { to: "bob", text: "come here" });
        assert_eq!(parse("/room attic"), Command::Room("attic"));
        assert_eq!((parse("/who"), parse("/quit")), (Command::Who, Command::Quit));
        assert_eq!(parse("/announce closing time"), Command::Announce("closing time"));
        assert_eq!(parse("/whois bob"), Command::Whois("bob"));
        assert_eq!(parse("/kick bob"), Command::Kick("bob"));
        for wrong in ["/", "/dance", "/whisper bob", "/room", "/kick "] {
            assert_eq!(parse(wrong), Command::Help, "{wrong}");
        }
    }
}
