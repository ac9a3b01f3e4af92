//! The commands and events of a joined match.

use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result, bail};
use client::arena::prediction::{InterpolationBuffer, Predictor, ServerClock};
use client::arena::{MatchClient, MatchError, MatchState, Packet, PendingInput};
use conformance::game::Refusal;
use conformance::hex;
use conformance::messages::{Amount, Piece};
use futures_util::FutureExt;
use parking_lot::Mutex;

pub(crate) struct Seat {
    pub game: MatchClient,
    estimates: Arc<Mutex<Estimates>>,
}

/// The buffer and the predictor hold the match's sum.
struct Estimates {
    clock: ServerClock,
    buffer: InterpolationBuffer<u64>,
    predictor: Predictor<u64, u64>,
}

impl Seat {
    pub fn new(game: MatchClient) -> Self {
        let estimates = Arc::new(Mutex::new(Estimates {
            clock: ServerClock::new(game.tick_rate()),
            buffer: InterpolationBuffer::default(),
            predictor: Predictor::new(0, |sum, amount| *sum += amount),
        }));
        tokio::spawn(print_events(game.clone(), estimates.clone()));
        Self { game, estimates }
    }

    pub fn run(&self, words: &[&str]) -> Result<()> {
        let mut estimates = self.estimates.lock();
        match *words {
            ["input", id, body] => print_outcome(id, self.game.input(&hex::decode_message::<Amount>(body)?)),
            ["predict", id, amount, seen_tick] => {
                let value = amount.parse()?;
                let pending = self.game.input_seen(&Amount { value }, seen_tick.parse()?);
                estimates.predictor.predict(pending.sequence().context("the input was not sent")?, value);
                print_outcome(id, pending);
            }
            ["predicted", id] => println!("reply {id} {}", estimates.predictor.state()),
            ["elapsed", id] => println!("reply {id} {}", estimates.clock.elapsed(Instant::now()).as_millis()),
            ["sample", id, tick] => {
                let sample = estimates.buffer.sample(tick.parse()?).context("no state has arrived")?;
                println!("reply {id} {} {} {:.0}", sample.from, sample.to, 100.0 * sample.fraction);
            }
            _ => bail!("unknown command {words:?}"),
        }
        Ok(())
    }
}

fn print_outcome(id: &str, pending: PendingInput<Amount>) {
    let id = id.to_owned();
    tokio::spawn(async move {
        match pending.await.map(|it| it.outcome) {
            Ok(Ok(reply)) => println!("reply {id} {}", hex::encode_message(&reply)),
            Ok(Err(code)) if code == Refusal::NotAllowed as i32 => {
                println!("reply {id} rejected NOT_ALLOWED")
            }
            _ => println!("error {id} other - 0"),
        }
    });
}

/// Runs the command `packet` in one task, which stands for a frame.
pub(crate) async fn send_packets(game: MatchClient, args: &[&str]) -> Result<Result<(), MatchError>> {
    let [to, reliable, channel, data, ref count @ ..] = *args else { bail!("packet has 5 or 6 arguments") };
    let count: u32 = count.first().unwrap_or(&"1").parse()?;
    let packet = Packet::new(channel.parse()?, hex::decode(data)?);
    let packet = if reliable == "1" { packet } else { packet.unreliable() };
    let packet = match to {
        "all" => packet,
        "leader" => packet.to_leader(),
        seats => packet.to(seats.split(',').map(str::parse).collect::<Result<Vec<u32>, _>>()?),
    };
    Ok(tokio::spawn(async move { (0..count).try_for_each(|_| game.send_packet(packet.clone())) }).await?)
}

async fn print_events(game: MatchClient, estimates: Arc<Mutex<Estimates>>) -> Result<()> {
    loop {
        tokio::select! {
            biased;
            Some(state) = game.next_state() => print_state(&state, &estimates)?,
            Some(event) = game.next_packet() => {
                // The state that released the packet may have arrived between the two checks.
                if let Some(Some(state)) = game.next_state().now_or_never() {
                    print_state(&state, &estimates)?;
                }
                println!("{}", conformance::packet_line(&event));
            }
            else => break,
        }
    }
    println!("ended {}", hex::encode(game.ended().await?.summary));
    Ok(())
}

fn print_state(state: &MatchState, estimates: &Mutex<Estimates>) -> Result<()> {
    let pieces: Vec<(u32, Piece)> = state.decode()?;
    let sum = pieces[0].1.value;
    let mut estimates = estimates.lock();
    estimates.clock.observe(Instant::now(), state);
    estimates.buffer.add(state, sum);
    estimates.predictor.reconcile(sum, state.processed);

    let word = |(id, piece): &(u32, Piece)| format!("{id}:{}", hex::encode_message(piece));
    println!("state {}", pieces.iter().map(word).collect::<Vec<_>>().join(" "));
    Ok(())
}
