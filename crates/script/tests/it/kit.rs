//! The functions of `tx.kit`, in the game of the guide.

use std::fs;
use std::time::Duration;

use linkstead::client::Rpc;
use linkstead::crates::base::hash::hash32;
use linkstead::data::Schema;
use linkstead::testing::{Cluster, Player, Result, eventually, expect_value, simulated};
use linkstead_kit::Kit;
use linkstead_kit::economy::LedgerError;
use linkstead_kit::leaderboards::Board;
use linkstead_kit::messages::{LineSent, SeasonReward};
use linkstead_kit::seasons::Season;
use linkstead_script::Scripts;
use prost::Message;
use tempfile::TempDir;

const GUIDE: &str = include_str!("../../../../docs/reference/scripts-kit.md");
const WEEK: Duration = Duration::from_secs(7 * 86_400);

/// The guide's imports, and a function that runs code and shows its result or its error.
const PRELUDE: &str = r#"
const { Empty, errors, gmFunction, GameError, handler, hooks, module: declare, sharedView } = require("linkstead");
const [Coins, ItemId, Names, Code] = ["Coins", "ItemId", "Names", "Code"].map((name) => ({ name }));
const show = (value) => JSON.stringify(value, (_, it) => (typeof it === "bigint" ? `${it}n` : it))?.replaceAll('"', "");
declare("Test", { id: 1 }, {
  evaluate: gmFunction(Code, Code, { id: "test.eval", risk: "write" }, (tx, { code }) => {
    const { wallet, chat, guilds, leaderboards, parties, seasons, mail, friends, trades, saves, profiles, shop, privacy } = tx.kit;
    try {
      return { code: show(eval(code)) };
    } catch (error) {
      if (!(error instanceof GameError || error instanceof TypeError)) throw error;
      return { code: error.code ?? `${error}` };
    }
  }),
});
"#;

#[derive(Clone, PartialEq, Message)]
struct Names {
    #[prost(string, repeated, tag = "1")]
    names: Vec<String>,
}

fn blocks(language: &str) -> String {
    GUIDE.split("```").filter_map(|block| block.strip_prefix(language)?.strip_prefix('\n')).collect()
}

/// `edit` changes the guide's code. Ann, Bob and Cy have 100 coins each.
async fn start_with(season: Season, edit: fn(String) -> String) -> Result<(Cluster, [Player; 3])> {
    let folder = TempDir::new()?;
    let proto = format!("syntax = 'proto3'; message Code {{ string code = 1; }}\n{}", blocks("proto"));
    fs::write(folder.path().join("game.proto"), proto)?;
    let messages = hex::encode(protox::compile(["game.proto"], [folder.path()])?.encode_to_vec());

    let guide = blocks("ts").replace("import ", "// ").replace("module(", "declare(");
    let code = format!("{}{PRELUDE}{}", crate::DATED, edit(guide));
    let files = [("game.js", code), ("game.js.map", "{}".to_owned()), ("messages.hex", messages)];
    let scripts = Scripts::from_files(files.map(|(name, text)| (name.to_owned(), text)).into())?;

    let design = TempDir::new()?;
    fs::write(design.path().join("assets.csv"), "id,unique,tradable\ncoins,,yes\nsword,yes,yes\n")?;
    fs::write(design.path().join("offers.csv"), "id,goods,price\nblade,sword:1,coins:30\n")?;
    let provider = move || {
        let kit =
            Kit::new().economy_from_tables().trades().friends().guilds().parties().chat().saves().rewards();
        let kit = scripts.add_hooks(kit.seasons(Board::new("weekly"), season.clone()));
        scripts.add_to(linkstead::provider("game").data(design.path(), Schema::new()).with(kit))
    };

    let cluster =
        Cluster::builder(provider).providers(2).set("game.kit.guilds.barred_max", 9).start().await?;
    let players = [cluster.player("ann").await?, cluster.player("bob").await?, cluster.player("cy").await?];
    let fund = "for (const it of ['ann', 'bob', 'cy']) { wallet.grant(it, 'gift', { coins: 100 }); profiles.rename(it, `Sir ${it}`); } 0";
    check(&cluster, &[(fund, "0")]).await?;
    Ok((cluster, players))
}

async fn start() -> Result<(Cluster, [Player; 3])> {
    start_with(weekly(), |code| code).await
}

fn weekly() -> Season {
    Season::starting("0 0 * * MON", "UTC")
}

async fn run(cluster: &Cluster, code: &str) -> Result<String> {
    let result = cluster.call_function("test.eval", serde_json::json!({ "code": code }))?.await;
    Ok(result.unwrap_or_else(|error| panic!("{code}: {error}"))["code"]
        .as_str()
        .unwrap_or_default()
        .to_owned())
}

/// Runs each code in a transaction of its own, and compares its result.
async fn check(cluster: &Cluster, steps: &[(&str, &str)]) -> Result {
    let mut wrong = Vec::new();
    for (code, expected) in steps {
        let result = run(cluster, code).await?;
        if result != *expected {
            wrong.push(format!("{code}\n    gave {result}, not {expected}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

fn rpc<Q, A>(module: i32, name: &'static str) -> Rpc<Q, A> {
    Rpc::new(module, hash32(name), name)
}

#[simulated]
async fn unique_item_is_taken_only_from_its_owner() -> Result {
    let (cluster, [ann, bob, _]) = start().await?;
    let salvage = || rpc::<u64, ()>(5, "Smith.salvage");

    let sword: u64 = ann.request(rpc(5, "Smith.forge"), ()).await?;
    let found = format!(
        "const it = wallet.item({sword}n); [it.holder, it.goods.data, wallet.balance('ann', 'coins')]"
    );
    check(&cluster, &[(&found, "[ann,sharp,90n]")]).await?;

    assert!(bob.request(salvage(), sword).await.is_err_and(|error| error.is(LedgerError::ItemNotOwned)));
    ann.request(salvage(), sword).await?;
    assert!(ann.request(salvage(), sword).await.is_err_and(|error| error.is(LedgerError::ItemNotOwned)));
    check(
        &cluster,
        &[
            (&found, "[{sink:furnace},sharp,94n]"),
            (
                "try { wallet.spend('bob', 'furnace', [{ asset: 'sword', amount: 0, item: 0n }]) } catch (error) { error.name }",
                "TypeError",
            ),
            (
                "wallet.grant('bob', 'gift', { sword: 2 }); wallet.spend('bob', 'furnace', { sword: 1 })",
                "INVALID_GOODS",
            ),
            (
                "wallet.spend('bob', 'furnace', wallet.items('bob').goods); wallet.balance('bob', 'sword')",
                "0n",
            ),
            ("wallet.item(987654321)", ""),
        ],
    )
    .await
}

#[simulated]
async fn escrow_holds_goods_and_an_entry_is_atomic() -> Result {
    let (cluster, _players) = start().await?;
    let stake = |coins| {
        format!(
            "wallet.post('stake', ['ann', 'bob'].map((from) => ({{ from, to: {{ escrow: 'pot' }}, goods: {{ coins: {coins} }} }})), 'duel/1').length"
        )
    };

    check(&cluster, &[
        (&stake(30), "2"),
        ("wallet.spend('bob', 'tax', { coins: 69 })", ""),
        (&stake(2), "INSUFFICIENT_FUNDS"),
        (&stake(0), "0"),
        ("[wallet.balance('ann', 'coins'), wallet.balances({ escrow: 'pot' }).goods[0].amount]", "[70n,60n]"),
        ("wallet.transfer({ escrow: 'pot' }, 'cy', 'prize', { coins: 60 }); wallet.balance('cy', 'coins')", "160n"),
        ("wallet.history({ escrow: 'pot' }).changes.map((it) => [it.amount, it.reference])", "[[-60n,],[30n,duel/1],[30n,duel/1]]"),
        ("wallet.balance({ source: 'gift' }, 'coins')", "INVALID_HOLDER"),
        ("wallet.grant({ guild: 404 }, 'gift', { coins: 1 })", "NO_SUCH_GUILD"),
    ])
    .await
}

#[simulated]
async fn prize_for_a_banned_player_is_no_error() -> Result {
    let (cluster, _) = start().await?;
    let ban = serde_json::json!({ "account": "bob", "reason": "cheating" });
    cluster.call_function("player.ban", ban)?.await?;

    for (player, asset, expected) in [
        ("ann", "coins", "true"),
        ("bob", "coins", "false"),
        ("nobody", "coins", "false"),
        ("ann", "cions", "UNKNOWN_ASSET"),
    ] {
        let code = format!("tx.kit.rewards.payIfPossible('{player}', 'prize', {{ {asset}: 1 }})");
        assert_eq!(run(&cluster, &code).await?, expected);
    }
    Ok(())
}

#[simulated]
async fn wrong_structure_names_its_cause() -> Result {
    let (cluster, _players) = start().await?;
    for (code, cause) in [
        ("wallet.items({ escrow: 'trade/1' })", "belong to the kit"),
        ("wallet.items({ gild: 1 })", "wallet.items: holder: gild is none of guild, escrow, source, sink"),
        ("wallet.items({ guild: undefined })", "expected exactly one of"),
        ("wallet.spend('ann', 'x', [{ asset: 'sword' }])", "goods need an amount, or the ID of an item"),
        ("wallet.post('x', [{ from: 'ann', goods: {} }])", "moves: to: expected a string"),
        ("leaderboards.top('weekly', { limit: 3 })", "limit is none of"),
        ("chat.announce('hall', 'Hi')", "expected an object"),
        ("chat.mute('ann', -1, '')", "cannot be negative"),
        ("friends.list('ann', 'enemies')", "is none of friends"),
        ("tx.kit.loot.odds('ann', 'chest')", "enable it in game.toml"),
    ] {
        let error = run(&cluster, code).await?;
        assert!(error.starts_with("TypeError") && error.contains(cause), "{code}: {error}");
    }
    Ok(())
}

#[simulated]
async fn donation_reaches_the_treasury_and_the_chat() -> Result {
    let (cluster, [ann, bob, _]) = start().await?;
    let donate = || rpc::<u64, u64>(6, "Treasury.donate");
    assert!(ann.request(donate(), 5).await.is_err());

    run(&cluster, "guilds.addMember(guilds.found('ann', 'Owls').id, 'bob')").await?;
    assert_eq!(ann.request(donate(), 5).await?, 5);
    let line = bob.expect_push::<LineSent>().await?.line.unwrap();
    assert_eq!(
        (&*line.account, &*line.text, line.is_deleted),
        ("", "The treasury has grown by 5 coins.", false)
    );

    let drain = "const guild = guilds.guildOf('ann'); guilds.disband('ann'); wallet.transfer({ guild }, 'bob', 'end', { coins: 5 })";
    check(&cluster, &[(drain, ""), ("wallet.balance('bob', 'coins')", "105n")]).await
}

#[simulated]
async fn chat_has_lines_of_players_and_of_the_game() -> Result {
    let (cluster, _players) = start().await?;
    let lines =
        "chat.history('ann', { room: 'hall' }).lines.map((it) => it.isDeleted || `${it.name}: ${it.text}`)";

    check(
        &cluster,
        &[
            ("chat.send('ann', { room: 'hall' }, 'Hi')", "NOT_IN_CONVERSATION"),
            ("chat.send('ann', chat.joinRoom('ann', 'Hall'), 'Hi').number", "1n"),
            ("chat.announce({ room: 'HALL' }, 'A dragon!').number", "2n"),
            (lines, "[Sir ann: Hi,: A dragon!]"),
            ("chat.conversations('ann').conversations[0].unread", "1"),
            ("chat.history('ann', { room: 'hall' }, { after: 1 }).lines.length", "1"),
            ("chat.removeLine('ann', { room: 'hall' }, 2)", ""),
            (lines, "[Sir ann: Hi,true]"),
            ("chat.announce({ direct: 'ann' }, 'Psst')", "NOT_IN_CONVERSATION"),
            ("chat.announce({ guild: 404 }, 'Hello?')", "NOT_IN_CONVERSATION"),
            ("chat.announce({ party: parties.create('cy') }, 'Go').number", "1n"),
            ("chat.mute('ann', '1h', 'spam'); Number(chat.muted('ann').untilMs) - tx.now", "3600000"),
            ("chat.send('ann', { direct: 'bob' }, 'Hi')", "MUTED"),
            ("chat.unmute('ann'); chat.send('ann', { direct: 'bob' }, 'Hi').number", "1n"),
            (
                "chat.leave('ann', { room: 'hall' }); chat.history('ann', { room: 'hall' })",
                "NOT_IN_CONVERSATION",
            ),
        ],
    )
    .await
}

/// No player has written in the room, so no author's timer sweeps it.
#[simulated]
async fn announcement_leaves_the_storage_when_it_expires() -> Result {
    let (cluster, _players) = start().await?;
    run(&cluster, "chat.announce({ room: 'hall' }, 'A dragon!')").await?;
    let stored = "chat.joinRoom('ann', 'hall'); chat.history('ann', { room: 'hall' }).lines.length";
    check(&cluster, &[(stored, "1")]).await?;

    cluster.advance(5 * WEEK).await?;
    eventually("the line is removed", async || Ok(run(&cluster, stored).await? == "0")).await
}

#[simulated]
async fn top_is_read_in_a_transaction_and_in_a_view() -> Result {
    let (cluster, [ann, ..]) = start().await?;
    let top = "leaderboards.top('weekly').entries.map((it) => it.account)";
    check(&cluster, &[
        (top, "[]"),
        ("['ann', 'bob', 'cy'].forEach((it, at) => leaderboards.submit('weekly', it, at + 1))", ""),
        (top, "[cy,bob,ann]"),
        ("const { next } = leaderboards.top('weekly', { count: 2 }); leaderboards.top('weekly', { after: next }).entries[0].rank", "3n"),
        ("leaderboards.around('weekly', 'ann', 1).entries.map((it) => it.rank)", "[2n,3n]"),
        ("leaderboards.among('weekly', ['ann', 'bob']).entries.map((it) => it.account)", "[bob,ann]"),
        ("leaderboards.among('weekly', [], { bracket: 1 })", "UNKNOWN_VALUE"),
        ("leaderboards.top('daily')", "NO_SUCH_BOARD"),
        ("try { leaderboards.top('daily') } catch (error) { error.message.includes('(daily)') }", "true"),
        ("leaderboards.top('weekly', { count: 501 })", "PAGE_TOO_LARGE"),
        ("leaderboards.remove('weekly', 'cy')", ""),
        (top, "[bob,ann]"),
    ])
    .await?;

    let names = |names: &[&str]| Names { names: names.iter().map(|it| format!("Sir {it}")).collect() };
    let mut best = ann.subscribe(rpc::<(), Names>(7, "Arena.best"), ()).await?;
    expect_value(&mut best, |it| *it == names(&["bob", "ann"])).await?;
    run(&cluster, "leaderboards.restore('weekly', 'cy')").await?;
    cluster.advance(Duration::from_secs(5)).await?;
    expect_value(&mut best, |it| *it == names(&["cy", "bob", "ann"])).await?;
    Ok(())
}

#[simulated]
async fn season_end_crowns_its_winner() -> Result {
    let (cluster, _players) = start().await?;
    run(&cluster, "leaderboards.submit('weekly', 'ann', 1); leaderboards.submit('weekly', 'bob', 2)").await?;
    cluster.advance(WEEK).await?;

    let titles = "['ann', 'bob'].map((it) => profiles.get(it).data)";
    eventually("Bob is the champion", async || Ok(run(&cluster, titles).await? == "[,champion]")).await?;
    let last = "const { previous } = seasons.latest('weekly', 'bob'); [leaderboards.points('weekly', 'bob', previous), leaderboards.top('weekly', { season: previous }).total]";
    check(&cluster, &[(last, "[2n,2n]")]).await
}

/// The hook fails until Cy has a sword. The first bracket has more entries than one step of the payout.
#[simulated]
async fn season_end_commits_once_per_bracket() -> Result {
    const HOOK: &str = "seasonEnded(tx, { board, bracket, winners }) {
        if (!tx.kit.wallet.balance('cy', 'sword')) throw new Error('not yet');
        tx.kit.profiles.setData('cy', `${tx.kit.profiles.get('cy').data}${bracket}:${winners[0]}:${winners.length} `);";
    let season = weekly().brackets(40).fee("coins", 1).reward(SeasonReward::new(40, "Thanks"));
    let edit = |code: String| code.replace("seasonEnded(tx, { board, winners }) {", HOOK);
    let (cluster, _players) = start_with(season, edit).await?;
    for number in 0..42 {
        let enter = "profiles.create(it); wallet.grant(it, 'gift', { coins: 1 }); seasons.join('weekly', it)";
        let code = format!("const it = 'p{number}'; {enter}; leaderboards.submit('weekly', it, {number})");
        check(&cluster, &[(&code, &format!("{number}n"))]).await?;
    }

    cluster.advance(WEEK).await?;
    let state = "[profiles.get('cy').data, mail.inbox('p0').unread, mail.inbox('p41').unread]";
    check(&cluster, &[(state, "[,0,0]"), ("wallet.grant('cy', 'gift', { sword: 1 })", "")]).await?;
    eventually("both brackets are paid", async || {
        cluster.advance(Duration::from_secs(60)).await?;
        Ok(run(&cluster, state).await? == "[1:p39:32 2:p41:2 ,1,1]")
    })
    .await
}

#[simulated]
async fn guilds_and_parties_are_managed() -> Result {
    let (cluster, _players) = start().await?;
    let members = "guilds.members(guilds.guildOf('ann')).members.map((it) => `${it.account}:${it.rank}`)";

    check(&cluster, &[
        ("guilds.found('ann', 'Owls'); guilds.edit('ann', { description: 'Wise', access: 1 }).access", "1"),
        ("guilds.search('ow').guilds.map((it) => it.description)", "[Wise]"),
        ("['bob', 'cy'].map((it) => guilds.join(it, guilds.guildOf('ann')))", "[false,false]"),
        ("guilds.approve('ann', 'bob'); guilds.applicants(guilds.guildOf('ann')).members[0].account", "cy"),
        ("guilds.reject('ann', 'cy'); guilds.invite('ann', 'cy'); guilds.own('cy').invitations.length", "1"),
        ("guilds.decline('cy', guilds.guildOf('ann')); guilds.own('cy').invitations.length", "0"),
        ("guilds.setRanks('ann', [...guilds.own('ann').guild.ranks, { name: 'Elder', canKick: true }])", ""),
        ("guilds.assignRank('ann', 'bob', guilds.own('ann').guild.ranks.at(-1).id); guilds.own('bob').rank", "2"),
        ("guilds.kick('bob', 'ann')", "NOT_PERMITTED"),
        ("guilds.bar('ann', 'cy'); guilds.barred(guilds.guildOf('ann')).members.length", "1"),
        ("guilds.unbar('ann', 'cy'); guilds.transfer('ann', 'bob'); guilds.own('ann').guild.leader", "bob"),
        (&format!("{members}.length"), "2"),
        ("const id = parties.create('ann'); ['bob', 'cy'].forEach((it) => parties.invite('ann', it)); parties.join('bob', id); parties.decline('cy', id); parties.accounts(id)", "[ann,bob]"),
        ("parties.transfer('ann', 'bob'); parties.startCheck('bob'); parties.setReady('ann', true); parties.get(parties.partyOf('ann')).state", "2"),
        ("parties.kick('bob', 'ann'); parties.leave('bob'); [parties.own('ann').party, parties.partyOf('bob')]", "[null,null]"),
    ])
    .await
}

#[simulated]
async fn shop_trades_mail_and_saves_are_reached() -> Result {
    let (cluster, _players) = start().await?;
    let trade = "const { id } = trades.begin('ann', 'bob'); const { revision } = trades.put('ann', id, wallet.items('ann').goods);";

    check(&cluster, &[
        ("shop.buy('ann', 'blade', { coins: 1 })", "PRICE_CHANGED"),
        ("shop.buy('ann', 'blade', shop.offers('ann').offers[0].price)[0].asset", "sword"),
        (&format!("{trade} trades.cancel('bob', id); trades.list('ann').trades"), "[]"),
        (&format!("{trade} ['ann', 'bob'].map((it) => trades.confirm(it, id, revision))"), "[false,true]"),
        ("[wallet.balance('bob', 'sword'), wallet.hasAsset('sword'), wallet.hasAsset('axe')]", "[1n,true,false]"),
        ("void mail.sendToEveryone({ subject: 'Sorry', goods: { coins: 3 } }, true)", ""),
        ("const { id } = mail.inbox('cy').letters[0]; mail.markRead('cy', id); mail.claim('cy', id); mail.remove('cy', id); wallet.balance('cy', 'coins')", "103n"),
        ("mail.recallFrom('bob', mail.inbox('bob').letters[0].id); mail.inbox('bob').letters", "[]"),
        ("friends.request('ann', 'bob'); friends.list('bob', 'incoming').friends[0].name", "Sir ann"),
        ("friends.decline('bob', 'ann'); friends.block('bob', 'cy'); friends.unblock('bob', 'cy'); friends.list('bob', 'blocked').total", "0"),
        ("saves.write('ann', 'main', new Uint8Array([1, 2])); [...saves.read('ann', 'main').data]", "[1,2]"),
        ("saves.setReadOnly('ann', 'main', true); saves.setVisibility('ann', 'main', 2); saves.list('ann').map((it) => [it.isReadOnly, it.visibility])", "[[true,2]]"),
        ("[saves.remove('ann', 'main'), saves.read('ann', 'main').slot]", "[true,null]"),
        ("[profiles.search('sir b').profiles[0].account, profiles.ban('bob')]", "[bob,null]"),
        ("privacy.requestErasure('cy'); profiles.own('cy').erasureMs > 0", "true"),
        ("privacy.cancelErasure('cy'); profiles.own('cy').erasureMs", "0n"),
    ])
    .await
}
