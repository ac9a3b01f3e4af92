//! Adds, changes and removes every kind of declaration, and rolls each change back. Players send requests throughout,
//! and a script's match and a relayed one stay open.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use linkstead::arena::Match;
use linkstead::client::arena::MatchClient;
use linkstead::client::{Client, Error};
use linkstead::code;
use linkstead::testing::{Cluster, Failure, Player, Result, eventually, simulated};
use linkstead_kit::messages::{QueueName, RelayInput};
use linkstead_kit::relay::{MatchmakingRequests, Relay};
use linkstead_server::Game;
use serde_json::json;
use servers::harm_names;

use super::project::{Edits, Image, Project, Text, call, tables, waiting};

/// One declaration in three folders. A player's request replies with the name of the state that runs.
struct Kind {
    present: Edits,
    /// These apply on top of `present`.
    changed: Edits,
    /// The steps that do not take effect.
    refused: &'static [&'static str],
}

const STATES: [&str; 3] = ["absent", "present", "changed"];

struct Trial {
    cluster: Cluster,
    image: Image,
    providers: usize,
    games: Vec<Game>,
    /// The state of the folder that the providers have.
    deployed: usize,
    running: usize,
    /// Each match with its player.
    matches: Vec<(Player, MatchClient)>,
    refused: Vec<String>,
}

/// A folder with the member `extra` shows its state there.
async fn state_for(player: &Client) -> Result<String, Error> {
    match call(player, "extra").await {
        Err(error) if error.code() == Some(&code::UNKNOWN_PROTOCOL) => call(player, "probe").await,
        reply => reply,
    }
}

impl Trial {
    async fn start(games: Vec<Game>, providers: usize) -> Result<Self> {
        let image = Image::new(games[0].clone());
        let cluster = image.cluster(providers).start().await?;

        let mut players = Vec::new();
        for (at, account) in ["ann", "bob", "cy", "di"].into_iter().enumerate() {
            let player = cluster.player_with(cluster.options(account).resumable()).await?;
            match at {
                0 | 1 => drop(call(&player, "queue").await?),
                _ => drop(
                    player
                        .request(MatchmakingRequests::ENTER, QueueName::default().with_queue("table"))
                        .await?,
                ),
            }
            players.push((player, if at < 2 { 2 } else { Relay::MODULE }));
        }

        let mut matches = Vec::new();
        for (player, module) in players {
            let seat = MatchClient::join_current(&player, module).await?;
            matches.push((player, seat));
        }
        Ok(Self { cluster, image, providers, games, deployed: 0, running: 0, matches, refused: Vec::new() })
    }

    /// Restarts the providers one by one, and does nothing else.
    async fn deploy(&mut self, state: usize) -> Result {
        let step = format!("{} to {}", STATES[self.running], STATES[state]);
        let before = tables(&self.cluster).await?["current"].clone();

        for provider in 0..self.providers {
            if self.image.restart(&mut self.cluster, provider, &self.games[state]).await.is_err() {
                self.image.restart(&mut self.cluster, provider, &self.games[self.deployed]).await?;
                assert_eq!(tables(&self.cluster).await?["current"], before, "{step}");
                return self.settle(&format!("{step}: no start"), None).await;
            }
        }
        self.deployed = state;

        let is_decided =
            async || Ok(waiting(&self.cluster).await?.iter().all(|why| why.starts_with("it is refused")));
        eventually("the folder is released or refused", is_decided).await?;
        let is_released = waiting(&self.cluster).await?.is_empty();
        assert_eq!(
            tables(&self.cluster).await?["current"] != before,
            is_released && state != self.running,
            "{step}"
        );
        self.settle(&step, is_released.then_some(state)).await
    }

    /// Rolls the last release back without a restart, and then undoes that.
    async fn roll_back(&mut self, earlier: usize) -> Result {
        let later = self.running;
        for state in [earlier, later].into_iter().filter(|_| earlier != later) {
            let step = format!("rollback to {}", STATES[state]);
            let mut result = self.cluster.call_function("data.rollback", json!({}))?.await;
            if let Err(refusal) = &result
                && ["loses all its rows", "is deleted", "gems"]
                    .iter()
                    .any(|harm| refusal.to_string().contains(harm))
            {
                let consent = json!({ "accept": harm_names(&refusal.to_string()) });
                result = self.cluster.call_function("data.rollback", consent)?.await;
            }

            let is_done = result.is_ok();
            self.settle(&step, is_done.then_some(state)).await?;
            if !is_done {
                break;
            }
        }
        Ok(())
    }

    async fn settle(&mut self, step: &str, effect: Option<usize>) -> Result {
        self.refused.extend(effect.is_none().then(|| step.to_owned()));
        self.running = effect.unwrap_or(self.running);
        assert_eq!(state_for(&*self.cluster.player("eve").await?).await?, STATES[self.running], "{step}");

        let reply = self.matches[0].1.input::<Text>(&Text::default()).await?.outcome;
        assert_eq!(reply.map(|it| it.text).as_deref(), Ok(r#"{"id":"sword","coins":10}"#), "{step}");
        assert_eq!(self.matches[2].1.input::<()>(&RelayInput::default()).await?.outcome, Ok(()), "{step}");
        Ok(())
    }

    /// The second half undoes the first by deploying the earlier folders.
    async fn run(&mut self) -> Result {
        for (at, state) in [1, 2, 0, 2, 1, 0].into_iter().enumerate() {
            let earlier = self.running;
            self.deploy(state).await?;
            if at < 3 {
                self.roll_back(earlier).await?;
            }
        }
        Ok(())
    }
}

/// Sends requests without end, and collects the replies. An error that asks for a retry is no failure of the code.
async fn play(player: &Player, replies: &RefCell<BTreeSet<String>>) {
    loop {
        match state_for(player).await {
            Ok(state) => drop(replies.borrow_mut().insert(state)),
            Err(error)
                if error.code().is_some_and(|it| *it != code::EXCEPTION && *it != code::UNKNOWN_PROTOCOL) => {
            }
            Err(error) => drop(replies.borrow_mut().insert(error.to_string())),
        }
        // Sleep: the pace of a player, in virtual time.
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn release(kind: &Kind) -> Result {
    let projects = [&[][..], kind.present, &[kind.present, kind.changed].concat()].map(Project::new);
    let games = Vec::from(projects.each_ref().map(Project::game));

    for providers in [1, 2] {
        let mut trial = Trial::start(games.clone(), providers).await?;
        let one = trial.cluster.player_with(trial.cluster.options("bot-1").resumable()).await?;
        let other = trial.cluster.player_with(trial.cluster.options("bot-2").resumable()).await?;
        let replies = RefCell::default();

        tokio::select! {
            biased;
            ended = Box::pin(trial.run()) => ended?,
            _ = async { tokio::join!(play(&one, &replies), play(&other, &replies)) } => return Err(Failure::new("the bots ended")),
        }
        let replies = replies.into_inner();
        assert!(
            replies.len() > 1 && replies.iter().all(|it| STATES.contains(&&**it)),
            "{providers}: {replies:?}"
        );
        assert_eq!(trial.refused, kind.refused, "on {providers} providers");
    }
    Ok(())
}

#[simulated]
async fn handler_is_released() -> Result {
    let present = &[("$member", "extra: handler(Text, Text, () => ({ text: 'present' })),")];
    let changed = &[("$member", "extra: action(Text, Text, async () => ({ text: 'changed' })),")];
    release(&Kind { present, changed, refused: &[] }).await
}

/// The storage refuses the renamed field.
#[simulated]
async fn field_is_released() -> Result {
    let present = &[("$field", "int32 gems = 3;"), ("$probe", "(hero.gems++, 'present')")];
    let changed = &[("$field", "int32 jewels = 3;"), ("$probe", "(hero.jewels++, 'changed')")];
    release(&Kind { present, changed, refused: &["present to changed", "absent to changed"] }).await
}

#[simulated]
async fn index_is_released() -> Result {
    let present = &[
        ("$index", "by_name: { fields: ['name'], unique: true }"),
        ("$probe", "heroes.find(tx, 'by_name', tx.account) && 'present'"),
    ];
    let changed = &[
        ("$index", "by_lower: { fields: ['name'], unique: true, lowercase: true }"),
        ("$probe", "heroes.find(tx, 'by_lower', tx.account.toUpperCase()) && 'changed'"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn record_table_is_released() -> Result {
    let present = &[
        ("$top", "const notes = table(Text, { id: 2, key: 'account' });"),
        ("$probe", "(notes.edit(tx, tx.account).text = 'present')"),
    ];
    let changed = &[
        ("$top", "const notes = table(Text, { id: 2, key: 'account', durability: 'grouped' });"),
        ("$probe", "(notes.edit(tx, tx.account).text = 'changed')"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn data_table_is_released() -> Result {
    let present = &[
        ("$top", "const words = data(Text, { key: 'text' });"),
        ("$probe", "words.rows(tx)[0].text"),
        ("design/text.csv", "text\npresent"),
    ];
    release(&Kind { present, changed: &[("design/text.csv", "text\nchanged")], refused: &[] }).await
}

#[simulated]
async fn column_is_released() -> Result {
    let present = &[
        ("$column", "string note = 3;"),
        ("$probe", "prices.get(tx, 'sword').note"),
        ("design/price.csv", "id,coins,note\nsword,10,present"),
    ];
    let changed = &[
        ("$column", "bool note = 3;"),
        ("$probe", "prices.get(tx, 'sword').note === true && 'changed'"),
        ("design/price.csv", "id,coins,note\nsword,10,true"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn timer_is_released() -> Result {
    let present = &[
        ("$top", "const rest = timer('rest', Text, () => {});"),
        ("$probe", "rest.cancel(tx, rest.after(tx, '1h')) && 'present'"),
    ];
    let changed = &[
        ("$top", "const rest = timer('rest', Letter, () => {});"),
        ("$probe", "rest.cancel(tx, rest.after(tx, '1h', { visits: 1 })) && 'changed'"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn outbox_is_released() -> Result {
    let present = &[
        ("$top", "const tell = outbox('tell', Text, async () => {});"),
        ("$probe", "tell.send(tx, {}) && 'present'"),
    ];
    let changed = &[
        ("$top", "const tell = outbox('tell', Letter, async () => {});"),
        ("$probe", "tell.send(tx, { visits: 1 }) && 'changed'"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn job_is_released() -> Result {
    let present = &[
        ("$top", "const pass = job('pass', { table: heroes, state: Text, each() {} });"),
        ("$probe", "(pass.start(tx, { text: 'a' }), pass.cancel(tx)) && 'present'"),
    ];
    let changed = &[
        ("$top", "const pass = job('pass', { table: heroes, state: Letter, each() {} });"),
        ("$probe", "(pass.start(tx, { visits: 1 }), pass.cancel(tx)) && 'changed'"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

/// An action keeps its code, so it can call a method that a release has just removed.
#[simulated]
async fn service_is_released() -> Result {
    let present = &[
        ("$top", "const method = 'first'; service('forge', { first: () => 'present' });"),
        (
            "$member",
            "extra: action(Text, Text, (cx) => cx.call('forge', method).then((text) => ({ text }), (error) => {
                if (error.code === 'METHOD_NOT_FOUND') return { text: 'absent' };
                throw error;
            })),",
        ),
    ];
    let changed = &[("$top", "const method = 'second'; service('forge', { second: () => 'changed' });")];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn route_is_released() -> Result {
    let present = &[("$top", "route('GET', '/a', { public: true }, () => {});"), ("$probe", "'present'")];
    let changed = &[("$top", "route('PUT', '/b', { secret: 'shop' }, () => {});"), ("$probe", "'changed'")];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn routing_key_is_released() -> Result {
    let present = &[("$member", "extra: handler(Text, Text, () => ({ text: 'present' })),")];
    let changed =
        &[("$member", "extra: handler(Text, Text, () => ({ text: 'changed' }), { routeBy: 'text' }),")];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn hook_is_released() -> Result {
    const PROBE: (&str, &str) =
        ("$probe", "tx.kit.profiles.rename(tx.account, `absent ${tx.account}`).name.split(' ')[0]");
    let present = &[
        PROBE,
        ("$top", "hooks({ filter: (tx, author, kind, text) => text.replace('absent', 'present') });"),
    ];
    let changed =
        &[("$top", "hooks({ filter: (tx, author, kind, text) => text.replace('absent', 'changed') });")];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn match_type_is_released() -> Result {
    let present = &[
        ("$top", "const race = match('Race', { id: 3, ...messages }, rules);"),
        ("$probe", "race.current(tx, tx.account) ?? 'present'"),
    ];
    let changed = &[
        (
            "$top",
            "const race = match('Race', { id: 3, ...messages, durationMax: '1h' }, { ...rules, onEvent() {} });",
        ),
        ("$probe", "race.current(tx, tx.account) ?? 'changed'"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn room_is_released() -> Result {
    let present = &[
        ("$top", "match('Race', { id: 3, ...messages, tickRate: 5 }, { ...rules, tick() {} });"),
        ("$probe", "'present'"),
    ];
    let changed = &[
        ("$top", "match('Race', { id: 3, ...messages, tickRate: 6 }, { ...rules, tick() {} });"),
        ("$probe", "'changed'"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

#[simulated]
async fn queue_is_released() -> Result {
    let present = &[
        ("$queue", "crowd: { players: [8, 8] }"),
        ("$probe", "(bids.enqueue(tx, 'crowd'), bids.dequeue(tx, tx.account)) && 'present'"),
    ];
    let changed = &[
        ("$queue", "crowd: { players: [9, 9] }"),
        ("$probe", "(bids.enqueue(tx, 'crowd'), bids.dequeue(tx, tx.account)) && 'changed'"),
    ];
    release(&Kind { present, changed, refused: &[] }).await
}

/// The economy needs a table that the running version lacks, and its starting goods need a row. Once it has records,
/// it cannot be removed.
#[simulated]
async fn part_and_asset_are_released() -> Result {
    let present = &[
        ("$toml", "starting_goods.coins = 1"),
        ("$probe", "tx.kit.wallet.balance('nobody', 'coins') || 'present'"),
        ("design/assets.csv", "id\ncoins"),
    ];
    let changed = &[
        ("$toml", "starting_goods.gems = 1"),
        ("$probe", "tx.kit.wallet.balance('nobody', 'gems') || 'changed'"),
        ("design/assets.csv", "id\ncoins\ngems"),
    ];
    release(&Kind {
        present,
        changed,
        refused: &["changed to absent: no start", "present to absent: no start"],
    })
    .await
}
