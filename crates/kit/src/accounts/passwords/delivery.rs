//! Takes the codes that no hook delivers to the mailer, through an outbox. In development, it logs them if the game has no
//! mailer.

use std::sync::Arc;
use std::time::Duration;

use linkstead::prelude::*;
use linkstead::transactions::Outbox;
use tokio::time::timeout;

use super::mailer::{DynMailer, MakeMailer};
use super::{CodePurpose, Email, EmailCode, EmailText, MailerError};
use crate::accounts::{AccountError, Accounts, PASSWORD, secrets};
use crate::common::{account, now_ms};
use crate::profiles::Profiles;

const SEND_TIMEOUT: Duration = Duration::from_secs(30);
/// A stored entry has a position in this list, so only add to its end.
const PURPOSES: [CodePurpose; 3] =
    [CodePurpose::VerifyEmail, CodePurpose::ResetPassword, CodePurpose::ChangeEmail];

/// An entry of the outbox.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Pending {
    #[prost(fixed64, tag = "1")]
    id: u64,
    #[prost(string, tag = "2")]
    account: String,
    #[prost(string, tag = "3")]
    to: String,
    #[prost(string, tag = "4")]
    code: String,
    #[prost(uint32, tag = "5")]
    purpose: u32,
}

#[derive(Clone)]
pub(super) enum Delivery {
    Outbox(Arc<Outbox<Pending>>),
    Log,
    Unsupported,
}

impl Delivery {
    pub fn open(setup: &Setup, accounts: &Accounts) -> Result<Self> {
        let Some(make) = accounts.common.registry.declared::<MakeMailer>().last() else {
            return Ok(if setup.is_development() { Self::Log } else { Self::Unsupported });
        };

        let profiles = Profiles::open(setup)?;
        let dispatcher = Arc::new(Dispatcher { accounts: accounts.clone(), profiles, mailer: make(setup)? });
        let outbox = setup.outbox_to("kit_email", move |_, pending| dispatcher.clone().send(pending))?;
        Ok(Self::Outbox(Arc::new(outbox)))
    }

    pub fn start(&self, tx: &mut DbTx, code: EmailCode) -> Result<()> {
        let EmailCode { account, email, code, purpose } = code;
        match self {
            Self::Outbox(outbox) => {
                let purpose = PURPOSES.iter().position(|it| *it == purpose).expect("all are listed") as u32;
                let id = linkstead::random_number();
                outbox.send(tx, Pending { id, account: account.to_string(), to: email, code, purpose })?;
            }
            Self::Log => tx.on_commit(move || {
                tracing::warn!(
                    to = email,
                    ?purpose,
                    "no email is set up, so the code is shown here: {code}; in production this request fails, \
                     so add [email] to game.toml, or in Rust call `Kit::mailer`"
                );
            }),
            Self::Unsupported => return Err(AccountError::CodesUnsupported.into()),
        }
        Ok(())
    }
}

struct Dispatcher {
    accounts: Accounts,
    profiles: Profiles,
    mailer: Arc<dyn DynMailer>,
}

impl Dispatcher {
    /// After an error, the outbox logs its text and retries.
    async fn send(self: Arc<Self>, pending: Pending) -> Result<(), String> {
        let composed = self.accounts.common.db.transact(|tx| self.compose(tx, &pending)).await;
        let Some(email) = composed.map_err(|error| error.to_string())? else {
            count("obsolete");
            return Ok(());
        };

        let late = || MailerError::Unavailable(format!("no reply within {SEND_TIMEOUT:?}"));
        let sent = timeout(SEND_TIMEOUT, self.mailer.send(&email)).await.unwrap_or_else(|_| Err(late()));
        let redact = |why: String| why.replace(&email.to, "ADDRESS").replace(&email.code, "CODE");
        match sent {
            Ok(()) => count("sent"),
            Err(MailerError::Refused(why)) => {
                count("refused");
                tracing::warn!(
                    account = pending.account,
                    "failed to send an email: {}; dropping it",
                    redact(why)
                );
            }
            Err(MailerError::Unavailable(why)) => {
                count("unavailable");
                return Err(format!("failed to send an email: {}", redact(why)));
            }
        }
        Ok(())
    }

    /// Returns `None` if the code is expired, used, replaced or erased. After an outage, the player thus gets only the
    /// code that works.
    fn compose(&self, tx: &mut DbTx, pending: &Pending) -> Result<Option<Email>> {
        let Some(&purpose) = PURPOSES.get(pending.purpose as usize) else { return Ok(None) };
        let player = account(&pending.account)?;
        let record = self.accounts.table.get(tx, &player)?.unwrap_or_default();

        let hash = secrets::hash(&pending.code);
        let mut codes =
            record.identity(PASSWORD).into_iter().flat_map(|it| it.code.iter().chain(&it.new_email_code));
        let expires_ms = codes.find(|it| it.code_hash == hash).map_or(0, |it| it.expires_ms);
        let left_ms = expires_ms.saturating_sub(now_ms(tx));
        if left_ms == 0 {
            return Ok(None);
        }

        let texts = self.accounts.common.registry.declared::<(CodePurpose, EmailText)>();
        let own = texts.filter(|(of, _)| *of == purpose).last();
        let text = own.map_or_else(|| EmailText::standard(purpose), |(_, text)| text.clone());
        let name = self.profiles.get(tx, &player)?.unwrap_or_default().name;
        let (subject, body) = text.fill(&pending.code, left_ms.div_ceil(60_000), &name);

        let Pending { id, to, code, .. } = pending.clone();
        Ok(Some(Email { id, to, subject, body, code, purpose }))
    }
}

fn count(outcome: &'static str) {
    metrics::counter!("linkstead_kit_emails_total", "outcome" => outcome).increment(1);
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    #[test]
    fn stored_entry_of_version_1_opens() {
        let stored = b"\x09\x07\0\0\0\0\0\0\0\x12\x03ann\x1a\x05a@b.c\x22\x0812345678\x28\x01";
        let Pending { id, account, to, code, purpose } = Pending::decode(&stored[..]).unwrap();
        assert_eq!((id, &*account, &*to, &*code), (7, "ann", "a@b.c", "12345678"));
        assert_eq!(PURPOSES[purpose as usize], CodePurpose::ResetPassword);
    }
}
