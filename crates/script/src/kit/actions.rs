//! The kit's actions, as the hook `action` gets them: an object with a `kind`.

use linkstead_kit::messages::{Conversation, Goods, Purchase, SaveSlot};
use linkstead_kit::prelude::{Account, Action};
use rquickjs::{Ctx, Object, Value};

use super::convert::Returned;
use crate::fault::Result;

macro_rules! actions {
    ($($kind:ident { $($field:ident: $type:ty),* })*) => {
        /// An action of a later release has only its kind, `Other`.
        pub(super) fn to_script<'js>(ctx: &Ctx<'js>, action: Action<'_>) -> Result<Value<'js>> {
            let object = Object::new(ctx.clone())?;
            match action {
                $(Action::$kind { $($field,)* .. } => {
                    object.set("kind", stringify!($kind))?;
                    $(object.set(camel_case(stringify!($field)), $field.to_script(ctx)?)?;)*
                })*
                _ => object.set("kind", "Other")?,
            }
            Ok(object.into_value())
        }

        /// Returns the union of all kinds in TypeScript.
        pub(super) fn typings() -> String {
            let mut out = "\nexport type Action =\n".to_owned();
            $(
                out += concat!("  | { kind: \"", stringify!($kind), "\"");
                $(out += &format!("; {}: {}", camel_case(stringify!($field)), <$type as Returned>::type_name());)*
                out += " }\n";
            )*
            out + "  | { kind: \"Other\" };\n"
        }
    };
}

actions! {
    SignUp {}
    LogIn { method: &str }
    Link { method: &str }
    Unlink { method: &str }
    RevokeDevice { id: u32 }
    ChangePassword {}
    VerifyEmail {}
    ChangeEmail {}
    Rename { name: &str }
    RequestErasure {}
    CancelErasure {}
    RequestFriend { other: &Account }
    AddFriend { other: &Account }
    DeclineFriend { other: &Account }
    RemoveFriend { other: &Account }
    Block { other: &Account }
    Unblock { other: &Account }
    FoundGuild { guild: u64 }
    EditGuild { guild: u64 }
    ApplyToGuild { guild: u64 }
    InviteToGuild { guild: u64, other: &Account }
    RejectFromGuild { guild: u64, other: &Account }
    JoinGuild { guild: u64 }
    LeaveGuild { guild: u64 }
    KickFromGuild { guild: u64, other: &Account }
    BarFromGuild { guild: u64, other: &Account }
    UnbarFromGuild { guild: u64, other: &Account }
    AssignRank { guild: u64, other: &Account, rank: u32 }
    LeadGuild { guild: u64 }
    DisbandGuild { guild: u64 }
    InviteToParty { party: u64, other: &Account }
    DeclineParty { party: u64 }
    JoinParty { party: u64 }
    LeaveParty { party: u64 }
    KickFromParty { party: u64, other: &Account }
    TransferParty { party: u64, other: &Account }
    StartReadyCheck { party: u64, queue: &str }
    SetReady { party: u64, is_ready: bool }
    JoinRoom { room: &str }
    LeaveRoom { room: &str }
    SendLine { conversation: &Conversation, text: &str }
    DeleteLine { conversation: &Conversation, number: u64 }
    Report { report: u64, other: &Account }
    ReadMail { letter: u64 }
    ClaimMail { letter: u64 }
    DeleteMail { letter: u64 }
    Buy { offer: &str }
    SubmitScore { board: &str, score: i64, points: i64 }
    JoinSeason { board: &str, season: u64 }
    Purchase { purchase: &Purchase }
    RestorePurchase { purchase: &Purchase, other: Option<&Account> }
    Refund { purchase: &Purchase }
    WriteSave { slot: &SaveSlot }
    RemoveSave { name: &str }
    BeginTrade { trade: u64, other: &Account }
    PutGoods { trade: u64, goods: &[Goods] }
    CompleteTrade { trade: u64, other: &Account }
    ClaimQuest { quest: &str, group: &str }
    Draw { table: &str, count: u32 }
    SpendEnergy { energy: &str, amount: u32 }
    RefillEnergy { energy: &str }
    RegisterPush { device: &str }
    UnregisterPush { device: &str }
}

pub(super) fn camel_case(name: &str) -> String {
    let Some((first, rest)) = name.split_once('_') else { return name.to_owned() };
    format!("{first}{}{}", rest[..1].to_uppercase(), camel_case(&rest[1..]))
}
