//! The start and end of a connection's session: login or resume, the login queue, and logout.

use std::time::Duration;

use base::Secret;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use wire::auth::{AUTH, Auth};
use wire::handshake;
use wire::payload::{self, Head};
use wire::session::message::{self, LoginOptions, LoginResult, Resume};
use wire::session::{LOGOUT, decode_result, encode_auth};
use wire::tagged;

use super::{CLOSE_TIMEOUT, Connection, SILENCE_MAX};
use crate::calls::{Answer, Waiting};
use crate::client::Shared;
use crate::transport::Unreliable;
use crate::{Cause, Error, Event, Options, Queued};

/// The field of a reply to Auth that has the assigned account, in a game without sessions.
const ACCOUNT_FIELD: u32 = 4095;

/// An accepted Auth.
pub(crate) struct Accepted {
    pub account: String,
    pub session: Option<LoginResult>,
}

impl Accepted {
    fn decode(body: &[u8], claimed: &str) -> Self {
        let session = decode_result(body);
        let assigned = session.as_ref().map_or_else(|| account_in(body), |it| Some(&it.account));
        Self { account: assigned.filter(|it| !it.is_empty()).unwrap_or(claimed).to_owned(), session }
    }
}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Connection<S> {
    /// Waits for the server's greeting on a fresh stream, until `give_up`.
    pub async fn greeted(
        stream: S,
        unreliable: Option<Unreliable>,
        addr: &str,
        shared: &Shared,
        give_up: Instant,
    ) -> Result<Self, Error> {
        let mut connection = Self::new(stream, unreliable, shared);
        let options = &shared.options;
        while options.handshake && !connection.reader.greeted {
            let received = timeout_at(give_up, connection.receive()).await;
            received.map_err(|_| late(addr, options))?.map_err(|cause| ended(addr, cause))?;
        }
        Ok(connection)
    }

    /// Returns whether the server responds to a keep-alive, which needs no login.
    pub async fn responds(mut self) -> bool {
        let Ok(mut reply) = self.link.calls.begin(handshake::KEEP_ALIVE, 1) else { return false };
        // An empty send buffer accepts any size.
        let _ = self.link.outbox.push(0, |out| handshake::keep_alive(out, reply.session));
        self.link.outbox.wake();
        tokio::select! {
            biased;
            reply = reply.wait() => reply.is_ok(),
            () = async { while self.receive().await.is_ok() {} } => false,
        }
    }

    /// Logs in or resumes, until `give_up`. A resume needs its account and ticket, and no credential.
    /// `follows` is the session that could not be resumed, or 0.
    pub async fn log_in(
        &mut self,
        addr: &str,
        shared: &Shared,
        give_up: Instant,
        session: Option<(&str, Resume)>,
        follows: u64,
    ) -> Result<Accepted, Error> {
        let options = &shared.options;
        let late = || late(addr, options);
        let ended = |cause| ended(addr, cause);
        let (account, resume) = session.unzip();
        let account = account.filter(|account| !account.is_empty()).unwrap_or(&options.account);
        let token = match (&resume, &shared.keyring) {
            (Some(_), _) => Secret::default(),
            (None, Some(keyring)) => Secret::new(keyring.lock().token()),
            (None, None) => {
                timeout_at(give_up, options.token.get()).await.map_err(|_| late())?.map_err(Error::NoToken)?
            }
        };
        let auth = self
            .send_auth(options, account, &token, options.login_options(resume, follows))
            .map_err(ended)?;
        match self.auth_reply(auth, shared, give_up).await?.ok_or_else(late)?.map_err(ended)? {
            (0, body) => Ok(Accepted::decode(&body, account)),
            (code, body) => Err(Error::refused(code).named(&body)),
        }
    }

    fn send_auth(
        &self,
        options: &Options,
        account: &str,
        token: &Secret,
        login: Option<LoginOptions>,
    ) -> Result<Waiting, Cause> {
        let Ok(answer) = self.link.calls.begin(AUTH, 1) else { return Err(Cause::ByUs) };
        let auth = Auth {
            account: account.as_bytes(),
            token: token.expose(),
            app_version: options.app_version.as_bytes(),
            queue_token: options.queue_token.expose(),
        };
        // Sends the end of the handshake and the login in one write. An empty send buffer accepts any size.
        let _ = self.link.outbox.push(0, |out| {
            if options.handshake && self.link.unreliable.is_none() {
                handshake::client_done(out);
            }
            payload::encode_frame(out, AUTH, Head::request(answer.session), |out| match &login {
                Some(login) => encode_auth(&auth, login, out),
                None => auth.encode(out),
            });
        });
        self.link.outbox.wake();
        Ok(answer)
    }

    /// Waits for the reply to Auth. Returns `None` after `give_up`, which each queue notice postpones.
    async fn auth_reply(
        &mut self,
        mut auth: Waiting,
        shared: &Shared,
        mut give_up: Instant,
    ) -> Result<Option<Answer>, Error> {
        let options = &shared.options;
        loop {
            tokio::select! {
                biased;
                answer = auth.wait() => return Ok(Some(answer)),
                () = sleep_until(give_up) => return Ok(None),
                received = self.receive() => {
                    if let Some((issued, keyring)) = self.reader.issued.take().zip(shared.keyring.as_ref()) {
                        keyring.lock().accept(issued)?;
                    }
                    if let Some(wait) = self.take_queue_notices(options) {
                        give_up = Instant::now() + options.connect_timeout + wait.min(SILENCE_MAX);
                        self.keep_alive_if_due();
                    }
                    if let Err(cause) = received {
                        // The reply and the close may arrive in one read.
                        self.link.calls.close(&cause);
                        return Ok(Some(auth.wait().await));
                    }
                }
            }
        }
    }

    /// Passes the received queue notices to the application. Returns the last estimate.
    fn take_queue_notices(&mut self, options: &Options) -> Option<Duration> {
        let mut last = None;
        self.reader.events.retain(|event| {
            let Event::Push(push) = event else { return true };
            let Some(Ok(notice)) = push.decode::<message::Queued>() else { return true };
            let estimated_wait = Duration::from_millis(notice.estimated_wait_ms.into());
            if let Some(notify) = &options.login.on_queued {
                notify(Queued { position: notice.position, estimated_wait });
            }
            last = Some(estimated_wait);
            false
        });
        last
    }

    /// Ends the session. Waits for the reply, because a provider may drop the requests of a closed connection.
    pub(super) async fn log_out(&mut self) {
        let request = self.link.calls.number();
        if self.link.send(LOGOUT.type_id, Head::request(request), &message::Logout {}, u32::MAX).is_err() {
            return;
        }
        let replied = async {
            while self.reader.session_replies.iter().all(|(replied, _)| *replied != request)
                && self.receive().await.is_ok()
            {}
        };
        let _ = timeout(CLOSE_TIMEOUT, replied).await;
    }
}

fn account_in(body: &[u8]) -> Option<&str> {
    let mut reader = tagged::Reader::new(body);
    loop {
        if let (ACCOUNT_FIELD, tagged::Value::Bytes(account)) = reader.field().ok()?? {
            return std::str::from_utf8(account).ok();
        }
    }
}

fn late(addr: &str, options: &Options) -> Error {
    Error::ConnectTimeout { addr: addr.to_owned(), within: options.connect_timeout }
}

fn ended(addr: &str, cause: Cause) -> Error {
    match cause {
        Cause::BadFrame(reason) => Error::NotLinkd { addr: addr.to_owned(), reason },
        cause => Error::Closed(cause),
    }
}
