//! The kit's arguments and results that are objects in a script. An unknown property is always refused.

use linkstead::players::ActiveBan;
use linkstead_kit::messages::{
    ChatKind, Conversation, EditGuild, FriendList, GuildRank, Paging, ReadBoard, ReadHistory, SaveVisibility,
};
use linkstead_kit::prelude::{Goods, Holder};
use linkstead_kit::seasons::SeasonEnd;
use prost::Message;
use rquickjs::{Ctx, IntoJs, Object, Value};

use super::convert::{Amounts, Argument, Returned, arguments, descriptor, results};
use crate::codec::Codec;
use crate::fault::{Result, misuse};
use crate::runtime::entry;
use crate::values::{account, bytes, elements, integer, is_absent, object, optional, pairs, text};

/// Amounts, or a list that can name unique items.
#[derive(Debug)]
pub(super) struct GoodsList(pub Vec<Goods>);

/// One move of a ledger entry.
#[derive(Debug)]
pub(super) struct Move {
    pub from: Holder,
    pub to: Holder,
    pub goods: GoodsList,
}

#[derive(Debug)]
pub(super) struct Bytes(pub Vec<u8>);

arguments! {
    Holder = "Kit.Holder", holder;
    GoodsList = "Kit.GoodsList", goods_list;
    Move = "Kit.Move", one_move;
    Conversation = "Kit.Audience", conversation;
    ReadBoard = "Kit.BoardRange", board_range;
    ReadHistory = "Kit.LineRange", line_range;
    EditGuild = "Input<Kit.EditGuild>", |value| message(value, "EditGuild");
    GuildRank = "Input<Kit.GuildRank>", |value| message(value, "GuildRank");
    FriendList = r#""friends" | "incoming" | "outgoing" | "blocked""#, friend_list;
    SaveVisibility = "0 | 1 | 2", |value| SaveVisibility::try_from(integer::<i32>(value)?).map_err(misuse);
    Bytes = "Uint8Array", |value| bytes(value).map(Bytes);
}

results! {
    Holder = "Kit.Holder", |ctx, it| match it.to_string().split_once(':').unwrap_or_default() {
        ("player", account) => account.into_js(ctx)?,
        ("guild", id) => record(ctx, [("guild", id.parse::<u64>().map_err(misuse)?.to_script(ctx)?)])?,
        (kind, name) => record(ctx, [(kind, name.into_js(ctx)?)])?,
    };
    (Holder, Goods) = "{ holder: Kit.Holder; goods: Goods }", |ctx, it| {
        let (holder, goods) = it;
        record(ctx, [("holder", holder.to_script(ctx)?), ("goods", goods.to_script(ctx)?)])?
    };
    ActiveBan = "{ reason: string; untilMs?: bigint }", |ctx, it| {
        record(ctx, [("reason", it.reason.to_script(ctx)?), ("untilMs", it.until_ms.to_script(ctx)?)])?
    };
    SeasonEnd = "Kit.SeasonEnd", |ctx, it| record(ctx, [
        ("board", it.board.to_script(ctx)?),
        ("season", it.season.to_script(ctx)?),
        ("bracket", it.bracket.to_script(ctx)?),
        ("winners", it.winners.to_script(ctx)?),
    ])?;
}

fn record<'js, const N: usize>(ctx: &Ctx<'js>, fields: [(&str, Value<'js>); N]) -> Result<Value<'js>> {
    let object = Object::new(ctx.clone())?;
    fields.into_iter().try_for_each(|(name, value)| object.set(name, value))?;
    Ok(object.into_value())
}

/// Reads an object that has no other properties than `names`.
fn strict<'a, 'js>(value: &'a Value<'js>, names: &[&str]) -> Result<&'a Object<'js>> {
    let object = object(value)?;
    let properties = pairs(&entry(value.ctx(), "pairsOf", (value.clone(),))?)?;
    match properties.iter().find(|(name, _)| !names.contains(&name.as_str())) {
        Some((name, _)) => Err(misuse(format_args!("{name:.64} is none of {}", names.join(", ")))),
        None => Ok(object),
    }
}

/// Reads an object that has exactly one of these properties.
fn one_of<'js>(value: &Value<'js>, names: &[&'static str]) -> Result<(&'static str, Value<'js>)> {
    let object = strict(value, names)?;
    let mut set = Vec::new();
    for name in names {
        set.extend(Some((*name, object.get(*name)?)).filter(|(_, value)| !is_absent(value)));
    }

    let only = set.pop().filter(|_| set.is_empty());
    only.ok_or_else(|| misuse(format_args!("expected exactly one of {}", names.join(", "))))
}

fn required<T: Argument>(object: &Object<'_>, name: &str) -> Result<T> {
    T::read(&object.get(name)?).map_err(|fault| fault.within(name))
}

fn or_default<T: Argument + Default>(object: &Object<'_>, name: &str) -> Result<T> {
    required::<Option<T>>(object, name).map(Option::unwrap_or_default)
}

fn holder(value: &Value<'_>) -> Result<Holder> {
    if !value.is_object() {
        return Ok(Holder::player(&account(value)?));
    }

    let (kind, name) = one_of(value, &["guild", "escrow", "source", "sink"])?;
    let holder = match kind {
        "guild" => integer(&name).map(Holder::guild),
        "source" => text(&name).map(|name| Holder::source(&name)),
        "sink" => text(&name).map(|name| Holder::sink(&name)),
        _ => escrow(&text(&name)?),
    };
    holder.map_err(|fault| fault.within(kind))
}

/// A trade whose escrow has lost goods could never end.
fn escrow(name: &str) -> Result<Holder> {
    if name.starts_with("trade/") {
        return Err(misuse("names that begin with trade/ belong to the kit; use `kit.trades`"));
    }
    Ok(Holder::escrow(name))
}

fn goods_list(value: &Value<'_>) -> Result<GoodsList> {
    if !value.is_array() {
        return Ok(GoodsList(Amounts::read(value)?.0));
    }

    let mut list = elements(value)?.map(|it| goods(&it?)).collect::<Result<Vec<_>>>()?;
    // As in amounts, a computed price may come to nothing.
    list.retain(|it| it.amount > 0 || it.item != 0);
    Ok(GoodsList(list))
}

fn goods(value: &Value<'_>) -> Result<Goods> {
    let fields = strict(value, &["asset", "amount", "item", "data"])?;
    let item: u64 = or_default(fields, "item")?;
    let amount = optional(fields, "amount", integer)?.or((item != 0).then_some(1));
    // A client could otherwise give up an item by naming none.
    let names_item = optional(fields, "item", integer::<u64>)?.is_some();
    let amount = amount.filter(|amount| *amount > 0 || !names_item);
    let amount = amount.ok_or_else(|| misuse("goods need an amount, or the ID of an item"))?;

    let goods = Goods::new(&required::<String>(fields, "asset")?, amount);
    Ok(goods.with_item(item).with_data(or_default::<String>(fields, "data")?))
}

fn one_move(value: &Value<'_>) -> Result<Move> {
    let fields = strict(value, &["from", "to", "goods"])?;
    Ok(Move {
        from: required(fields, "from")?,
        to: required(fields, "to")?,
        goods: required(fields, "goods")?,
    })
}

fn conversation(value: &Value<'_>) -> Result<Conversation> {
    // The form in which hooks and results have it.
    if object(value)?.contains_key("kind")? {
        return message(value, "Conversation");
    }

    let (kind, id) = one_of(value, &["room", "direct", "guild", "party"])?;
    let group =
        |kind: ChatKind| integer::<u64>(&id).map(|id| Conversation::default().with_kind(kind).with_id(id));
    let conversation = match kind {
        "room" => text(&id).map(|name| Conversation::room(&name)),
        "direct" => account(&id).map(Conversation::direct),
        "guild" => group(ChatKind::Guild),
        _ => group(ChatKind::Party),
    };
    conversation.map_err(|fault| fault.within(kind))
}

fn board_range(value: &Value<'_>) -> Result<ReadBoard> {
    let fields = strict(value, &["season", "bracket", "count", "after"])?;
    let mut page = Paging::default();
    page.count = or_default(fields, "count")?;
    page.after = or_default(fields, "after")?;

    let mut range = ReadBoard::default().with_page(page);
    range.season = or_default(fields, "season")?;
    range.bracket = or_default(fields, "bracket")?;
    Ok(range)
}

fn line_range(value: &Value<'_>) -> Result<ReadHistory> {
    strict(value, &["after", "before", "count"])?;
    message(value, "ReadHistory")
}

fn friend_list(value: &Value<'_>) -> Result<FriendList> {
    match text(value)?.as_str() {
        "friends" => Ok(FriendList::Friends),
        "incoming" => Ok(FriendList::Incoming),
        "outgoing" => Ok(FriendList::Outgoing),
        "blocked" => Ok(FriendList::Blocked),
        other => Err(misuse(format_args!("{other:.64?} is none of friends, incoming, outgoing, blocked"))),
    }
}

/// Reads a message of the kit that contains no other.
fn message<M: Message + Default>(value: &Value<'_>, name: &str) -> Result<M> {
    let codec = Codec(descriptor(name));
    let fields: Vec<_> = codec.0.iter().flat_map(|it| it.fields()).collect();
    strict(value, &fields.iter().map(|it| it.json_name()).collect::<Vec<_>>())?;
    M::decode(&codec.encode(value)?[..]).map_err(misuse)
}
