//! The counters that the kit's own actions advance, and the check of a counter's name in a table.

use linkstead::data::{Check, Data};
use linkstead::identifiers::AppVersion;
use linkstead::players::{SessionHooks, SessionInfo};
use linkstead::prelude::*;

use super::{Counters, KIT_PREFIX, NamesCounter, is_counter_name};
use crate::common::rows::{CounterSubjects, NestedOnly, is_from_files, lacks_part};
use crate::common::services::{ActionCounter, Services};
use crate::hooks::Action;

pub(crate) const CHECK_INS: &str = "kit.check_ins";
pub(crate) const LOGINS: &str = "kit.logins";
const PLAIN: [&str; 7] =
    [CHECK_INS, LOGINS, "kit.friends", "kit.guilds", "kit.parties", "kit.lines", "kit.trades"];
/// These also have a counter for each subject, such as `kit.draws.pack`.
const BY_SUBJECT: [&str; 6] =
    ["kit.buys", "kit.purchases", "kit.scores", "kit.claims", "kit.draws", "kit.energy"];

/// The counters that only grow with a part, and that part.
const PARTS: [(&str, &str); 9] = [
    ("kit.friends", "friends"),
    ("kit.guilds", "guilds"),
    ("kit.parties", "parties"),
    ("kit.lines", "chat"),
    ("kit.trades", "trades"),
    ("kit.purchases", "purchases"),
    ("kit.scores", "leaderboards"),
    ("kit.draws", "loot"),
    ("kit.energy", "energy"),
];

/// The argument of [`Kit::counter_names`](crate::Kit::counter_names).
pub(super) struct CounterNames(pub &'static [&'static str]);

/// The argument of `Kit::client_counter`.
pub(crate) struct ClientCounter(pub String);

/// Returns the game's own counters, or none if it does not call `Kit::counter_names`.
pub(super) fn declared_names<'a>(
    lists: impl Iterator<Item = &'a CounterNames>,
    of_clients: impl Iterator<Item = &'a ClientCounter>,
) -> Vec<&'a str> {
    let mut lists = lists.peekable();
    if lists.peek().is_none() {
        return Vec::new();
    }
    lists.flat_map(|names| names.0).copied().chain(of_clients.map(|it| it.0.as_str())).collect()
}

/// Returns whether the kit has this counter, or has one of this kind for each subject.
pub(super) fn is_of_kit(name: &str) -> bool {
    let is_of = |base: &&str| name.strip_prefix(*base).is_some_and(|it| it.is_empty() || it.starts_with('.'));
    PLAIN.contains(&name) || BY_SUBJECT.iter().any(is_of)
}

pub(crate) fn check_name(check: &mut Check<'_>, column: &str, name: &str) {
    if !is_counter_name(name) {
        let text = format!(
            "{name:.64?} is no counter: a name has at most 128 bytes, and no space or any of < > = ! / | ; ,"
        );
        return check.require(false, column, text);
    }

    if name.starts_with(KIT_PREFIX) {
        let is_of =
            |base: &&str| name.strip_prefix(*base).is_some_and(|it| it.is_empty() || it.starts_with('.'));
        if !is_of_kit(name) {
            let known = [&PLAIN[..], &BY_SUBJECT].concat().join(", ");
            check.require(false, column, format_args!("the kit has no counter {name:?}; use one of {known}"));
        }
        if let Some((_, part)) = PARTS.iter().find(|(base, part)| is_of(base) && lacks_part(check, part)) {
            check.warn_unless(
                false,
                column,
                format_args!("{name:?} never grows without the kit's part `{part}`"),
            );
        }
        if let Some(table) = name.strip_prefix("kit.draws.") {
            let is_drawn = !check.context::<NestedOnly>().any(|it| it.0(check.data(), table));
            check.warn_unless(
                is_drawn,
                column,
                format_args!("{table:?} is nested and not sold, and nested draws do not count"),
            );
        }

        let text = format!("{name:?} ends with a loot table, kind of energy or group that does not exist");
        return check.require(has_subject(check, name), column, text);
    }

    let declared = declared_names(check.context(), check.context());
    if !declared.is_empty() && !declared.contains(&name) {
        check.require(
            false,
            column,
            format_args!("the game has no counter {name:?}; use one of {:.500}", declared.join(", ")),
        );
    }
}

/// Accepts the subjects that are not in the kit's tables, such as offers.
fn has_subject(check: &Check<'_>, name: &str) -> bool {
    let exists = |it: &CounterSubjects| name.strip_prefix(it.0).is_some_and(|id| it.1(check.data(), id));
    let is_in_table =
        ["kit.claims.", "kit.draws.", "kit.energy."].iter().any(|prefix| name.starts_with(prefix));
    !is_in_table || !is_from_files(check) || check.context().any(exists)
}

impl ActionCounter for Counters {
    fn count_action(&self, tx: &mut DbTx, player: &Account, action: Action<'_>) -> Result<()> {
        let (name, subject, amount) = match action {
            Action::AddFriend { .. } => ("kit.friends", "", 1),
            Action::JoinGuild { .. } => ("kit.guilds", "", 1),
            Action::JoinParty { .. } => ("kit.parties", "", 1),
            #[cfg(feature = "chat")]
            Action::SendLine { .. } => ("kit.lines", "", 1),
            Action::CompleteTrade { .. } => ("kit.trades", "", 1),
            Action::Buy { offer } => ("kit.buys", offer, 1),
            #[cfg(feature = "purchases-core")]
            Action::Purchase { purchase } => ("kit.purchases", purchase.product.as_str(), 1),
            Action::SubmitScore { board, .. } => ("kit.scores", board, 1),
            Action::ClaimQuest { group, .. } => ("kit.claims", group, 1),
            Action::Draw { table, count } => ("kit.draws", table, count),
            Action::SpendEnergy { energy, amount } => ("kit.energy", energy, amount),
            _ => return Ok(()),
        };

        if let Action::AddFriend { other } | Action::CompleteTrade { other, .. } = action {
            self.count(tx, other, name, amount)?;
        }
        if !subject.is_empty() {
            self.count(tx, player, &format!("{name}.{subject}"), amount)?;
        }
        self.count(tx, player, name, amount)
    }
}

impl Counters {
    /// Advances one of the kit's counters if a table names it, so that the others cost no write.
    pub(crate) fn count(&self, tx: &mut DbTx, player: &Account, name: &str, amount: u32) -> Result<()> {
        let data = self.data.current(tx)?;
        if is_named(&*self.common.services()?, &data, name) {
            self.advance(tx, &data, player, name, amount.into())
        } else {
            Ok(())
        }
    }
}

pub(super) fn is_named(services: &Services, data: &Data, name: &str) -> bool {
    services.all::<NamesCounter>().any(|names| names.0(data, name))
}

pub(super) struct CounterSessions(pub Counters);

impl SessionHooks for CounterSessions {
    fn login_version(&self, tx: &mut DbTx, session: &SessionInfo, version: AppVersion) -> Result<()> {
        let player = &session.account;

        // These counts are as durable as the session, so that `sync_logins` decides whether a login waits.
        tx.grouped(|tx| {
            self.0.count(tx, player, LOGINS, 1)?;
            self.0.count(tx, player, CHECK_INS, 1)?;

            if version != AppVersion::default() && self.0.all(tx, player)?.client_version != version.0 {
                self.0.table.get_or_default(tx, player)?.client_version = version.0;
            }
            Ok(())
        })
    }

    fn reconnect(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        tx.grouped(|tx| self.0.count(tx, &session.account, CHECK_INS, 1))
    }
}
