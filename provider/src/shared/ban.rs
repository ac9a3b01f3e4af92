//! The stored bans of accounts.

use std::time::{Duration, SystemTime};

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

    /// Returns the text for the client. It does not name the operator. Its form is fixed, because older SDKs
    /// parse it, and so do all SDKs behind a linkd that does not pass on the ban's fields.
    pub fn notice(&self) -> String {
        match self.until_ms {
            Some(until) => {
                let until = SystemTime::UNIX_EPOCH + Duration::from_millis(until);
                format!("banned until {}: {}", humantime::format_rfc3339_seconds(until), self.reason)
            }
            None => format!("banned: {}", self.reason),
        }
    }
}
