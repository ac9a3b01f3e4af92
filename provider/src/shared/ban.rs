//! The stored bans of accounts.

use base::Account;
use tables::{Record, Table, Tx};

use super::unix_time::unix_millis;

/// The ban of one account. An expired one stays until the account is banned again or unbanned.
#[derive(Clone, PartialEq, prost::Message, Record, serde::Serialize, serde::Deserialize)]
#[record(crate = "tables", table = "_bans", id = 0xF000_0070, key = Account, durability = "sync")]
pub(crate) struct Ban {
    #[prost(string, tag = "1")]
    pub reason: String,
    /// The operator.
    #[prost(string, tag = "2")]
    pub by: String,
    /// Its end on the game clock; `None` if it is permanent.
    #[prost(uint64, optional, tag = "3")]
    pub until_ms: Option<u64>,
}

pub(crate) type Bans = Table<Account, Ban>;

impl Ban {
    /// Returns the ban that applies to an account now.
    pub fn find(bans: &Bans, tx: &mut Tx, account: &Account) -> Result<Option<Self>, tables::Error> {
        let Some(ban) = bans.get(tx, account)? else { return Ok(None) };
        Ok(ban.until_ms.is_none_or(|until| unix_millis(tx.now()) < until).then(|| Self::clone(&ban)))
    }

    /// Returns the end that clients see. It is rounded up, so that a login at that time succeeds.
    pub fn until_s(&self) -> Option<u64> {
        self.until_ms.map(|until_ms| until_ms.div_ceil(1_000))
    }

    /// Returns the text of an operator's kick. It gets a prefix if the SDKs would read it as a [notice](Self::notice).
    pub fn kick_text(reason: String) -> String {
        let is_time = wire::timestamp::is_valid;
        let is_notice =
            |head: &str| head == "banned" || head.strip_prefix("banned until ").is_some_and(is_time);

        match reason.split_once(": ") {
            Some((head, _)) if is_notice(head) => format!("kicked: {reason}"),
            _ => reason,
        }
    }

    /// Returns the text for the client. It does not name the operator.
    pub fn notice(&self) -> String {
        match self.until_s() {
            Some(until) => {
                format!("banned until {}: {}", wire::timestamp::format_seconds(until), self.reason)
            }
            None => format!("banned: {}", self.reason),
        }
    }
}
