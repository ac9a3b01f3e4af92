//! Cluster-wide sessions with the Rust client: presence, pushes, channels, Transmit and faults.

mod acknowledgements;
mod raw;
mod tickets;
mod town;

use linkstead::crates::net::hello::Role;
use linkstead::embedding::{Config, Env, Linkds};
use linkstead::requests::Code;
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead::{client, code};
use servers::Poll;
use town::{Note, Town, expect_journal, note, player_on, presence, provider, sessions};

fn is(error: &client::Error, code: &Code) -> bool {
    error.code().is_some_and(|found| found.number == code.number)
}

fn game_code<T>(result: Result<T, client::Error>) -> Option<i32> {
    Some(result.err()?.game_code()?.1)
}

async fn members(cluster: &Cluster, channel: &str) -> testing::Result<Vec<String>> {
    let members = presence(cluster).members(channel, None, 100).await?;
    Ok(members.iter().map(|member| member.account.to_string()).collect())
}

#[simulated]
async fn new_login_replaces_a_half_open_session() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).linkds(2).start().await?;
    let first = cluster.player("ann").await?;
    first.request(Town::ENTER, note("", 5)).await?;
    first.go_offline_silently();
    let second = cluster.player("ann").await?;
    let third = cluster.player("ann").await?;
    let client::Cause::Reported(report) = second.expect_closed().await? else { panic!("no report") };
    assert_eq!(report.code().map(|code| code.name), Some("SESSION_REPLACED"));
    assert_eq!(sessions(&cluster, "ann").await?.len(), 1);
    third.close().await;
    let replaced = "logout Replaced";
    let lines = ["login", "+5", "-5", replaced, "login", replaced, "login", "logout Disconnected"];
    expect_journal(&cluster, "ann", &lines).await?;
    eventually("the channel is empty", async || Ok(members(&cluster, "world").await?.is_empty())).await?;
    cluster.stop().await
}

#[simulated]
async fn transaction_of_a_replaced_session_does_not_commit() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let old = cluster.player("ann").await?;
    let replace = async {
        town::LINGERING.notified().await;
        cluster.player("ann").await
    };
    let (_, new) = tokio::join!(old.request(Town::LINGER, Note::default()), replace);
    town::CONTINUE.notify_one();
    new?.expect_no_push::<Note>().await?;
    cluster.stop().await
}

#[tokio::test]
async fn resuming_client_gets_each_reliable_push_once() -> testing::Result {
    let mut cluster = Cluster::builder(provider).providers(2).linkds(2).start().await?;
    let ann = cluster.player_with(cluster.options("ann").resumable()).await?;
    ann.request(Town::ENTER, note("", 5)).await?;
    let (account, home) = (linkstead::identifiers::Account::new("ann")?, cluster.provider_of(&ann).unwrap());
    let links = cluster.provider(1 - home)?.links();
    for number in 0..40 {
        links.push_reliable(&account, &note("", number)).await?;
        match number {
            5 => cluster.stop_linkd_of(&ann).await?,
            15 => ann.go_offline_silently(),
            20 => cluster.kill_provider(home).await?,
            30 => ann.go_online(),
            _ => {}
        }
    }
    for number in 0..40 {
        assert_eq!(ann.expect_push::<Note>().await?.number, number);
    }
    ann.expect_no_push::<Note>().await?;
    assert_eq!(ann.request(Town::WHO, Note::default()).await?.number, 5);
    cluster.stop().await
}

#[simulated]
async fn role_has_one_session_in_the_cluster() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).start().await?;
    let (ann, bob) = (player_on(&cluster, 0, "ann").await?, player_on(&cluster, 1, "bob").await?);
    ann.request(Town::ENTER, note("", 5)).await?;
    bob.request(Town::CHANGE, note("", 6)).await?;
    for refused in [Town::ENTER, Town::CHANGE] {
        assert_eq!(game_code(bob.request(refused, note("", 13)).await), Some(13));
        assert_eq!(bob.request(Town::WHO, Note::default()).await?.number, 6);
    }
    bob.request(Town::ENTER, note("", 5)).await?;
    ann.expect_closed().await?;
    expect_journal(&cluster, ann.account(), &["login", "+5", "-5", "logout Replaced"]).await?;
    expect_journal(&cluster, bob.account(), &["login", "+6", "-6", "+5"]).await?;
    assert!(is(&bob.request(Town::WHISPER, note("", 6)).await.unwrap_err(), &code::PLAYER_OFFLINE));
    cluster.stop().await
}

#[simulated]
async fn failing_hooks_refuse_a_login_but_no_logout() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    assert_eq!(game_code(cluster.player("banned").await), Some(7));
    assert!(sessions(&cluster, "banned").await?.is_empty());
    expect_journal(&cluster, "banned", &[]).await?;
    for account in ["fails", "panics", "poisons"] {
        let (_replaced, player) = (cluster.player(account).await?, cluster.player(account).await?);
        player.close().await;
        eventually("the session has ended", async || Ok(sessions(&cluster, account).await?.is_empty()))
            .await?;
        expect_journal(&cluster, account, &["login", "login"]).await?;
    }
    cluster.stop().await
}

#[simulated]
async fn pushes_reach_players_on_other_providers() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).linkds(2).start().await?;
    let (ann, bob) = (player_on(&cluster, 0, "ann").await?, player_on(&cluster, 1, "bob").await?);
    bob.request(Town::ENTER, note("", 8)).await?;
    for sent in [note(bob.account(), 1), note("", 8)] {
        ann.request(Town::WHISPER, sent.clone()).await?;
        assert_eq!(bob.expect_push::<Note>().await?, sent);
    }
    assert!(is(&ann.request(Town::WHISPER, note("cy", 1)).await.unwrap_err(), &code::PLAYER_OFFLINE));
    let all = format!("{0} cy {1} {0}", bob.account(), ann.account());
    assert_eq!(game_code(ann.request(Town::INVITE, note(&all, 0)).await), Some(2));
    assert_eq!(ann.request(Town::INVITE, note(&all, 2)).await?.number, 2);
    ann.request(Town::MAIL, note(bob.account(), 3)).await?;
    assert_eq!(ann.expect_push::<Note>().await?.number, 2);
    assert_eq!((bob.expect_push::<Note>().await?.number, bob.expect_push::<Note>().await?.number), (2, 3));
    bob.expect_no_push::<Note>().await?;
    cluster.stop().await
}

#[simulated]
async fn publish_follows_joins_and_leaves() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).linkds(2).start().await?;
    let (ann, bob) = (player_on(&cluster, 0, "ann").await?, player_on(&cluster, 1, "bob").await?);
    ann.request(Town::JOIN, note("guild", 1)).await?;
    assert_eq!(ann.expect_push::<Note>().await?.number, 1);
    bob.request(Town::JOIN, note("guild", 2)).await?;
    assert_eq!((ann.expect_push::<Note>().await?.number, bob.expect_push::<Note>().await?.number), (2, 2));
    eventually("both are members", async || Ok(members(&cluster, "guild").await?.len() == 2)).await?;
    ann.request(Town::LEAVE, note("guild", 3)).await?;
    assert_eq!(bob.expect_push::<Note>().await?.number, 3);
    ann.expect_no_push::<Note>().await?;
    assert_eq!(members(&cluster, "guild").await?, [bob.account()]);
    for number in 1..64 {
        ann.request(Town::JOIN, note(&format!("room/{number}"), 0)).await?;
    }
    for (player, name) in [(&ann, "one more".to_owned()), (&bob, String::new()), (&bob, "x".repeat(129))] {
        assert!(is(&player.request(Town::JOIN, note(&name, 0)).await.unwrap_err(), &code::LIMIT));
    }
    cluster.stop().await
}

/// Holds: Z-43.
#[simulated]
async fn transmit_runs_at_the_target_and_pushes_back() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).start().await?;
    let (ann, bob) = (player_on(&cluster, 0, "ann").await?, player_on(&cluster, 1, "bob").await?);
    for (target, server) in [(ann.account(), 1), (bob.account(), 2)] {
        assert_eq!(game_code(ann.request(Town::INSPECT, note(target, 0)).await), Some(3));
        ann.request(Town::INSPECT, note(target, 1)).await?;
        assert_eq!(
            ann.expect_push::<Note>().await?,
            note(&format!("{} sees {target}", ann.account()), server)
        );
    }
    assert!(is(&ann.request(Town::INSPECT, note("cy", 1)).await.unwrap_err(), &code::PLAYER_OFFLINE));
    bob.expect_no_push::<Note>().await?;
    cluster.stop().await
}

/// One player leaves together with its provider. The other stays, and keeps its session, role and channels.
#[simulated]
async fn dead_provider_leaves_no_ghost() -> testing::Result {
    let mut cluster = Cluster::builder(provider).providers(2).start().await?;
    let (ann, bob) = (player_on(&cluster, 0, "ann").await?, player_on(&cluster, 0, "bob").await?);
    bob.request(Town::ENTER, note("", 4)).await?;
    // A durable commit, which also writes the role.
    let _cy = player_on(&cluster, 0, "cy").await?;
    cluster.pause_database();
    ann.close().await;
    cluster.kill_provider(0).await?;
    cluster.resume_database();

    let has_left = async || sessions(&cluster, ann.account()).await.is_ok_and(|sessions| sessions.is_empty());
    Poll::every_ms(100).until("the provider's leases have expired", has_left).await;
    expect_journal(&cluster, ann.account(), &["login", "logout Disconnected"]).await?;
    eventually("bob has another home", async || Ok(cluster.provider_of(&bob) == Some(1))).await?;
    assert_eq!(bob.request(Town::WHO, Note::default()).await?.number, 4);
    cluster.provider(1)?.links().publish("world", &note("", 1))?;
    bob.expect_push::<Note>().await?;
    expect_journal(&cluster, bob.account(), &["login", "+4"]).await?;
    cluster.stop().await
}

#[simulated]
async fn restart_logs_out_only_those_who_left() -> testing::Result {
    let mut cluster = Cluster::start(provider).await?;
    let (ann, bob) = (cluster.player("ann").await?, cluster.player("bob").await?);
    cluster.kill_provider(0).await?;
    ann.close().await;
    cluster.restart_provider(0).await?;
    expect_journal(&cluster, "ann", &["login", "logout Disconnected"]).await?;
    bob.request(Town::WHO, Note::default()).await?;
    expect_journal(&cluster, "bob", &["login"]).await?;
    cluster.stop().await
}

#[simulated]
async fn dead_linkd_leaves_no_ghost() -> testing::Result {
    let cluster = Cluster::builder(provider).linkds(2).start().await?;
    let ann = cluster.player("ann").await?;
    cluster.stop_linkd_of(&ann).await?;
    expect_journal(&cluster, "ann", &["login", "logout Disconnected"]).await?;
    cluster.stop().await
}

/// By the cache's estimate. A player has a session record and the entry of its ban, and the login hook touches a
/// journal record.
#[simulated]
async fn presence_takes_under_a_kibibyte_per_player() -> testing::Result {
    const PLAYERS: usize = 50;
    let cluster = Cluster::start(provider).await?;
    let mut players = vec![cluster.player("quiet").await?];
    let before = cluster.db()?.status();
    for number in 0..PLAYERS {
        players.push(cluster.player(&format!("quiet-player-{number}")).await?);
    }
    let after = cluster.db()?.status();
    assert_eq!((after.records - before.records) / PLAYERS, 3);
    let each = (after.bytes - before.bytes) / (after.records - before.records);
    assert!((300..=750).contains(&each), "{each} bytes per record");
    cluster.stop().await
}

#[simulated]
async fn bad_settings_and_actions_fail_the_start() {
    let builder = Cluster::builder(provider).set("provider.sessions.protection", "10m");
    let error = builder.start().await.err().unwrap().to_string();
    assert!(error.contains("provider.sessions.protection"), "{error}");
    for (name, cause) in [("inspect", "the name is taken"), ("a:b", "letters, digits")] {
        let game = move || {
            let register =
                move |setup: &linkstead::Setup| setup.action(name, |_, _, (): ()| async { Ok(note("", 0)) });
            provider().sessions(move |setup| register(setup).map(drop))
        };
        let error = Cluster::start(game).await.err().unwrap().to_string();
        assert!(error.contains(cause), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn second_provider_needs_shared_records() -> testing::Result {
    let services = dev::Services::start(dev::Plan::new(dev::Ports::new(0), dev::Progress::Quiet)).await?;
    let start = async |instance: u16| {
        let ops = services.plan().ports.provider_ops(instance);
        let member = services.join(&format!("town-{instance}"), Role::Provider, ops).unwrap();
        let linkds = Linkds::Directory(member.directory.clone());
        let env = Env::new(&services.plan().cluster, member.node.clone(), linkds);
        let env = Env { security: member.security.clone(), ..env };
        let config = Config { server_id: u32::from(instance) + 1, ..crate::config() };
        provider().start(config, env, Default::default()).await.map(|running| (member, running))
    };
    let (_member, first) = start(0).await?;
    first.ready().await;
    let error = start(1).await.err().unwrap().to_string();
    assert!(error.contains("town-0 also has cluster-wide sessions"), "{error}");
    first.stop().await?;
    services.stop().await;
    Ok(())
}

#[simulated]
async fn client_receives_the_publish_of_its_login_hook() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    for number in 0..10 {
        let herald = cluster.player("herald").await?;
        herald.request(Town::WHISPER, note("herald", 2)).await?;
        let mut received =
            [herald.expect_push::<Note>().await?.number, herald.expect_push::<Note>().await?.number];
        received.sort_unstable();
        assert_eq!(received, [1, 2], "login {number}");
    }
    cluster.stop().await
}

/// Holds: G-23.
#[simulated]
async fn client_replaced_while_offline_displaces_no_login() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let phone = cluster.player_with(cluster.options("ann").resumable()).await?;
    phone.go_offline();
    expect_journal(&cluster, "ann", &["login", "disconnect"]).await?;
    let desktop = cluster.player("ann").await?;
    phone.go_online();
    assert_eq!(phone.expect_closed().await?.code(), Some(&code::SESSION_REPLACED));
    desktop.request(Town::WHO, Note::default()).await?;
    expect_journal(&cluster, "ann", &["login", "disconnect", "logout Replaced", "login"]).await?;
    cluster.stop().await
}

/// Each cached record is an entry in the global cache. `docs/design/growth.md` gives these counts.
#[simulated]
async fn login_acquires_two_records() -> testing::Result {
    let cluster = Cluster::start(|| provider().sessions(|_| Ok(()))).await?;
    let before = cluster.db()?.status();
    let mut players = Vec::new();
    for n in 0..50 {
        let player = cluster.player_with(cluster.options(&format!("player-{n}")).resumable()).await?;
        players.push(player);
    }
    let after = cluster.db()?.status();
    assert_eq!((after.records - before.records) / players.len(), 2);
    assert_eq!((after.asked - before.asked) / players.len() as u64, 2);
    Ok(())
}
