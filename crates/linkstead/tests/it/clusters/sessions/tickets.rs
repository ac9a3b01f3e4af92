//! Resume tickets, the protection period and reliable pushes, on the wire.

use std::time::Duration;

use linkstead::testing::{self, Cluster, simulated};
use prost::Message;
use wire::session::message::{LoginOptions, Logout, Reliable, Resync, Sync};
use wire::session::{LOGOUT, SYNC};

use super::raw::{Raw, resumable, secret, ticket};
use super::town::{Inn, Note, Town, expect_journal, note, provider, sessions};

const SECOND: Duration = Duration::from_secs(1);
const REFUSED: Option<&str> = Some("RESUME_REFUSED");

async fn mail(raw: &mut Raw) -> (u64, u64) {
    let push: Reliable = raw.push().await;
    (push.number, Note::decode(push.body).unwrap().number)
}

/// Holds: G-20, G-21.
#[simulated]
async fn ticket_restores_the_session_once() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).linkds(2).start().await?;
    let (mut old, login) = Raw::connect(&cluster, 0, "ann", &resumable("")).await.unwrap();
    old.request(Town::ENTER, note("", 5)).await.unwrap();
    old.request(Town::SIT, Note::default()).await.unwrap();
    let (bob, id) = (cluster.player("bob").await?, login.session);
    let valid = ticket(id, &login.secret, 1, 0);
    let before = sessions(&cluster, "ann").await?;
    let forged = [
        ("ann", ticket(id, &secret(9), 1, 0)),
        ("ann", ticket(id + 1, &login.secret, 1, 0)),
        ("bob", valid.clone()),
    ];
    for (account, options) in &forged {
        assert_eq!(Raw::connect(&cluster, 1, account, options).await.err(), REFUSED);
    }
    assert_eq!(sessions(&cluster, "ann").await?, before);

    let (mut new, resumed) = Raw::connect(&cluster, 1, "ann", &valid).await.unwrap();
    assert!(resumed.resumed && resumed.session == id);
    old.expect_closed().await;
    assert_eq!(Raw::connect(&cluster, 0, "ann", &valid).await.err(), REFUSED);
    assert_eq!(new.request(Town::WHO, Note::default()).await, Ok(note("ann", 5)));
    assert_eq!(new.request(Inn::DRINK, Note::default()).await, Ok(()));
    bob.request(Town::JOIN, note("world", 7)).await?;
    assert_eq!(new.push::<Note>().await.number, 7);

    new.request(LOGOUT, Logout {}).await.unwrap();
    assert_eq!(Raw::connect(&cluster, 0, "ann", &ticket(id, &secret(1), 2, 0)).await.err(), REFUSED);
    expect_journal(&cluster, "ann", &["login", "+5", "disconnect", "reconnect", "-5", "logout Requested"])
        .await?;
    cluster.stop().await
}

/// Two absences of 40 s and 25 s exceed the 60 s that they share.
/// Holds: G-22.
#[simulated]
async fn disconnects_do_not_extend_the_protection() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let (_, login) = Raw::connect(&cluster, 0, "ann", &resumable("")).await.unwrap();
    expect_journal(&cluster, "ann", &["login", "disconnect"]).await?;
    cluster.advance(SECOND * 40).await?;
    Raw::connect(&cluster, 0, "ann", &ticket(login.session, &login.secret, 1, 0)).await.unwrap();
    expect_journal(&cluster, "ann", &["login", "disconnect", "reconnect", "disconnect"]).await?;
    assert_eq!(sessions(&cluster, "ann").await?[0].channels, ["world"]);
    cluster.advance(SECOND * 25).await?;
    assert_eq!(
        Raw::connect(&cluster, 0, "ann", &ticket(login.session, &secret(1), 2, 0)).await.err(),
        REFUSED
    );
    expect_journal(&cluster, "ann", &["login", "disconnect", "reconnect", "disconnect", "logout Expired"])
        .await?;
    cluster.stop().await
}

#[simulated]
async fn secret_expires_unless_it_is_replaced() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let (mut ann, login) = Raw::connect(&cluster, 0, "ann", &resumable("")).await.unwrap();
    cluster.advance(SECOND * 601).await?;
    let expired = ticket(login.session, &login.secret, 1, 0);
    assert_eq!(Raw::connect(&cluster, 0, "ann", &expired).await.err(), REFUSED);
    assert_eq!(
        ann.request(SYNC, Sync { next_secret: "short".into(), ..Sync::default() }).await,
        Err("DECODE_ERROR")
    );
    ann.request(SYNC, Sync { next_secret: secret(2), ..Sync::default() }).await.unwrap();
    assert_eq!(Raw::connect(&cluster, 0, "ann", &expired).await.err(), REFUSED);
    assert_eq!(
        Raw::connect(&cluster, 0, "ann", &ticket(login.session, &secret(2), 2, 0)).await.err(),
        REFUSED
    );
    Raw::connect(&cluster, 0, "ann", &ticket(login.session, &secret(2), 3, 0)).await.unwrap();
    cluster.stop().await
}

/// Holds: G-23.
#[simulated]
async fn login_replaces_its_device_or_a_protected_one() -> testing::Result {
    let cluster = Cluster::builder(provider).set("provider.sessions.devices_max", 2).start().await?;
    let (mut desktop, _) = Raw::connect(&cluster, 0, "ann", &resumable("desktop")).await.unwrap();
    let (_, phone) = Raw::connect(&cluster, 0, "ann", &resumable("phone")).await.unwrap();
    expect_journal(&cluster, "ann", &["login", "login", "disconnect"]).await?;
    let (mut tablet, _) = Raw::connect(&cluster, 0, "ann", &resumable("tablet")).await.unwrap();
    assert_eq!(
        Raw::connect(&cluster, 0, "ann", &ticket(phone.session, &phone.secret, 1, 0)).await.err(),
        REFUSED
    );
    assert_eq!(desktop.request(Town::INVITE, note("ann", 1)).await.unwrap().number, 2);
    let _again = Raw::connect(&cluster, 0, "ann", &resumable("tablet")).await.unwrap();
    tablet.expect_closed().await;
    let devices: Vec<_> =
        sessions(&cluster, "ann").await?.into_iter().map(|session| session.device).collect();
    assert_eq!(devices, ["desktop", "tablet"]);
    cluster.stop().await
}

#[simulated]
async fn kicked_player_cannot_resume() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    for (account, request) in [("ann", Town::QUIT), ("bob", Town::BAN)] {
        let (mut raw, login) = Raw::connect(&cluster, 0, account, &resumable("")).await.unwrap();
        let _ = raw.request(request, note(account, 0)).await;
        raw.expect_closed().await;
        expect_journal(&cluster, account, &["login", "logout Kicked"]).await?;
        assert_eq!(
            Raw::connect(&cluster, 0, account, &ticket(login.session, &login.secret, 1, 0)).await.err(),
            REFUSED
        );
    }
    cluster.stop().await
}

#[simulated]
async fn reliable_pushes_survive_client_and_provider() -> testing::Result {
    let mut cluster = Cluster::builder(provider).set("provider.sessions.reliable_max", 3).start().await?;
    let bob = cluster.player("bob").await?;
    let (mut ann, login) = Raw::connect(&cluster, 0, "ann", &resumable("")).await.unwrap();
    bob.request(Town::MAIL, note("ann", 10)).await?;
    assert_eq!(mail(&mut ann).await, (1, 10));
    drop(ann);
    for number in [20, 30] {
        bob.request(Town::MAIL, note("ann", number)).await?;
    }
    cluster.kill_provider(0).await?;
    cluster.restart_provider(0).await?;
    let (mut ann, _) =
        Raw::connect(&cluster, 0, "ann", &ticket(login.session, &login.secret, 1, 1)).await.unwrap();
    assert_eq!([mail(&mut ann).await, mail(&mut ann).await], [(2, 20), (3, 30)]);
    ann.request(SYNC, Sync { received: 2, replay: true, ..Sync::default() }).await.unwrap();
    assert_eq!(mail(&mut ann).await, (3, 30));

    drop(ann);
    for number in [40, 50, 60] {
        bob.request(Town::MAIL, note("ann", number)).await?;
    }
    let (mut ann, _) =
        Raw::connect(&cluster, 0, "ann", &ticket(login.session, &secret(1), 2, 3)).await.unwrap();
    assert_eq!(ann.push::<Resync>().await.dropped, 5);
    assert_eq!(mail(&mut ann).await, (6, 60));
    cluster.stop().await
}

/// The second login repeats one whose reply was lost.
#[simulated]
async fn automatic_login_replaces_only_its_own_sessions() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let (_old, login) = Raw::connect(&cluster, 0, "ann", &resumable("")).await.unwrap();
    assert_eq!(login.account, "ann");
    let automatic = LoginOptions { follows: login.session, ..resumable("") };
    let _first = Raw::connect(&cluster, 0, "ann", &automatic).await.unwrap();
    let _second = Raw::connect(&cluster, 0, "ann", &automatic).await.unwrap();
    let _chosen = Raw::connect(&cluster, 0, "ann", &resumable("")).await.unwrap();
    assert_eq!(Raw::connect(&cluster, 0, "ann", &automatic).await.err(), Some("SESSION_REPLACED"));
    cluster.stop().await
}
