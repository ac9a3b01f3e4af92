//! The work of one node as the mesh grows.

use super::*;

/// Returns the ticks and heartbeats of one interval, with peers that connected at evenly spread times.
fn one_interval(peer_count: u64) -> (u64, u64) {
    let addresses: Vec<_> = (1..=peer_count).map(|n| format!("h:{n}")).collect();
    let mut script = Script::by_addresses(&addresses.iter().map(String::as_str).collect::<Vec<_>>());
    for n in 1..=peer_count {
        script.dialled(n, n, &format!("game-{n}"), 1);
        script.echo(n, 1, 1);
        script.now += Span::millis(1_000 / peer_count);
    }
    let measured = script.now + Span::secs(2)..script.now + Span::secs(3);
    let mut ticks = 0;
    let mut beats = 0;
    while let Some(due) = script.peers.due().filter(|due| *due < measured.end) {
        script.now = due;
        ticks += u64::from(measured.contains(&due));
        for action in script.step(Event::Tick) {
            let Action::Beat { generation, beat } = action else { panic!("unexpected {action:?}") };
            beats += u64::from(measured.contains(&due));
            script.echo(generation.0, beat.seq, 1);
        }
    }
    (ticks, beats)
}

#[test]
fn large_mesh_sends_heartbeats_in_rounds() {
    for peer_count in [20, 200] {
        let (ticks, beats) = one_interval(peer_count);
        assert!(ticks <= ROUNDS_MAX, "{ticks} ticks for {peer_count} peers");
        assert!(
            (peer_count..=peer_count * 11 / 10).contains(&beats),
            "{beats} heartbeats to {peer_count} peers"
        );
    }
}
