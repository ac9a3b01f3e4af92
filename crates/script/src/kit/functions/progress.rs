//! The functions of counters, quests, energy, boards, seasons and segments.

use linkstead_kit::leaderboards::Submitted;
use linkstead_kit::messages::{
    EnergyLevel, JoinSeason, ListQuests, Paid, Quest, QuestPage, ReadAround, ReadBoard, SeasonInfo, Standings,
};
use linkstead_kit::prelude::{Account, KitError};

use super::{functions, page, scan};

functions! {
    kit, tx;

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
    /// Returns a page of the quests that are open for the player, or of those in one group.
    "quests.list"(player: Account, group: Option<String>, after: Option<String>) -> QuestPage =
        kit.quests()?.list(tx, &player, &ListQuests::default().with_group(group.unwrap_or_default()).with_page(page(after)));

    /// Returns a player's energy of one kind.
    "energy.get"(player: Account, id: String) -> EnergyLevel = kit.energy()?.get(tx, &player, &id);
    /// Throws if the player has too little.
    "energy.spend"(player: Account, id: String, amount: u32) -> EnergyLevel = kit.energy()?.spend(tx, &player, &id, amount);
    /// It may exceed the cap.
    "energy.grant"(player: Account, id: String, amount: u32) -> EnergyLevel = kit.energy()?.grant(tx, &player, &id, amount);

    /// Returns the player's points, or why the board has ignored the score.
    "leaderboards.submit"(board: String, player: Account, score: i64) -> Submitted =
        kit.leaderboards()?.submit(tx, &board, &player, score);
    /// Returns the player's points. A season is its start time; unless it is set, the latest.
    "leaderboards.points"(board: String, player: Account, season: Option<u64>) -> Option<i64> =
        kit.leaderboards()?.points(tx, &board, season.unwrap_or(0), &player);
    /// Deletes the player's points.
    "leaderboards.reset"(board: String, player: Account, season: Option<u64>) -> () =
        kit.leaderboards()?.reset(tx, &board, season.unwrap_or(0), &player);
    /// Takes the player out of the ranking and its rewards, and ignores further scores of this season.
    "leaderboards.remove"(board: String, player: Account, season: Option<u64>) -> () =
        kit.leaderboards()?.remove(tx, &board, season.unwrap_or(0), &player);
    /// Undoes `remove`.
    "leaderboards.restore"(board: String, player: Account, season: Option<u64>) -> () =
        kit.leaderboards()?.restore(tx, &board, season.unwrap_or(0), &player);
    /// Returns a page from the top down. It scans stored scores, so it lacks those of this transaction.
    "leaderboards.top"(board: String, range: Option<ReadBoard>) -> Standings = {
        let request = range.unwrap_or_default().with_board(board);
        scan(kit, tx, format!("{request:?}"), async move |kit| kit.leaderboards()?.top(None, &request).await)
    };
    /// The same for a player's entry, with up to `neighbours` entries on each side.
    "leaderboards.around"(board: String, player: Account, neighbours: u32, season: Option<u64>) -> Standings = {
        let request = ReadAround::default().with_board(board).with_neighbours(neighbours).with_season(season.unwrap_or(0));
        scan(kit, tx, format!("{request:?} {player}"), async move |kit| kit.leaderboards()?.around(&player, &request).await)
    };
    /// Ranks up to 5,001 players against each other, exactly and across brackets.
    "leaderboards.among"(board: String, players: Vec<Account>, range: Option<ReadBoard>) -> Standings =
        match range.unwrap_or_default().with_board(board) {
            request if request.bracket == 0 => kit.leaderboards()?.among(tx, &players, &request),
            _ => Err(linkstead::Error::detailed(&KitError::UnknownValue, "`among` takes no bracket")),
        };

    /// Returns the season that has started last, with its end, its fee and whether the player has joined.
    "seasons.latest"(board: String, player: Account) -> SeasonInfo = kit.seasons()?.latest(tx, &board, &player);
    /// Takes the fee of the open season and assigns a bracket, unless the player has joined.
    "seasons.join"(board: String, player: Account) -> SeasonInfo = {
        let latest = kit.seasons()?.latest(tx, &board, &player)?;
        let mut request = JoinSeason::default().with_board(board).with_season(latest.season);
        request.fee = latest.fee;
        kit.seasons()?.join(tx, &player, &request)
    };

    /// Returns whether a player is in a segment or a variant.
    "segments.includes"(player: Account, audience: String) -> bool = kit.segments()?.includes(tx, &player, &audience);
    /// Returns a player's variant of an experiment.
    "segments.variant"(player: Account, experiment: String) -> Option<String> = kit.segments()?.variant(tx, &player, &experiment);
}
