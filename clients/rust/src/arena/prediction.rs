//! Hides latency from a player: a clock estimate, client-side prediction and an interpolation buffer. They do no I/O
//! and read no clock, so a game feeds them the states and replies of its [`MatchClient`](super::MatchClient).

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use super::MatchState;

/// The fastest of this many states sets the clock.
const OFFSETS_MAX: usize = 20;
/// The median of this many replies sets the lead of inputs.
const LEADS_MAX: usize = 9;
const LEAD_SECONDS_MAX: f64 = 1.0;
/// The clock corrects an error by running this much faster or slower.
const SLEW: f64 = 0.1;
/// It corrects a larger error at once.
const SLEW_SECONDS_MAX: f64 = 0.25;
/// A real-time state that is this late follows an outage, and restarts the clock.
const OUTAGE_SECONDS: f64 = 1.0;
/// States that arrive within this time may be one burst, of which only the last shows the match's time.
const BURST_SECONDS: f64 = 0.075;
/// A stall shows in at least this many states, which are at least this much slower than the jitter explains.
const STALL_STATES_MIN: usize = 3;
const STALL_SECONDS_MIN: f64 = 0.05;
/// Twice the window of unanswered inputs.
const INPUTS_MAX: usize = 128;
const STATES_MAX: usize = 64;

/// An estimate of a match's clock as its states arrive, which is behind the server by the one-way delay. It jumps in a
/// new epoch, after a stall of the server, and after an error above 250 ms. All estimates are 0 before the first state.
#[derive(Debug, Clone)]
pub struct ServerClock {
    tick_rate: f64,
    epoch: u64,
    /// The first arrival. The other times are seconds since then.
    origin: Option<Instant>,
    /// Those of the recent states.
    arrivals: VecDeque<Arrival>,
    /// When the clock last discarded its earlier arrivals.
    restarted_at: f64,
    /// The offset in use at `observed_at`. It approaches `target`.
    offset: f64,
    observed_at: f64,
    target: f64,
    /// In ticks.
    leads: VecDeque<f64>,
    lead: f64,
}

#[derive(Debug, Clone, Copy)]
struct Arrival {
    at: f64,
    /// The match's time minus the local time.
    offset: f64,
}

impl ServerClock {
    /// Creates the clock of a match with this [tick rate](super::MatchClient::tick_rate).
    pub fn new(tick_rate: u32) -> Self {
        Self {
            tick_rate: tick_rate.into(),
            epoch: 0,
            origin: None,
            arrivals: VecDeque::new(),
            restarted_at: 0.0,
            offset: 0.0,
            observed_at: 0.0,
            target: 0.0,
            leads: VecDeque::new(),
            lead: 0.0,
        }
    }

    /// Records the arrival of a state.
    pub fn observe(&mut self, now: Instant, state: &MatchState) {
        if state.epoch < self.epoch {
            return;
        }
        let local = (now - *self.origin.get_or_insert(now)).as_secs_f64();
        let (server, late_max) = if self.tick_rate > 0.0 {
            (state.tick as f64 / self.tick_rate, OUTAGE_SECONDS)
        } else {
            // An event-driven match sends too few states to wait for a confirmation.
            (state.elapsed.as_secs_f64(), SLEW_SECONDS_MAX)
        };
        let offset = server - local;
        if state.epoch > self.epoch || self.target - offset > late_max {
            self.arrivals.clear();
        }
        self.epoch = state.epoch;

        push_bounded(&mut self.arrivals, Arrival { at: local, offset }, OFFSETS_MAX);
        let outdated = self.count_before_stall(local);
        self.arrivals.drain(..outdated);
        if outdated > 0 || self.arrivals.len() == 1 {
            self.restarted_at = local;
        }

        let current = self.offset_at(local);
        self.target = self.fastest_from(0);
        let jumps =
            local - self.restarted_at < BURST_SECONDS || (self.target - current).abs() > SLEW_SECONDS_MAX;
        self.offset = if jumps { self.target } else { current };
        self.observed_at = local;
    }

    /// Records that an input sent at `sent_at` was applied in `tick`.
    pub fn observe_reply(&mut self, sent_at: Instant, tick: u64) {
        if self.origin.is_none() {
            return;
        }
        let lead = (tick as f64 - self.tick(sent_at)).clamp(0.0, LEAD_SECONDS_MAX * self.tick_rate);
        push_bounded(&mut self.leads, lead, LEADS_MAX);
        let mut sorted = Vec::from(self.leads.clone());
        sorted.sort_by(f64::total_cmp);
        self.lead = sorted[(sorted.len() - 1) / 2];
    }

    /// Returns the time since the start of the match.
    pub fn elapsed(&self, now: Instant) -> Duration {
        let local = self.origin.map_or(0.0, |origin| (now - origin).as_secs_f64());
        Duration::try_from_secs_f64(local + self.offset_at(local)).unwrap_or_default()
    }

    /// Returns the fractional tick whose state is due now; 0 in an event-driven match.
    pub fn tick(&self, now: Instant) -> f64 {
        self.elapsed(now).as_secs_f64() * self.tick_rate
    }

    /// Returns the tick that will apply an input sent now, at most a second after [`tick`](Self::tick).
    pub fn input_tick(&self, now: Instant) -> f64 {
        self.tick(now) + self.lead
    }

    /// Returns the number of arrivals that precede a stall of the server, or 0. A stall leaves all later states
    /// late, whereas the states that a network has held up arrive in a burst that ends on time.
    fn count_before_stall(&self, local: f64) -> usize {
        let before_burst = self.arrivals.iter().rposition(|it| local - it.at >= BURST_SECONDS).unwrap_or(0);
        let count = before_burst.min(self.arrivals.len().saturating_sub(STALL_STATES_MIN));
        if count < STALL_STATES_MIN {
            return 0;
        }

        let mut earlier: Vec<_> = self.arrivals.range(..count).map(|it| it.offset).collect();
        earlier.sort_by(f64::total_cmp);
        let slow = earlier[count / 4];
        let jitter = earlier[count - 1] - slow;
        if slow - self.fastest_from(count) > jitter.max(STALL_SECONDS_MIN) { count } else { 0 }
    }

    fn fastest_from(&self, first: usize) -> f64 {
        self.arrivals.range(first..).map(|it| it.offset).fold(f64::MIN, f64::max)
    }

    fn offset_at(&self, local: f64) -> f64 {
        let step_max = SLEW * (local - self.observed_at).max(0.0);
        self.offset + (self.target - self.offset).clamp(-step_max, step_max)
    }
}

/// The server's state `S` with the inputs `I` that it does not include yet. Use one per match client.
///
/// It keeps the last 128 inputs even if they are processed, because a new owner may have lost them.
pub struct Predictor<S, I, F = fn(&mut S, &I)> {
    state: S,
    apply: F,
    inputs: VecDeque<(u64, I)>,
    processed: u64,
}

impl<S, I, F: FnMut(&mut S, &I)> Predictor<S, I, F> {
    /// Creates a predictor. `apply` runs many times per input, so it must change nothing but the state.
    pub fn new(state: S, apply: F) -> Self {
        Self { state, apply, inputs: VecDeque::new(), processed: 0 }
    }

    /// Applies an input with its [sequence number](super::PendingInput::sequence), unless that is not a newer one.
    pub fn predict(&mut self, sequence: u64, input: I) {
        if sequence <= self.inputs.back().map_or(0, |(last, _)| *last) {
            return;
        }
        if sequence > self.processed {
            (self.apply)(&mut self.state, &input);
        }
        push_bounded(&mut self.inputs, (sequence, input), INPUTS_MAX);
    }

    /// Restarts from the server's state, and replays the inputs after [`MatchState::processed`].
    pub fn reconcile(&mut self, state: S, processed: u64) {
        self.state = state;
        self.processed = processed;
        for (_, input) in self.inputs.iter().filter(|(sequence, _)| *sequence > processed) {
            (self.apply)(&mut self.state, input);
        }
    }

    /// Returns the predicted state.
    pub fn state(&self) -> &S {
        &self.state
    }
}

/// The values of the last 64 states of the newest epoch.
#[derive(Debug, Clone)]
pub struct InterpolationBuffer<T> {
    epoch: u64,
    values: VecDeque<(u64, T)>,
}

/// The two values around a tick.
#[derive(Debug)]
#[non_exhaustive]
pub struct Sample<'a, T> {
    /// The value at or before the tick.
    pub from: &'a T,
    /// The next value, or `from` if there is none.
    pub to: &'a T,
    /// The position between them, from 0 to 1.
    pub fraction: f64,
    /// The requested tick, limited to those in the buffer.
    pub tick: f64,
    /// The nearest whole tick, for [`input_seen`](super::MatchClient::input_seen).
    pub seen_tick: u64,
}

impl<T> Default for InterpolationBuffer<T> {
    fn default() -> Self {
        Self { epoch: 0, values: VecDeque::new() }
    }
}

impl<T> InterpolationBuffer<T> {
    /// Adds the value of a state, unless a newer one is there. A new epoch may repeat ticks, so it empties the buffer.
    pub fn add(&mut self, state: &MatchState, value: T) {
        if self.values.back().is_some_and(|(tick, _)| (state.epoch, state.tick) <= (self.epoch, *tick)) {
            return;
        }
        if std::mem::replace(&mut self.epoch, state.epoch) != state.epoch {
            self.values.clear();
        }
        push_bounded(&mut self.values, (state.tick, value), STATES_MAX);
    }

    /// Returns the values around a fractional tick, or `None` while the buffer is empty. It does not extrapolate.
    pub fn sample(&self, tick: f64) -> Option<Sample<'_, T>> {
        let index = self.values.iter().rposition(|(at, _)| *at as f64 <= tick).unwrap_or(0);
        let (first, from) = self.values.get(index)?;
        let (last, to) = self.values.get(index + 1).or(self.values.back())?;
        let tick = tick.max(*first as f64).min(*last as f64);
        let fraction = (tick - *first as f64) / (last - first).max(1) as f64;
        Some(Sample { from, to, fraction, tick, seen_tick: tick.round() as u64 })
    }
}

fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, count_max: usize) {
    if queue.len() == count_max {
        queue.pop_front();
    }
    queue.push_back(item);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(epoch: u64, tick: u64) -> MatchState {
        MatchState {
            epoch,
            tick,
            predicted: false,
            entities: Default::default(),
            processed: 0,
            elapsed: Duration::ZERO,
        }
    }

    /// States take 50 to 90 ms, and every seventh is lost.
    #[test]
    fn motion_is_smooth_under_jitter_and_loss() {
        let start = Instant::now();
        let mut clock = ServerClock::new(20);
        let mut buffer = InterpolationBuffer::default();
        let mut last = 0.0;
        for ms in (100..5_000).step_by(10) {
            let now = start + Duration::from_millis(ms);
            let tick = ms / 50 - 1;
            if ms % 50 == tick * 3 % 5 * 10 && !tick.is_multiple_of(7) {
                clock.observe(now, &state(1, tick));
                buffer.add(&state(1, tick), tick as f64 * 50.0);
            }
            let Some(sample) = buffer.sample(clock.tick(now) - 3.0) else { continue };
            let shown = sample.from + (sample.to - sample.from) * sample.fraction;
            assert!(ms < 300 || (shown - last - 10.0).abs() < 1.01, "{last} to {shown} at {ms}");
            last = shown;
        }
        assert_eq!(last.round(), 4_990.0 - 50.0 - 150.0);
    }

    #[test]
    fn new_epoch_restarts_the_clock_and_the_buffer() {
        let now = Instant::now();
        let mut clock = ServerClock::new(20);
        let mut buffer = InterpolationBuffer::default();
        for state in [state(1, 102), state(2, 100), state(1, 103)] {
            clock.observe(now, &state);
            buffer.add(&state, state.epoch);
        }
        assert_eq!(clock.tick(now), 100.0);
        for tick in [0.0, 200.0, f64::NAN] {
            assert_eq!(buffer.sample(tick).map(|it| (*it.to, it.seen_tick)), Some((2, 100)));
        }
    }

    #[test]
    fn input_tick_ignores_one_slow_reply() {
        let now = Instant::now();
        let mut clock = ServerClock::new(20);
        clock.observe(now, &state(1, 100));
        for tick in [103, 103, 160] {
            clock.observe_reply(now, tick);
        }
        assert_eq!(clock.input_tick(now), 103.0);
    }

    #[test]
    fn event_driven_clock_runs_between_states() {
        let now = Instant::now();
        let mut clock = ServerClock::new(0);
        clock.observe(now, &MatchState { elapsed: Duration::from_secs(7), ..state(1, 2) });
        assert_eq!(clock.elapsed(now + Duration::from_secs(30)), Duration::from_secs(37));
    }

    /// Returns the clock's tick at the arrival of `last`. The ticks after 30 arrive at the time that `late` returns.
    fn tick_after(last: u64, late: impl Fn(u64) -> u64) -> f64 {
        let start = Instant::now();
        let arrival =
            |tick| start + Duration::from_millis(if tick > 30 { late(tick * 50) } else { tick * 50 });
        let mut clock = ServerClock::new(20);
        (1..=last).for_each(|tick| clock.observe(arrival(tick), &state(1, tick)));
        clock.tick(arrival(last)).round()
    }

    #[test]
    fn clock_follows_a_stall_and_an_outage() {
        assert_eq!(tick_after(33, |due| due + 200), 33.0);
        assert_eq!(tick_after(31, |due| due + 3_000), 31.0);
    }

    #[test]
    fn burst_of_delayed_states_is_no_stall() {
        assert_eq!(tick_after(34, |_| 2_000), 40.0);
        assert_eq!(tick_after(90, |_| 4_500), 90.0);
    }

    #[test]
    fn event_driven_clock_is_corrected_both_ways() {
        let now = Instant::now();
        let mut clock = ServerClock::new(0);
        for elapsed in [60, 75, 10].map(Duration::from_secs) {
            clock.observe(now, &MatchState { elapsed, ..state(1, 2) });
            assert_eq!(clock.elapsed(now), elapsed);
        }
    }

    /// The server rejects `b`. Its successor has lost `c`, which the client resends.
    #[test]
    fn prediction_survives_a_rejection_and_a_takeover() {
        let mut predictor = Predictor::new(String::new(), |text: &mut String, key: &char| text.push(*key));
        for (sequence, key) in [(1, 'a'), (2, 'b'), (3, 'c'), (3, 'x'), (4, 'd')] {
            predictor.predict(sequence, key);
        }
        assert_eq!(predictor.state(), "abcd");
        for (server, processed, shown) in
            [("A", 1, "Abcd"), ("AC", 3, "ACd"), ("A", 2, "Acd"), ("ACD", 4, "ACD")]
        {
            predictor.reconcile(server.to_owned(), processed);
            assert_eq!(predictor.state(), shown);
        }
    }
}
