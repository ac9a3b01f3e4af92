//! Checks a finished match against the players' own logs. It has its own model of bullets and coins, and uses no code
//! of the arena or the game.

/// The bullets of each player at the start.
pub const BULLETS: u32 = 5;
const CRATE_BULLETS: u32 = 10;
const NO_AMMUNITION: i32 = 1;

/// An acknowledged input.
#[derive(Debug, Clone, Copy, Default)]
pub struct Entry {
    pub sequence: u64,
    pub tick: u64,
    /// The owner that acknowledged it, if the client knows.
    pub epoch: Option<u64>,
    pub is_shot: bool,
    /// 0, or the code of the rejection; the remaining fields are then empty.
    pub code: i32,
    pub bullets: u32,
    pub crates: u32,
    pub hit: bool,
    pub kill: bool,
}

/// One player's log, and the cluster's records of that player.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    pub account: String,
    pub log: Vec<Entry>,
    /// From the stored result.
    pub processed: u64,
    /// From the purse and the leaderboard, both empty before the match.
    pub coins: u64,
    pub wins: u64,
}

/// Returns the first contradiction.
pub fn check(players: &[Evidence]) -> Result<(), String> {
    let count = |player: &Evidence, is: fn(&&Entry) -> bool| player.log.iter().filter(is).count() as u64;
    let score = |player: &Evidence| (count(player, |it| it.kill), count(player, |it| it.hit));
    for player in players {
        let Evidence { account, log, processed, coins, wins } = player;
        check_log(log).map_err(|why| format!("{account}: {why}"))?;
        if *processed != log.len() as u64 {
            return Err(format!(
                "{account}: {} inputs were acknowledged, but {processed} are stored",
                log.len()
            ));
        }
        let (kills, hits) = score(player);
        let outranked = players.iter().filter(|other| score(other) < (kills, hits)).count();
        let earned = hits + 5 * kills + 5 + 10 * outranked as u64;
        if *coins != earned {
            return Err(format!("{account}: earned {earned} coins, but the purse has {coins}"));
        }
        if *wins != u64::from(outranked + 1 == players.len()) {
            return Err(format!("{account}: outranked {outranked} players, but has {wins} wins"));
        }
    }
    Ok(())
}

fn check_log(log: &[Entry]) -> Result<(), String> {
    let (mut fired, mut crates, mut tick, mut epoch) = (0, 0, 0, None);
    for (sequence, entry) in (1..).zip(log) {
        if entry.sequence != sequence {
            return Err(format!("input {sequence} is missing or repeated"));
        }
        if entry.tick < tick || entry.epoch.is_some() && entry.epoch < epoch {
            return Err(format!("input {sequence} went back from tick {tick} of epoch {epoch:?}: {entry:?}"));
        }
        (tick, epoch) = (entry.tick, epoch.max(entry.epoch));
        if entry.code == 0 {
            (fired, crates) = (fired + u32::from(entry.is_shot), crates.max(entry.crates));
        }
        let left = (BULLETS + crates * CRATE_BULLETS).checked_sub(fired);
        let is_right = match entry.code {
            0 => left == Some(entry.bullets) && (entry.is_shot || !entry.hit),
            NO_AMMUNITION => left == Some(0),
            _ => true,
        };
        if !is_right {
            return Err(format!("input {sequence} must leave {left:?} bullets: {entry:?}"));
        }
    }
    Ok(())
}

/// Checks that each kind of fault would show in this evidence, whose first player has won.
pub fn assert_detects_forgeries(players: &[Evidence]) {
    fn shot(player: &mut Evidence) -> &mut Entry {
        player.log.iter_mut().find(|entry| entry.hit).unwrap()
    }
    type Forgery = fn(&mut Evidence);
    let forgeries: [(Forgery, &str); 10] = [
        (|it| it.processed -= 1, "are stored"),
        (|it| _ = it.log.pop(), "are stored"),
        (|it| _ = it.log.remove(1), "input 2 is missing"),
        (|it| shot(it).bullets -= 1, "must leave"),
        (|it| shot(it).code = NO_AMMUNITION, "must leave"),
        (|it| shot(it).hit = false, "the purse has"),
        (|it| it.coins += 1, "the purse has"),
        (|it| it.wins += 1, "2 wins"),
        (|it| it.log.last_mut().unwrap().tick = 1, "went back"),
        (|it| it.log.last_mut().unwrap().epoch = Some(0), "went back"),
    ];
    for (number, (forge, complaint)) in forgeries.into_iter().enumerate() {
        let mut forged = players.to_vec();
        forge(&mut forged[0]);
        let verdict = check(&forged);
        assert!(verdict.as_ref().is_err_and(|why| why.contains(complaint)), "forgery {number}: {verdict:?}");
    }
}
