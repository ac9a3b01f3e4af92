//! The types of the kit's arguments and results, each with its conversion and its name in TypeScript.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::{Duration, SystemTime};

use linkstead::requests::Plugin;
use linkstead_kit::leaderboards::Submitted;
use linkstead_kit::messages;
use linkstead_kit::prelude::{Account, Draft, Goods, Kit, Notification};
use prost::Message;
use prost_reflect::{DescriptorPool, MessageDescriptor};
use rquickjs::{BigInt, Ctx, IntoJs, Object, Value};

use super::actions::camel_case;
use crate::codec::Codec;
use crate::fault::{Result, misuse};
use crate::runtime::entry;
use crate::values::{self, array, elements, integer, is_absent, optional, options, pairs, text};

static MESSAGES: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(Kit::DESCRIPTORS).unwrap_or_default());

pub(crate) trait Argument: Sized {
    fn type_name() -> String;
    fn read(value: &Value<'_>) -> Result<Self>;

    /// Returns a parameter of this type in TypeScript.
    fn parameter(name: &str) -> String {
        format!("{}: {}", camel_case(name), Self::type_name())
    }
}

pub(super) trait Returned {
    fn type_name() -> String;
    fn to_script<'js>(&self, ctx: &Ctx<'js>) -> Result<Value<'js>>;
}

/// Assets with their amounts, in the order of their names.
#[derive(Debug)]
pub(super) struct Amounts(pub Vec<Goods>);

/// A length of time.
#[derive(Debug)]
pub(super) struct Millis(pub u64);

macro_rules! arguments {
    ($($type:ty = $name:literal, $read:expr;)*) => {$(
        impl Argument for $type {
            fn type_name() -> String {
                $name.to_owned()
            }

            fn read(value: &Value<'_>) -> Result<Self> {
                $read(value)
            }
        }
    )*};
}
pub(super) use arguments;

arguments! {
    String = "string", text;
    bool = "boolean", values::boolean;
    u32 = "number", integer;
    u64 = "bigint | number", integer;
    i64 = "bigint | number", integer;
    Account = "string", values::account;
    SystemTime = "number", values::time;
    Millis = "number | string", length;
    Amounts = "Amounts", amounts;
    Draft = "Letter", draft;
    Notification = "Notification", notification;
    serde_json::Value = "unknown", json;
}

impl<T: Argument> Argument for Vec<T> {
    fn type_name() -> String {
        format!("readonly {}[]", T::type_name())
    }

    fn read(value: &Value<'_>) -> Result<Self> {
        elements(value)?.map(|item| T::read(&item?)).collect()
    }
}

impl<T: Argument> Argument for Option<T> {
    fn type_name() -> String {
        T::type_name()
    }

    fn read(value: &Value<'_>) -> Result<Self> {
        if is_absent(value) { Ok(None) } else { T::read(value).map(Some) }
    }

    fn parameter(name: &str) -> String {
        T::parameter(&format!("{name}?"))
    }
}

macro_rules! results {
    ($($type:ty = $name:literal, |$ctx:ident, $it:ident| $convert:expr;)*) => {$(
        impl Returned for $type {
            fn type_name() -> String {
                $name.to_owned()
            }

            fn to_script<'js>(&self, $ctx: &Ctx<'js>) -> Result<Value<'js>> {
                let $it = self;
                Ok($convert)
            }
        }
    )*};
}
pub(super) use results;

results! {
    () = "void", |ctx, it| it.into_js(ctx)?;
    bool = "boolean", |ctx, it| it.into_js(ctx)?;
    u32 = "number", |ctx, it| f64::from(*it).into_js(ctx)?;
    u64 = "bigint", |ctx, it| BigInt::from_u64(ctx.clone(), *it)?.into_value();
    i64 = "bigint", |ctx, it| BigInt::from_i64(ctx.clone(), *it)?.into_value();
    str = "string", |ctx, it| it.into_js(ctx)?;
    String = "string", |ctx, it| it.as_str().into_js(ctx)?;
    Account = "string", |ctx, it| it.as_str().into_js(ctx)?;
    Submitted = "bigint | \"Closed\" | \"NotJoined\" | \"Removed\" | \"Banned\"", |ctx, it| match it {
        Submitted::Points(points) => points.to_script(ctx)?,
        ignored => format!("{ignored:?}").into_js(ctx)?,
    };
    Notification = "Notification", |ctx, it| {
        let object = Object::new(ctx.clone())?;
        let texts = [("title", &it.title), ("body", &it.body), ("data", &it.data), ("sound", &it.sound), ("link", &it.link), ("channel", &it.channel)];
        texts.into_iter().try_for_each(|(name, text)| object.set(name, text.as_str()))?;
        object.set("badge", it.badge_count.map(f64::from))?;
        object.into_value()
    };
}

impl<T: Returned + ?Sized> Returned for &T {
    fn type_name() -> String {
        T::type_name()
    }

    fn to_script<'js>(&self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        T::to_script(self, ctx)
    }
}

impl<T: Returned> Returned for Option<T> {
    fn type_name() -> String {
        format!("{} | undefined", T::type_name())
    }

    fn to_script<'js>(&self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        Ok(self.as_ref().map(|it| it.to_script(ctx)).transpose()?.into_js(ctx)?)
    }
}

impl<T: Returned> Returned for [T] {
    fn type_name() -> String {
        format!("{}[]", T::type_name())
    }

    fn to_script<'js>(&self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        array(ctx, self.iter().map(|it| it.to_script(ctx)))
    }
}

impl<T: Returned> Returned for Vec<T> {
    fn type_name() -> String {
        <[T]>::type_name()
    }

    fn to_script<'js>(&self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
        self[..].to_script(ctx)
    }
}

macro_rules! kit_messages {
    ($list:ident, $namespace:literal: $($name:ident)*) => {
        $(impl Returned for messages::$name {
            fn type_name() -> String {
                concat!($namespace, stringify!($name)).to_owned()
            }

            fn to_script<'js>(&self, ctx: &Ctx<'js>) -> Result<Value<'js>> {
                Codec(descriptor(stringify!($name))).decode(ctx, &self.encode_to_vec())
            }
        })*

        pub(super) const $list: &[&str] = &[$(stringify!($name)),*];
    };
}

kit_messages!(TOP_LEVEL, "":
    Attachment Conversation Drawn EnergyLevel Goods GoodsPage Guild Paid Profile Purchase Quest SaveSlot);
// Outside a namespace, `Letter` and `Party` would merge with the module's own types.
kit_messages!(IN_NAMESPACE, "Kit.":
    AccountDetails ChangePage ChatHistory ConversationPage EditGuild FriendPage GuildMemberPage GuildPage Inbox LineId
    LootOdds Mute OfferPage OwnGuild OwnParty OwnProfile Party ProfilePage PurchasePage PushDevices QuestPage Save
    SeasonInfo Standings Trade TradePage);

pub(crate) fn descriptor(name: &str) -> Option<MessageDescriptor> {
    MESSAGES.get_message_by_name(&format!("linkstead.kit.{name}"))
}

/// Reads milliseconds, or a time such as "1h".
fn length(value: &Value<'_>) -> Result<Millis> {
    if value.as_number().is_some_and(|millis| millis < 0.0) {
        return Err(misuse("a length of time cannot be negative"));
    }
    Ok(Millis(values::millis(value)?.as_millis() as u64))
}

fn amounts(value: &Value<'_>) -> Result<Amounts> {
    let mut sorted = BTreeMap::new();
    for (asset, amount) in pairs(&entry(value.ctx(), "pairsOf", (value.clone(),))?)? {
        let amount = integer::<u64>(&amount).map_err(|fault| fault.within(&asset))?;
        sorted.insert(asset, amount);
    }

    // A computed reward or price may come to nothing.
    let goods =
        sorted.iter().filter(|(_, amount)| **amount > 0).map(|(asset, amount)| Goods::new(asset, *amount));
    Ok(Amounts(goods.collect()))
}

fn draft(value: &Value<'_>) -> Result<Draft> {
    let letter = options(value, &["subject", "sender", "body", "goods", "lifeMs"])?;
    let field = |name| optional(letter, name, text).map(Option::unwrap_or_default);
    let goods = optional(letter, "goods", amounts)?.into_iter().flat_map(|it| it.0);

    let draft = Draft::new(field("subject")?).sender(field("sender")?).body(field("body")?);
    let draft = optional(letter, "lifeMs", integer)?
        .map(Duration::from_millis)
        .into_iter()
        .fold(draft, Draft::expires_after);
    Ok(goods.fold(draft, |draft, it| draft.attach(&it.asset, it.amount)))
}

fn notification(value: &Value<'_>) -> Result<Notification> {
    let fields = options(value, &["title", "body", "data", "sound", "link", "channel", "badge"])?;
    let field = |name| optional(fields, name, text).map(Option::unwrap_or_default);

    let texts = Notification::new(field("title")?).body(field("body")?).data(field("data")?);
    let styled = texts.sound(field("sound")?).link(field("link")?).channel(field("channel")?);
    Ok(optional(fields, "badge", integer)?.into_iter().fold(styled, Notification::badge))
}

/// A `bigint` becomes a number if that is exact, and otherwise a text.
fn json(value: &Value<'_>) -> Result<serde_json::Value> {
    if is_absent(value) {
        return Ok(serde_json::Value::Null);
    }
    serde_json::from_str(&text(&entry(value.ctx(), "toJson", (value.clone(),))?)?).map_err(misuse)
}
