//! Continues a relayed match of commit 6bdb16a.
//!
//! Never regenerate `relay-6bdb16a.tar.gz`. It is a game's folder after `kill -9` of that commit's `dev`. Ann had opened
//! the lobby, and Bob led because he had connected first. He had also sent `lead` and `remove`, which that commit ignored.

use std::process::Command;

use linkstead::arena::Match;
use linkstead::client::arena::{MatchClient, Packet, PacketEvent};
use linkstead::client::{Client, Options};
use linkstead::testing::{Result, eventually};
use linkstead_kit::messages::{RelayEnd, RelayEntity, RelayInput, RelayRoster};
use linkstead_kit::relay::Relay;
use servers::process::Process;
use tempfile::TempDir;

/// The clock is set, because a match ends after a day.
fn start(folder: &TempDir, time: &str) -> (Process, String) {
    let mut command = Command::new(servers::ours::program("linkstead").unwrap());
    servers::fake_wall_clock(command.env("TZ", "UTC"), time);
    command.args("dev --base-port 0 --controls 0 --data-dir data --set linkd.auth=open".split(' '));
    command.current_dir(folder).env_remove("CARGO_MANIFEST_DIR");

    let mut server = Process::spawn_with_log(command);
    let addr = crate::processes::gateway(&mut server);
    (server, addr)
}

async fn join(addr: &str, account: &str) -> Result<(Client, MatchClient)> {
    let client = Client::connect(Options::new(addr, account).without_reconnect()).await?;
    let game = MatchClient::join_current(&client, Relay::MODULE).await?;
    game.input::<()>(&RelayInput::default()).await?;
    Ok((client, game))
}

fn entities(game: &MatchClient) -> Result<Vec<RelayEntity>> {
    let entities = game.state().unwrap().decode()?;
    Ok(entities.into_iter().map(|(_, entity)| entity).collect())
}

fn roster(game: &MatchClient) -> Result<RelayRoster> {
    Ok(entities(game)?.into_iter().find_map(|entity| entity.roster).unwrap())
}

/// Returns the shared values and the messages.
fn texts(game: &MatchClient) -> Result<Vec<String>> {
    let data = |entity: RelayEntity| entity.value.map(|it| it.data).or(entity.message.map(|it| it.data));
    Ok(entities(game)?.into_iter().filter_map(data).map(|it| String::from_utf8_lossy(&it).into()).collect())
}

#[tokio::test(flavor = "multi_thread")]
async fn relayed_match_of_6bdb16a_goes_on_with_faketime() -> Result {
    let folder = TempDir::new()?;
    let fixture = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/relay-6bdb16a.tar.gz");
    assert!(Command::new("tar").args(["xzf", fixture]).current_dir(&folder).status()?.success());

    // The upgrade step of 0.2.0.
    let file = folder.path().join("game.toml");
    let text = std::fs::read_to_string(&file)?;
    std::fs::write(
        file,
        Vec::from_iter(text.lines().filter(|line| !line.starts_with("defaults"))).join("\n"),
    )?;

    let (server, addr) = start(&folder, "@2027-01-05 12:01:00");
    let (_bob, second) = join(&addr, "bob").await?;
    let (_ann, first) = join(&addr, "ann").await?;
    let accounts: Vec<_> = roster(&first)?.players.into_iter().map(|it| it.account).collect();
    assert_eq!(accounts, ["ann", "bob", "cat"]);
    assert_eq!(roster(&first)?.leader, second.seat());
    assert_eq!(texts(&first)?, ["3:1", "hello", "still here"]);

    first.send_packet(Packet::new(1, "move").to_leader())?;
    assert!(matches!(second.next_packet().await, Some(PacketEvent::Gap { .. })), "the takeover is a gap");
    let Some(PacketEvent::Packet(packet)) = second.next_packet().await else { panic!("no packet") };
    assert_eq!(packet.data, "move");
    let removal = RelayInput::default().with_remove(2_u32).with_lead(0_u32);
    assert_eq!(second.input::<()>(&removal).await?.outcome, Ok(()));
    drop(server);

    // This replay has ticks of both builds.
    let (_server, addr) = start(&folder, "@2027-01-05 12:03:00");
    let (_ann, first) = join(&addr, "ann").await?;
    eventually("Cat has left", async || Ok(roster(&first)?.players[2].account.is_empty())).await?;
    assert_eq!(texts(&first)?, ["3:1", "hello", "still here"]);
    assert_eq!(
        first.input::<()>(&RelayInput::default().with_end(RelayEnd::default())).await?.outcome,
        Ok(())
    );
    Ok(())
}
