//! The one list of the kit's functions that scripts call. The binding and the typings both come from it.

use std::time::SystemTime;

use linkstead_kit::leaderboards::Submitted;
use linkstead_kit::messages::{
    Drawn, EnergyLevel, FoundGuild, GoodsPage, Guild, Paging, Paid, Profile, Quest,
};
use linkstead_kit::prelude::{Account, DbTx, Draft, Entry, Holder, Notification, Parts, Value as Json};
use rquickjs::Value;

use super::convert::{Amounts, Argument, Returned};
use crate::fault::{Result, misuse};
use crate::values::Arguments;

/// The description of one function.
pub(super) struct Function {
    pub name: &'static str,
    pub comment: &'static str,
    /// Returns its parameters and its result in TypeScript.
    pub signature: fn() -> String,
}

macro_rules! functions {
    ($kit:ident, $tx:ident; $(#[doc = $comment:literal] $name:literal($($argument:ident: $type:ty),*) -> $result:ty = $body:expr;)*) => {
        pub(super) const FUNCTIONS: &[Function] = &[$(Function {
            name: $name,
            comment: $comment,
            signature: || {
                let parameters = [$(format!("{}: {}", stringify!($argument), <$type as Argument>::type_name())),*];
                format!("({}): {}", parameters.join(", "), <$result as Returned>::type_name())
            },
        }),*];

        /// Each parameter's function, its type in TypeScript, and its conversion.
        #[cfg(test)]
        pub(super) const PARAMETERS: &[(&str, fn() -> String, fn(&Value<'_>) -> Result<String>)] = &[$($((
            $name,
            <$type as Argument>::type_name,
            |value| <$type as Argument>::read(value).map(|read| format!("{read:?}")),
        ),)*)*];

        /// The first argument is the function's name. A refusal undoes the call, so the script may catch it.
        pub(super) fn call<'js>($kit: &Parts, tx: &mut DbTx, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
            let mut values = (1..).map(|index| arguments.at(index));
            let mut next = || values.next().unwrap_or_else(|| arguments.undefined());

            match arguments.text(0)?.as_str() {
                $($name => {
                    $(let $argument = <$type as Argument>::read(&next()).map_err(|it| it.within(concat!($name, ": ", stringify!($argument))))?;)*
                    let result: $result = tx.nested(|$tx| -> linkstead::Result<$result> { $body })?;
                    result.to_script(arguments.ctx)
                })*
                other => Err(misuse(format_args!("the kit has no function {other}"))),
            }
        }
    };
}

functions! {
    kit, tx;

    /// Returns a player's amount of a countable asset.
    "wallet.balance"(player: Account, asset: String) -> u64 = kit.ledger()?.balance_of(tx, &player, &asset);
    /// Returns a page of a player's countable assets. `after` is empty, or the `next` of the previous page.
    "wallet.balances"(player: Account, after: String) -> GoodsPage =
        kit.ledger()?.balances(tx, &Holder::player(&player), &Paging::default().with_after(after));
    /// The same for unique items.
    "wallet.items"(player: Account, after: String) -> GoodsPage =
        kit.ledger()?.items(tx, &Holder::player(&player), &Paging::default().with_after(after));
    /// Creates goods. The ledger records `source`, such as "mine".
    "wallet.grant"(player: Account, source: String, goods: Amounts) -> () =
        post(kit, tx, &source, [Holder::source(&source), Holder::player(&player)], goods);
    /// Destroys goods, or throws INSUFFICIENT_FUNDS.
    "wallet.spend"(player: Account, sink: String, goods: Amounts) -> () =
        post(kit, tx, &sink, [Holder::player(&player), Holder::sink(&sink)], goods);
    /// Moves countable goods between players.
    "wallet.transfer"(from: Account, to: Account, reason: String, goods: Amounts) -> () =
        post(kit, tx, &reason, [Holder::player(&from), Holder::player(&to)], goods);
    /// Sets the game's text of a unique item.
    "wallet.setItemData"(player: Account, item: u64, data: String) -> () =
        kit.ledger()?.set_item_data(tx, &Holder::player(&player), item, &data);

    /// Pays assets, energy and draws, and mails what does not fit into the inventory.
    "rewards.pay"(player: Account, source: String, goods: Amounts) -> Paid = kit.rewards()?.pay(tx, &source, &player, &goods.0);

    /// Returns a counter's total.
    "counters.get"(player: Account, name: String) -> u64 = kit.counters()?.get(tx, &player, &name);
    /// Adds to a counter, which advances quests.
    "counters.add"(player: Account, name: String, amount: u64) -> () = kit.counters()?.add(tx, &player, &name, amount);
    /// Raises a counter that is lower, such as a level.
    "counters.raiseTo"(player: Account, name: String, value: u64) -> () = kit.counters()?.raise_to(tx, &player, &name, value);

    /// Returns a quest that is open for the player.
    "quests.get"(player: Account, id: String) -> Option<Quest> = kit.quests()?.get(tx, &player, &id);
    /// Pays a finished quest.
    "quests.claim"(player: Account, id: String) -> Paid = kit.quests()?.claim(tx, &player, &id);

    /// Draws from a loot table without a price, and pays the drops.
    "loot.draw"(player: Account, table: String, count: u32) -> Drawn = kit.loot()?.draw(tx, &player, &table, count);
    /// The same for a price.
    "loot.drawFor"(player: Account, table: String, count: u32, price: Amounts) -> Drawn =
        kit.loot()?.draw_for(tx, &player, &table, count, &price.0);

    /// Returns a player's energy of one kind.
    "energy.get"(player: Account, id: String) -> EnergyLevel = kit.energy()?.get(tx, &player, &id);
    /// Throws if the player has too little.
    "energy.spend"(player: Account, id: String, amount: u32) -> EnergyLevel = kit.energy()?.spend(tx, &player, &id, amount);
    /// It may exceed the cap.
    "energy.grant"(player: Account, id: String, amount: u32) -> EnergyLevel = kit.energy()?.grant(tx, &player, &id, amount);

    /// Returns the player's points, or why the board has ignored the score.
    "leaderboards.submit"(board: String, player: Account, score: i64) -> Submitted =
        kit.leaderboards()?.submit(tx, &board, &player, score);
    /// Returns the player's points, in the latest season if the board has any.
    "leaderboards.points"(board: String, player: Account) -> Option<i64> = kit.leaderboards()?.points(tx, &board, 0, &player);
    /// Deletes the player's points.
    "leaderboards.reset"(board: String, player: Account) -> () = kit.leaderboards()?.reset(tx, &board, 0, &player);

    /// Returns the letter's ID.
    "mail.send"(players: Vec<Account>, letter: Draft) -> u64 = kit.mail()?.send(tx, &players, &letter);
    /// Withdraws a letter from those who have not claimed it.
    "mail.recall"(letter: u64) -> () = kit.mail()?.recall(tx, letter);

    /// Returns whether both have accepted.
    "friends.areFriends"(player: Account, other: Account) -> bool = kit.friends()?.are_friends(tx, &player, &other);
    /// Returns whether `player` has blocked `other`.
    "friends.hasBlocked"(player: Account, other: Account) -> bool = kit.friends()?.has_blocked(tx, &player, &other);
    /// Returns a player's friends.
    "friends.accounts"(player: Account) -> Vec<Account> = kit.friends()?.accounts(tx, &player);
    /// Returns whether the two are friends now.
    "friends.request"(player: Account, other: Account) -> bool = kit.friends()?.request(tx, &player, &other);
    /// Accepts the request of `other`.
    "friends.accept"(player: Account, other: Account) -> () = kit.friends()?.accept(tx, &player, &other);
    /// Ends a friendship.
    "friends.remove"(player: Account, other: Account) -> () = kit.friends()?.remove(tx, &player, &other);
    /// Blocks `other`.
    "friends.block"(player: Account, other: Account) -> () = kit.friends()?.block(tx, &player, &other);

    /// Returns a guild by its ID.
    "guilds.get"(guild: u64) -> Option<Guild> = kit.guilds()?.get(tx, guild);
    /// Returns the ID of a player's guild.
    "guilds.guildOf"(player: Account) -> Option<u64> = kit.guilds()?.guild_of(tx, &player);
    /// Returns a guild's members.
    "guilds.accounts"(guild: u64) -> Vec<Account> = kit.guilds()?.accounts(tx, guild);
    /// Founds a guild that this player leads.
    "guilds.found"(player: Account, name: String) -> Guild = kit.guilds()?.found(tx, &player, &FoundGuild::default().with_name(name));
    /// Adds a player without an application.
    "guilds.addMember"(guild: u64, player: Account) -> () = kit.guilds()?.add_member(tx, guild, &player);
    /// Takes a player out of their guild.
    "guilds.leave"(player: Account) -> () = kit.guilds()?.leave(tx, &player);
    /// Sets the game's text of a guild, which all players can read.
    "guilds.setData"(guild: u64, data: String) -> () = kit.guilds()?.set_data(tx, guild, &data);
    /// Sets a guild's limit of members.
    "guilds.setMembersMax"(guild: u64, count: u32) -> () = kit.guilds()?.set_members_max(tx, guild, count);

    /// Returns whether a player is in a segment or a variant.
    "segments.includes"(player: Account, audience: String) -> bool = kit.segments()?.includes(tx, &player, &audience);
    /// Returns a player's variant of an experiment.
    "segments.variant"(player: Account, experiment: String) -> Option<String> = kit.segments()?.variant(tx, &player, &experiment);

    /// Records an event with an object of properties.
    "analytics.emit"(player: Account, name: String, properties: Json) -> () = kit.analytics()?.emit(tx, &player, &name, properties);

    /// Returns a player's profile.
    "profiles.get"(player: Account) -> Option<Profile> = kit.profiles()?.get(tx, &player);
    /// Finds a player by the whole name.
    "profiles.find"(name: String) -> Option<Profile> = kit.profiles()?.find(tx, &name);
    /// Sets a player's display name.
    "profiles.rename"(player: Account, name: String) -> Profile = kit.profiles()?.rename(tx, &player, &name);
    /// Sets the game's text of a profile, which all players can read.
    "profiles.setData"(player: Account, data: String) -> () = kit.profiles()?.set_data(tx, &player, &data);
    /// Throws PLAYER_BANNED for a banned player.
    "profiles.requireNotBanned"(player: Account) -> () = kit.profiles()?.require_not_banned(tx, &player);

    /// Notifies an offline player. It replaces an unsent notification with the same key.
    "push.send"(player: Account, key: String, notification: Notification) -> () = kit.push()?.send(tx, &player, &key, &notification);
    /// The same at a later time.
    "push.schedule"(player: Account, key: String, time: SystemTime, notification: Notification) -> () =
        kit.push()?.schedule(tx, &player, &key, time, &notification);
    /// Removes an unsent notification.
    "push.cancel"(player: Account, key: String) -> () = kit.push()?.cancel(tx, &player, &key);
}

fn post(
    kit: &Parts,
    tx: &mut DbTx,
    reason: &str,
    [from, to]: [Holder; 2],
    goods: Amounts,
) -> linkstead::Result<()> {
    if goods.0.is_empty() {
        return Ok(());
    }
    kit.ledger()?.post(tx, &Entry::new(reason, "").transfer(&from, &to, goods.0)).map(drop)
}
