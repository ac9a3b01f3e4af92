//! Code that is compiled and never run.
//!
//! The new structs and enums are `#[non_exhaustive]`, but their variants are not: a further field in one of
//! them breaks these patterns, which have no `..`.

use std::io;

use linkstead::arena::RemovalCause;
use linkstead::authentication::{AuthRequest, Issued, Issuer, Login};
use linkstead::client::LoginStorage;
use linkstead::prelude::*;
use linkstead::transactions::DbError;
use linkstead_kit::Action;
use linkstead_kit::accounts::Accounts;
use linkstead_kit::economy::{Entry, Holder, Ledger, Shop, Trades};
use linkstead_kit::friends::Friends;
use linkstead_kit::guilds::Guilds;
use linkstead_kit::leaderboards::{Leaderboards, Submitted};
use linkstead_kit::messages::*;
use linkstead_kit::privacy::Privacy;
use linkstead_kit::profiles::Profiles;

#[rustfmt::skip]
pub fn is_known(action: Action<'_>) -> bool {
    use Action::*;
    matches!(action,
        SignUp | ChangePassword | VerifyEmail | RequestErasure | CancelErasure | Rename { name: _ }
        | LogIn { method: _ } | Link { method: _ } | Unlink { method: _ } | RevokeDevice { id: _ }
        | RequestFriend { other: _ } | AddFriend { other: _ } | DeclineFriend { other: _ }
        | RemoveFriend { other: _ } | Block { other: _ } | Unblock { other: _ }
        | FoundGuild { guild: _ } | EditGuild { guild: _ } | ApplyToGuild { guild: _ } | JoinGuild { guild: _ }
        | LeaveGuild { guild: _ } | LeadGuild { guild: _ } | DisbandGuild { guild: _ }
        | InviteToGuild { guild: _, other: _ } | RejectFromGuild { guild: _, other: _ }
        | KickFromGuild { guild: _, other: _ } | AssignRank { guild: _, other: _, rank: _ }
        | DeclineParty { party: _ } | JoinParty { party: _ } | LeaveParty { party: _ }
        | InviteToParty { party: _, other: _ } | KickFromParty { party: _, other: _ }
        | TransferParty { party: _, other: _ } | StartReadyCheck { party: _, queue: _ }
        | SetReady { party: _, is_ready: _ } | JoinRoom { room: _ } | LeaveRoom { room: _ }
        | SendLine { conversation: _, text: _ } | DeleteLine { conversation: _, number: _ }
        | Report { report: _, other: _ } | ReadMail { letter: _ } | ClaimMail { letter: _ }
        | DeleteMail { letter: _ } | Buy { offer: _ } | Purchase { purchase: _ } | Refund { purchase: _ }
        | SubmitScore { board: _, score: _, points: _ } | JoinSeason { board: _, season: _ }
        | BeginTrade { trade: _, other: _ } | PutGoods { trade: _, goods: _ }
        | CompleteTrade { trade: _, other: _ }
    )
}

pub fn variants(records: Box<linkstead::transactions::Duplicate>) -> impl Sized {
    let table = "stall";
    let index = "by_name";
    let errors = [
        DbError::Duplicate { table, index, records },
        DbError::IndexNotReady { table, index },
        DbError::IndexValue { table, index, bytes: 0 },
        DbError::Cursor { table, index },
    ];
    let scores = [Submitted::Points(0), Submitted::Closed, Submitted::NotJoined, Submitted::Removed];
    (
        errors,
        scores,
        [RemovalCause::TimedOut, RemovalCause::Absent, RemovalCause::EntryRefused(String::new())],
    )
}

pub fn call_kit(setup: &Setup, tx: &mut DbTx, ann: &Account, bob: &Account) -> Result<()> {
    let page = Paging::default();
    let _: Option<Account> = Accounts::open(setup)?.find(tx, "password", "ann")?;
    let profiles = Profiles::open(setup)?;
    let _: Profile = profiles.rename(tx, ann, "Ann")?;
    let _: Option<Profile> = profiles.find(tx, "Ann")?;
    let _: bool = Friends::open(setup)?.request(tx, ann, bob)?;
    let guilds = Guilds::open(setup)?;
    let Guild { id, .. } = guilds.found(tx, ann, &FoundGuild::default())?;
    guilds.add_member(tx, id, bob)?;
    guilds.set_ranks(tx, ann, &[GuildRank::default()])?;
    guilds.assign_rank(tx, ann, bob, 0)?;
    let _: GuildMemberPage = guilds.members(tx, id, &page)?;
    let goods = Shop::open(setup)?.buy(tx, ann, "salt", &[])?;
    let trades = Trades::open(setup)?;
    let trade = trades.begin(tx, ann, bob)?;
    let Trade { revision, .. } = trades.put(tx, ann, trade.id, &goods)?;
    let _: bool = trades.confirm(tx, ann, trade.id, revision)?;
    let ledger = Ledger::open(setup)?;
    ledger.post(tx, &Entry::new("gift", 1).transfer(&Holder::player(ann), &Holder::guild(id), goods))?;
    let _: u64 = ledger.balance(tx, &Holder::escrow("bets"), "coins")?;
    let _: Option<i64> = Leaderboards::open(setup)?.points(tx, "laps", 0, ann)?;
    Privacy::open(setup)?.erase_now(tx, bob)
}

pub struct Anyone;

impl Issuer for Anyone {
    async fn log_in(&self, _request: AuthRequest) -> Result<Login> {
        Ok(Login::new(crate::office::account("anyone")?).with_issued(Issued::default()))
    }

    fn error_module(&self) -> Option<i32> {
        None
    }
}

impl LoginStorage for Anyone {
    fn load(&self) -> io::Result<Option<String>> {
        Ok(None)
    }

    fn save(&self, _text: &str) -> io::Result<()> {
        Ok(())
    }
}
