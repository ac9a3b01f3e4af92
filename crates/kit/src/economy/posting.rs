//! Validates an entry and writes its postings. It is the only code that changes balances.

use std::collections::{BTreeMap, BTreeSet};

use linkstead::prelude::*;
use prost::Message;

use super::entry::Move;
use super::records::{
    Asset, Balance, BookKey, Item, ONLY, Owned, Posting, PostingId, SEGMENT_POSTINGS, Segment,
};
use super::{AssetKind, Entry, Holder, Ledger, LedgerError, Posted};
use crate::common::error::ensure;
use crate::common::services::GuildMembers;
use crate::common::{DAY_MS, now_ms, text};
use crate::messages::Goods;

const LABEL_CHARACTERS_MAX: usize = 64;

/// The positions of one move's postings.
struct Sides {
    payer: PostingId,
    recipient: PostingId,
}

impl Ledger {
    /// Posts an entry as part of the transaction. After an error, it has changed nothing.
    ///
    /// # Errors
    ///
    /// A [`LedgerError`], `NO_SUCH_PLAYER` or `NO_SUCH_GUILD`.
    pub fn post(&self, tx: &mut DbTx, entry: &Entry) -> Result<Posted> {
        tx.nested(|tx| {
            let entry = self.validate(tx, entry)?;
            let posted = self.write(tx, &entry)?;
            tx.each(&entry.moves, |tx, it| self.check_space(tx, it)).map(|_| posted)
        })
    }

    /// Gives a player goods from a source, whose name is also the reason.
    pub fn grant(&self, tx: &mut DbTx, source: &str, player: &Account, goods: Goods) -> Result<Posted> {
        self.post(
            tx,
            &Entry::new(source, "").transfer(&Holder::source(source), &Holder::player(player), [goods]),
        )
    }

    /// Moves a player's goods to a sink, whose name is also the reason.
    pub fn spend(&self, tx: &mut DbTx, player: &Account, sink: &str, goods: Goods) -> Result<Posted> {
        self.post(tx, &Entry::new(sink, "").transfer(&Holder::player(player), &Holder::sink(sink), [goods]))
    }

    /// Fails unless a source could give this amount to a player with an empty inventory.
    pub(crate) fn check_new(&self, tx: &mut DbTx, asset: &String, amount: u64) -> Result<()> {
        let limits = &self.common.settings.economy;
        let amount_max = match self.check_asset(tx, asset)? {
            AssetKind::Countable => i64::MAX as u64,
            AssetKind::Unique => limits.items_max.min(limits.moves_max as u64),
        };
        ensure((1..=amount_max).contains(&amount), Error::detailed(&LedgerError::InvalidGoods, asset))
    }

    /// Validates goods that a player names, and returns them with the items' stored data. It checks no ownership.
    pub(super) fn describe_existing(&self, tx: &mut DbTx, goods: &[Goods]) -> Result<Vec<Goods>> {
        let ids: Vec<_> = goods.iter().map(|it| it.item).filter(|id| *id != 0).collect();
        self.items.prefetch(tx, &ids)?;
        let mut described = Vec::<Goods>::new();
        for one in goods {
            described.push(match (self.check_asset(tx, &one.asset)?, one.item, one.amount) {
                (AssetKind::Countable, 0, 1..) => one.clone().with_data(""),
                (AssetKind::Unique, id @ 1.., 1) => {
                    ensure(described.iter().all(|it| it.item != id), LedgerError::ItemNotOwned)?;
                    one.clone().with_data(&self.items.get(tx, &id)?.ok_or(LedgerError::ItemNotOwned)?.data)
                }
                _ => return Err(Error::detailed(&LedgerError::InvalidGoods, &one.asset)),
            });
        }
        Ok(described)
    }

    /// Creates the entry's new items, and returns it with a move for each.
    fn validate(&self, tx: &mut DbTx, entry: &Entry) -> Result<Entry> {
        let moves_max = self.common.settings.economy.moves_max;
        let reason = text::prose(&entry.reason, &(1..=LABEL_CHARACTERS_MAX))?;
        let mut valid = Entry::new(&reason, text::prose(&entry.reference, &(0..=LABEL_CHARACTERS_MAX))?);
        ensure((1..=moves_max).contains(&entry.moves.len()), LedgerError::InvalidMoveCount)?;
        self.prefetch(tx, &entry.moves)?;

        tx.each(&entry.moves, |tx, Move { from, to, goods }| {
            ensure(from != to && from.kind() != "sink" && to.kind() != "source", LedgerError::InvalidHolder)?;
            self.check_holder(tx, from)?;
            self.check_recipient(tx, to)?;

            let room = moves_max.saturating_sub(valid.moves.len()) as u64;
            let moved = match (self.check_asset(tx, &goods.asset)?, goods.item, goods.amount) {
                (AssetKind::Countable, 0, 1..) | (AssetKind::Unique, 1.., 1) => {
                    vec![goods.clone().with_data("")]
                }
                (AssetKind::Unique, 0, count @ 1..) if from.is_external() => {
                    ensure(count <= room, LedgerError::InvalidMoveCount)?;
                    self.create_items(tx, from, goods)?
                }
                _ => return Err(Error::detailed(&LedgerError::InvalidGoods, &goods.asset)),
            };
            valid.moves.extend(moved.into_iter().map(|goods| Move {
                from: from.clone(),
                to: to.clone(),
                goods,
            }));
            ensure(room > 0, LedgerError::InvalidMoveCount)
        })?;
        Ok(valid)
    }

    /// Fetches the records of all holders in one batch. Each cache miss would otherwise repeat the transaction.
    fn prefetch(&self, tx: &mut DbTx, moves: &[Move]) -> Result<()> {
        // The validation reports the others.
        let holders = || moves.iter().flat_map(|it| [&it.from, &it.to]).filter(|it| it.check().is_ok());
        let accounts: Vec<_> = holders().filter_map(Holder::account).collect();
        let books: Vec<_> = holders().map(|holder| self.book(holder)).collect();

        let profiles = self.profiles.table.prefetch(tx, &accounts);
        let balances = self.balances.prefetch_owners_mut(tx, &books);
        Ok(profiles.and(balances).and(self.books.prefetch_mut(tx, &books))?)
    }

    /// Returns the asset's kind, which its first entry makes permanent.
    fn check_asset(&self, tx: &mut DbTx, asset: &String) -> Result<AssetKind> {
        let unknown = || Error::detailed(&LedgerError::UnknownAsset, format!("{asset:.64}"));
        let kind = self.kind_of(tx, asset)?.ok_or_else(unknown)?;
        let is_unique = kind == AssetKind::Unique;
        match self.assets.get(tx, asset)? {
            None => self.assets.put(tx, asset, Asset { is_unique })?,
            Some(first) if first.is_unique == is_unique => {}
            Some(_) => return Err(Error::detailed(&LedgerError::AssetKindChanged, asset)),
        }
        Ok(kind)
    }

    /// A guild that has ended can still pay, so that the game can empty its treasury.
    pub(super) fn check_recipient(&self, tx: &mut DbTx, holder: &Holder) -> Result<()> {
        if let Some(Ok(id)) = holder.0.strip_prefix("guild:").map(str::parse)
            && let Some(guilds) = self.common.service::<dyn GuildMembers>()?
        {
            guilds.check_exists(tx, id)?;
        }
        self.check_holder(tx, holder)
    }

    fn check_holder(&self, tx: &mut DbTx, holder: &Holder) -> Result<()> {
        holder
            .account()
            .map_or_else(|| holder.check(), |account| self.profiles.require(tx, &account).map(drop))
    }

    fn create_items(&self, tx: &mut DbTx, source: &Holder, goods: &Goods) -> Result<Vec<Goods>> {
        self.common.check_data(&goods.data)?;
        let ids = (0..goods.amount).map(|_| self.item_ids.next(tx)).collect::<Result<Vec<_>, _>>()?;
        let item =
            Item { asset: goods.asset.clone(), data: goods.data.clone(), owner: PostingId::new(source, 0) };
        tx.each(&ids, |tx, id| self.items.put_new(tx, id, item.clone()))?;
        Ok(ids.iter().map(|id| Goods::new(&goods.asset, 1).with_item(*id)).collect())
    }

    /// A refund may have left a holder above a limit, so only an added asset or item is refused.
    fn check_space(&self, tx: &mut DbTx, Move { to, goods, .. }: &Move) -> Result<()> {
        let limits = &self.common.settings.economy;
        let is_full = !to.is_external()
            && (goods.item != 0 && self.inventories.len(tx, &to.0)? > limits.items_max
                || self.balances.len(tx, &self.book(to))? > limits.assets_max
                    && self.balance(tx, to, &goods.asset)? <= goods.amount);
        if is_full { Err(Error::detailed(&LedgerError::InventoryFull, to)) } else { Ok(()) }
    }

    /// Splits new goods, with each unique item by itself, into those that fit into a player's inventory and the rest.
    pub(crate) fn split_by_space(
        &self,
        tx: &mut DbTx,
        player: &Account,
        units: Vec<Goods>,
    ) -> Result<(Vec<Goods>, Vec<Goods>)> {
        let limits = &self.common.settings.economy;
        let holder = Holder::player(player);
        let mut unique = BTreeSet::new();
        let mut held = BTreeSet::new();
        tx.each(&units, |tx, Goods { asset, amount, .. }| -> Result<()> {
            let balance = self.balance(tx, &holder, asset);
            self.check_new(tx, asset, *amount)?;
            unique.extend((self.kind_of(tx, asset)? == Some(AssetKind::Unique)).then(|| asset.clone()));
            held.extend((balance? > 0).then(|| asset.clone()));
            Ok(())
        })?;

        let mut items = self.inventories.len(tx, &holder.0)?;
        let mut assets = self.balances.len(tx, &self.book(&holder))?;
        Ok(units.into_iter().partition(|Goods { asset, .. }| {
            let is_unique = unique.contains(asset);
            let fits = (!is_unique || items < limits.items_max)
                && (held.contains(asset) || assets < limits.assets_max);
            if fits {
                items += u64::from(is_unique);
                assets += u64::from(held.insert(asset.clone()));
            }
            fits
        }))
    }

    /// Writes an entry without the catalog and the limits, which must not prevent a refund or a reversal.
    pub(crate) fn write(&self, tx: &mut DbTx, entry: &Entry) -> Result<Posted> {
        let sides = self.number(tx, &entry.moves)?;
        let shared = Posting {
            entry: self.entry_ids.next(tx)?,
            period: self.period.get(tx, &ONLY)?.map_or(0, |period| period.number),
            reason: entry.reason.clone(),
            reference: entry.reference.clone(),
            at_ms: now_ms(tx),
            ..Posting::default()
        };
        let moves = entry.moves.iter().zip(&sides).enumerate();
        let goods = tx.each(moves, |tx, (at, (one, Sides { payer, recipient }))| -> Result<Goods> {
            let Goods { asset, item, .. } = one.goods.clone();
            let amount = i64::try_from(one.goods.amount).map_err(|_| LedgerError::Overflow)?;
            let before = if item == 0 { Item::default() } else { self.move_item(tx, one, recipient)? };
            let both = Posting { asset, item, position: at as u32, ..shared.clone() };
            let next_move = (sides.len() > 1).then(|| sides[(at + 1) % sides.len()].payer.clone());
            let debit =
                Posting { amount: -amount, counterpart: recipient.clone(), next_move, ..both.clone() };
            let previous = Some(before.owner).filter(|owner| owner.number != 0);
            let credit = Posting { amount, counterpart: payer.clone(), previous, ..both };
            // Finds the balances of both holders in the same attempts.
            tx.each([(&one.from, debit), (&one.to, credit)], |tx, (holder, posting)| {
                self.append(tx, holder, posting)
            })?;
            Ok(Goods { data: before.data, ..one.goods.clone() })
        })?;
        #[cfg(feature = "analytics")]
        self.emit_moves(tx, entry)?;
        Ok(Posted { entry: shared.entry, goods })
    }

    /// Emits an event for each side of a move that is a player.
    #[cfg(feature = "analytics")]
    fn emit_moves(&self, tx: &mut DbTx, entry: &Entry) -> Result<()> {
        let Some(analytics) = self.analytics.as_ref().filter(|it| it.has_destination()) else {
            return Ok(());
        };
        let emit = |tx: &mut DbTx, holder: &Holder, other: &Holder, asset: &str, amount: i64| {
            let Some(player) = holder.account() else { return Ok(()) };
            // The names of other holders may be account IDs, which no event has.
            let other = if other.is_external() { &other.0 } else { other.kind() };
            let properties = serde_json::json!({ "reason": entry.reason, "asset": asset, "amount": amount, "other": other });
            analytics.record(tx, &player, "kit.ledger", properties.to_string())
        };
        let emitted = tx.each(&entry.moves, |tx, Move { from, to, goods }| {
            let amount = goods.amount.cast_signed();
            emit(tx, from, to, &goods.asset, -amount)?;
            emit(tx, to, from, &goods.asset, amount)
        });
        emitted.map(drop)
    }

    /// Fetches the books and items, and returns the positions that the postings will get.
    fn number(&self, tx: &mut DbTx, moves: &[Move]) -> Result<Vec<Sides>> {
        let books: Vec<_> = moves.iter().flat_map(|it| [self.book(&it.from), self.book(&it.to)]).collect();
        // A source's items are new, and the transaction need not stop for those.
        let existing = moves.iter().filter(|it| it.goods.item != 0 && it.from.kind() != "source");
        let items: Vec<_> = existing.map(|it| it.goods.item).collect();
        self.books.prefetch_mut(tx, &books).and(self.items.prefetch_mut(tx, &items))?;

        let mut added = BTreeMap::new();
        let mut next = |book| -> Result<PostingId> {
            let count = added.entry(book).and_modify(|count| *count += 1).or_insert(1);
            let number = self.books.get_or_default(tx, book)?.last_number + *count;
            Ok(PostingId { holder: book.0.clone(), server: book.1, number })
        };
        books.chunks(2).map(|pair| Ok(Sides { payer: next(&pair[0])?, recipient: next(&pair[1])? })).collect()
    }

    /// Returns the item as it was.
    fn move_item(
        &self,
        tx: &mut DbTx,
        Move { from, to, goods }: &Move,
        recipient: &PostingId,
    ) -> Result<Item> {
        let item = self.items.get_mut(tx, &goods.item)?;
        let item = item.filter(|item| item.owner.holder == from.0 && item.asset == goods.asset);
        let item = item.ok_or_else(|| {
            Error::detailed(&LedgerError::ItemNotOwned, format!("{from}, item {}", goods.item))
        })?;
        let before = item.clone();
        item.owner = recipient.clone();
        if !from.is_external() {
            self.inventories.remove(tx, &from.0, &goods.item)?;
        }
        if !to.is_external() {
            self.inventories.insert(tx, &to.0, &goods.item, Owned {})?;
        }
        Ok(before)
    }

    /// Sets the posting's number and balance, and adds it to the holder's book.
    fn append(&self, tx: &mut DbTx, holder: &Holder, mut posting: Posting) -> Result<()> {
        let key = self.book(holder);
        let add = |balance: &mut Balance| {
            let error = match balance.amount.overflowing_add(posting.amount) {
                // All players share a source or sink, so its balance wraps around and is never exhausted.
                (_, true) if !holder.is_external() => LedgerError::Overflow,
                (..0, _) if !holder.is_external() => LedgerError::InsufficientFunds,
                (after, _) => {
                    balance.amount = after;
                    return Ok(after);
                }
            };
            Err(Error::detailed(&error, format!("{holder} has {} {}", balance.amount, posting.asset)))
        };
        posting.balance = self.balances.update_or_default(tx, &key, &posting.asset, add)??;
        if posting.balance == 0 {
            self.balances.remove(tx, &key, &posting.asset)?;
        }
        if holder.is_external() {
            let flow = ((posting.at_ms / DAY_MS) as u32, key.0.clone(), posting.asset.clone(), key.1);
            let flow = self.flows.get_or_default(tx, &flow)?;
            flow.amount = flow.amount.saturating_add(posting.amount);
        }

        let has_switched = self.segments.has_switched(tx)?;
        let book = self.books.get_or_default(tx, &key)?;
        book.last_number += 1;
        book.dated_number = book.last_number;
        book.dated_period = posting.period;
        posting.number = book.last_number;
        // Concatenated protobuf messages decode as one, with their repeated fields joined.
        let encoded = Segment { postings: vec![posting] }.encode_to_vec();
        if has_switched {
            book.recent = [&encoded[..], &book.recent].concat();
        } else {
            book.tail.extend(encoded);
        }

        if book.last_number.is_multiple_of(SEGMENT_POSTINGS) {
            let index = book.last_number / SEGMENT_POSTINGS - 1;
            let segment = book.decode_tail()?;
            book.tail = Vec::new();
            book.recent = Vec::new();
            self.segments.put(tx, &(key, index), segment)?;
        }
        Ok(())
    }

    fn book(&self, holder: &Holder) -> BookKey {
        (holder.0.clone(), if holder.is_external() { self.server } else { 0 })
    }
}
