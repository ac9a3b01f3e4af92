//! Reads the top of a board, the entries around a player, and the ranking of a group of players.

use std::collections::BTreeSet;
use std::sync::Arc;

use linkstead::prelude::*;

use super::histogram::Histogram;
use super::records::{Division, Entry, Position, Row, RowKey, UNRANKED};
use super::top::{Round, Rows, Top};
use super::{BRACKET_SIZE_MAX, BoardError, Leaderboards};
use crate::common::error::{KitError, ensure};
use crate::common::{account, now_ms};
use crate::messages::{ReadAround, ReadBoard, Standing, Standings};

/// The longest friends list and its owner.
const GROUP_MAX: usize = 5_001;

struct Estimate {
    rank: u64,
    error: u64,
}

impl Leaderboards {
    /// Returns a page of a board or bracket from the top down. `viewer` selects the bracket if the request does not.
    pub async fn top(&self, viewer: Option<&Account>, request: &ReadBoard) -> Result<Standings> {
        let page = request.page.clone().unwrap_or_default();
        let count = self.store.common.page_size(page.count)?;
        ensure(request.bracket != UNRANKED, KitError::UnknownValue)?;
        let select = self.store.common.db.transact(|tx| {
            let division = self.division(tx, viewer, request)?;
            Ok((self.round(tx, &division)?, division, now_ms(tx)))
        });
        let (round, division, now) = select.await?;
        let cursor = Cursor::parse(&page.after)?;
        let first_rank = cursor.as_ref().map(|it| u64::from(it.rank) + 1);
        let after = cursor.map(|it| (division.clone(), it.position));

        let cached = self.cached_top(&division, round, now).await?.and_then(|top| {
            let start = after.as_ref().map_or(0, |after| top.find(after).map_or_else(|at| at, |at| at + 1));
            Some((top.slice(start, count + 1)?, Some(start as u64)))
        });
        let (mut rows, ahead) = match cached {
            Some(cached) => cached,
            None => {
                let prefix = (division.clone(),);
                let rows = self.store.rows.table().scan_prefix(&prefix, after.as_ref(), count + 1).await?;
                (rows, after.is_none().then_some(0))
            }
        };

        let has_more = rows.len() > count;
        rows.truncate(count);
        self.rank_rows(Excerpt { division, rows, ahead, first_rank, has_more }, now).await
    }

    /// Returns a player's entry between its neighbours, or no entries if the player has no rank. The player is `viewer`
    /// unless the request names one.
    pub async fn around(&self, viewer: &Account, request: &ReadAround) -> Result<Standings> {
        self.store.common.page_size(request.neighbours.saturating_mul(2).saturating_add(1))?;
        let count = request.neighbours as usize;
        let player = if request.account.is_empty() { viewer.clone() } else { account(&request.account)? };
        let select = self.store.common.db.transact(|tx| {
            let season = self.resolve(tx, &request.board, request.season)?;
            let entry = self.store.entry(tx, &player, &request.board, season)?;
            let division = (request.board.clone(), season, entry.as_ref().map_or(0, |entry| entry.bracket));
            Ok((self.round(tx, &division)?, division, entry, now_ms(tx)))
        });
        let (round, division, entry, now) = select.await?;
        let Some(entry) = entry.filter(Entry::is_ranked) else {
            return self.rank_rows(Excerpt { division, ..Excerpt::default() }, now).await;
        };

        let own = entry.row_key(&player);
        if let Some(top) = self.cached_top(&division, round, now).await?
            && let Ok(at) = top.find(&own)
            && let start = at.saturating_sub(count)
            && let Some(mut rows) = top.slice(start, at - start + count + 2)
        {
            let has_more = rows.len() > at - start + count + 1;
            rows.truncate(at - start + count + 1);
            let excerpt = Excerpt { division, rows, ahead: Some(start as u64), first_rank: None, has_more };
            return self.rank_rows(excerpt, now).await;
        }

        let prefix = (division.clone(),);
        let (above, below) = tokio::try_join!(
            self.store.rows.table().scan_prefix_reverse(&prefix, Some(&own), count + 1),
            self.store.rows.table().scan_prefix(&prefix, Some(&own), count + 1),
        )?;
        let ahead = (above.len() <= count).then_some(0);
        let has_more = below.len() > count;
        let mut rows: Rows = above.into_iter().take(count).rev().collect();
        rows.push((own, Arc::new(entry.row())));
        rows.extend(below.into_iter().take(count));
        self.rank_rows(Excerpt { division, rows, ahead, first_rank: None, has_more }, now).await
    }

    /// Ranks up to 5,001 players against each other, exactly and across brackets, and returns one page.
    pub fn among(&self, tx: &mut DbTx, players: &[Account], request: &ReadBoard) -> Result<Standings> {
        ensure(players.len() <= GROUP_MAX, BoardError::TooManyPlayers)?;
        let page = request.page.clone().unwrap_or_default();
        let count = self.store.common.page_size(page.count)?;
        let season = self.resolve(tx, &request.board, request.season)?;
        self.store.scores.prefetch(tx, players)?;
        let mut rows = Rows::new();
        for player in BTreeSet::from_iter(players) {
            let entry = self.store.entry(tx, player, &request.board, season)?.filter(Entry::is_ranked);
            rows.extend(entry.map(|entry| (entry.row_key(player), Arc::new(entry.row()))));
        }
        rows.sort_by(|((_, one), _), ((_, other), _)| one.cmp(other));
        let total = rows.len() as u64;
        let start = Cursor::parse(&page.after)?
            .map_or(0, |cursor| rows.partition_point(|((_, position), _)| *position <= cursor.position));
        let end = rows.len().min(start + count);
        let entries = self.describe(tx, &rows[start..end], start as u64 + 1)?;
        let last = rows[start..end].last().filter(|_| end < rows.len());
        let next = last.map(|((_, position), _)| Cursor::format(end as u64, position)).unwrap_or_default();
        Ok(Standings { entries, total, next, season, ..Standings::default() })
    }

    fn division(&self, tx: &mut DbTx, viewer: Option<&Account>, request: &ReadBoard) -> Result<Division> {
        let board = &request.board;
        let season = self.resolve(tx, board, request.season)?;
        let first = self.first_bracket(tx, board, season)?;
        let bracket = match viewer.filter(|_| first > 0 && request.bracket == 0) {
            Some(viewer) => self.store.entry(tx, viewer, board, season)?.map_or(first, |entry| entry.bracket),
            None => request.bracket.max(first),
        };
        Ok((board.clone(), season, bracket))
    }

    fn round(&self, tx: &mut DbTx, division: &Division) -> Result<Option<Arc<Round>>> {
        self.store.tops.as_ref().map_or(Ok(None), |tops| tops.round(tx, division))
    }

    async fn cached_top(
        &self,
        division: &Division,
        round: Option<Arc<Round>>,
        now_ms: u64,
    ) -> Result<Option<Arc<Top>>> {
        match self.store.tops.as_ref().zip(round) {
            Some((tops, round)) => tops.get(division, &round, now_ms).await,
            None => Ok(None),
        }
    }

    async fn rank_rows(&self, excerpt: Excerpt, now_ms: u64) -> Result<Standings> {
        let Excerpt { division, mut rows, ahead, first_rank, has_more } = excerpt;
        let last = rows.last().filter(|_| has_more).map(|((_, position), _)| position.clone());
        // A player who scores during the scans can appear at both positions.
        let mut seen = BTreeSet::new();
        rows.retain(|((_, (_, _, id)), _)| seen.insert(id.clone()));
        let (histogram, mut entries) = tokio::try_join!(
            self.histograms.get(&self.store, &division, now_ms),
            self.store.common.db.transact(|tx| self.describe(tx, &rows, 0)),
        )?;
        let Estimate { rank, error } = match rows.first().filter(|_| ahead.is_none()) {
            Some((first, _)) => self.estimate(&histogram, first, rows.len() as u64 - 1, first_rank).await?,
            None => Estimate { rank: ahead.unwrap_or(0) + 1, error: 0 },
        };
        entries.iter_mut().for_each(|entry| entry.rank += rank);
        let last_rank = entries.last().map_or(0, |last| last.rank);
        let next = last.map(|position| Cursor::format(last_rank, &position)).unwrap_or_default();
        let total_min = last_rank.saturating_sub(error);
        let is_last = !has_more && ahead.is_some_and(|ahead| ahead == 0 || !entries.is_empty());
        let total = if is_last { last_rank } else { histogram.total().max(total_min) };
        let (_, season, bracket) = division;
        Ok(Standings { entries, rank_error: error, total, next, season, bracket })
    }

    /// Returns the rank of a row that has at least `followers` rows after it. Beyond the exact ranks, `continued` takes
    /// the place of the interpolation, which gives all players with equal points the same rank.
    async fn estimate(
        &self,
        histogram: &Histogram,
        key: &RowKey,
        followers: u64,
        continued: Option<u64>,
    ) -> Result<Estimate> {
        let (division @ (_, _, bracket), (sort_key, ..)) = key;
        let exact =
            if *bracket > 0 { BRACKET_SIZE_MAX } else { self.store.common.settings.leaderboards.exact_ranks };
        let (best, worst) = histogram.ranks(*sort_key).into_inner();
        if best <= exact as u64 {
            let top = (division.clone(), (i64::MIN, 0, String::new()));
            let ahead = self.store.rows.table().count_range(top..key.clone(), exact).await?;
            if ahead < exact {
                return Ok(Estimate { rank: ahead as u64 + 1, error: 0 });
            }
        }
        let best = best.max(exact as u64 + 1);
        let worst = worst.min(histogram.total().saturating_sub(followers)).max(best);
        // Lowering a continued rank to `worst` would repeat ranks of the previous page.
        let rank = continued.unwrap_or_else(|| histogram.interpolate(*sort_key).min(worst)).max(best);
        Ok(Estimate { rank, error: (rank - best).max(worst.saturating_sub(rank)) })
    }

    fn describe(&self, tx: &mut DbTx, rows: &[(RowKey, Arc<Row>)], first_rank: u64) -> Result<Vec<Standing>> {
        let accounts: Vec<_> = rows.iter().map(|((_, (_, _, id)), _)| account(id)).collect::<Result<_>>()?;
        let profiles = self.store.profiles.get_all(tx, &accounts)?;
        let mut entries = Vec::new();
        for (rank, (((_, position), row), profile)) in (first_rank..).zip(rows.iter().zip(profiles)) {
            let (_, achieved_ms, account) = position.clone();
            entries.push(Standing {
                rank,
                account,
                name: profile.name.clone(),
                points: row.points,
                achieved_ms,
            });
        }
        Ok(entries)
    }
}

/// Consecutive rows of a division.
#[derive(Default)]
struct Excerpt {
    division: Division,
    rows: Rows,
    /// The number of rows that precede them, if it is known.
    ahead: Option<u64>,
    /// The rank that follows the previous page.
    first_rank: Option<u64>,
    has_more: bool,
}

/// The last entry of the previous page, as `RANK:SORT_KEY.TIME.ACCOUNT`.
struct Cursor {
    /// It comes from the client, and affects only that client's reply.
    rank: u32,
    position: Position,
}

impl Cursor {
    fn format(rank: u64, position: &Position) -> String {
        let (sort_key, achieved_ms, id) = position;
        format!("{rank}:{sort_key}.{achieved_ms}.{id}")
    }

    /// Returns `None` for the first page.
    fn parse(text: &str) -> Result<Option<Self>> {
        if text.is_empty() {
            return Ok(None);
        }
        Ok(Some(Self::parse_fields(text).ok_or(KitError::InvalidCursor)?))
    }

    fn parse_fields(text: &str) -> Option<Self> {
        let (head, rest) = text.split_once('.')?;
        let (rank, sort_key) = head.split_once(':')?;
        let (achieved_ms, id) = rest.split_once('.')?;
        let position =
            (sort_key.parse().ok()?, achieved_ms.parse().ok()?, Account::new(id).ok()?.to_string());
        Some(Self { rank: rank.parse().ok()?, position })
    }
}
