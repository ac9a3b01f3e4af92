//! Failover: a new leader restores the saved state.

use super::kv_model::SavedState;
use super::*;

/// A succession of leaders, each restored from its predecessor's saves.
struct Leaders {
    settings: Settings,
    core: Arbiter,
    kept: SavedState,
    now: Mono,
    conns: u64,
}

impl Leaders {
    fn new(saves: Saves) -> Self {
        let settings = Settings { saves, ..settings() };
        let core = Arbiter::new(settings, Mono::ZERO);
        Self { settings, core, kept: SavedState::default(), now: Mono::ZERO, conns: 0 }
    }

    fn next(&mut self) {
        self.settings = Settings { epoch: self.settings.epoch.next(), ..self.settings };
        self.core = Arbiter::new(self.settings, self.now);
        self.core.restore(self.now, self.kept.all());
        self.core.check();
    }

    /// Steps and returns the actions other than saves.
    fn step(&mut self, event: Event) -> Vec<Action> {
        let mut actions = Vec::new();
        self.core.step(self.now, event, &mut actions);
        self.core.check();
        let save = |action| match action {
            Action::Save(save) => {
                self.kept.keep(save);
                None
            }
            other => Some(other),
        };
        actions.into_iter().filter_map(save).collect()
    }

    fn login(&mut self, who: &str) -> (SessionId, Fence, bool) {
        self.conns += 1;
        let (conn, node) = (Generation(self.conns), NodeId::new(who).unwrap());
        let actions = self.step(Event::Login { conn, node, epoch: Epoch(1), storages: Vec::new() });
        let welcome = |action: &Action| match action {
            Action::Welcome { session, fence, fresh, .. } => Some((*session, *fence, *fresh)),
            _ => None,
        };
        actions.iter().find_map(welcome).unwrap_or_else(|| panic!("{actions:?}"))
    }

    fn ask(&mut self, session: SessionId, number: u64, want: Mode, have: Option<Seq>) -> Vec<Action> {
        self.step(Event::Acquire {
            session,
            ask: AcquireRequest { request: RequestId(1), key: key(number), want, have },
        })
    }

    /// Acquires an uncontended record in Modify.
    fn modify(&mut self, session: SessionId, number: u64) -> Grant {
        match &self.ask(session, number, Mode::Modify, None)[..] {
            [Action::Grant { grant, .. }] => grant.clone(),
            other => panic!("{other:?}"),
        }
    }

    fn wait(&mut self, ms: u64) -> Vec<Action> {
        let mut actions = Vec::new();
        for _ in 0..ms / 50 {
            self.now += Span::millis(50);
            actions.extend(self.step(Event::Tick));
        }
        actions
    }

    fn who(&self, number: u64) -> usize {
        self.core.lookup(key(number)).len()
    }
}

/// Holds: Z-62.
#[test]
fn failover_keeps_grants_and_reuses_no_seq() {
    let mut leads = Leaders::new(Saves::Grants);
    let (a, fence, _) = leads.login("a");
    let held = leads.modify(a, 1);
    leads.modify(a, 2);
    leads.step(Event::Release { session: a, key: key(2), seq: Seq(held.seq.0 + 1), flushed: 0 });
    leads.next();
    assert!(!leads.core.status().warming);
    assert_eq!((leads.who(1), leads.who(2)), (1, 0));
    assert_eq!(leads.login("a"), (a, fence, false), "the session and its fencing token are unchanged");
    assert!(leads.modify(a, 3).seq > Seq(held.seq.0 + 1));
    // A conflicting acquire still waits for the holder.
    let (b, ..) = leads.login("b");
    let actions = leads.ask(b, 1, Mode::Share, None);
    assert!(
        matches!(actions[..], [Action::Reduce { session, seq, .. }] if (session, seq) == (a, held.seq)),
        "{actions:?}"
    );
    leads.step(Event::Reduced { session: a, key: key(1), seq: held.seq, to: Mode::Share, flushed: 44 });
    leads.next();
    let (c, ..) = leads.login("c");
    let actions = leads.ask(c, 1, Mode::Share, None);
    assert!(matches!(&actions[..], [Action::Grant { grant, .. }] if grant.version_min == 44), "{actions:?}");
}

/// No session is evicted early, and a dead one is at most one eviction time late.
///
/// Holds: Z-64.
#[test]
fn failovers_neither_shorten_nor_restart_leases() {
    for quiet in [0, 2_400, 2_600, 9_900] {
        let mut leads = Leaders::new(Saves::Grants);
        let (a, ..) = leads.login("a");
        leads.modify(a, 1);
        assert!(leads.wait(quiet).is_empty());
        leads.next();
        let rest = if quiet < 2_500 { 10_000 } else { 10_000 - quiet / 1_250 * 1_250 };
        assert!(leads.wait(rest - 100).is_empty(), "evicted early after {quiet} ms");
        let actions = leads.wait(200);
        assert!(actions.iter().any(|action| matches!(action, Action::Lost { .. })), "{quiet}: {actions:?}");
    }
    let mut leads = Leaders::new(Saves::Grants);
    leads.login("a");
    let mut silent = 0;
    while leads.core.status().sessions > 0 {
        leads.wait(3_000);
        silent += 3_000;
        leads.next();
        assert!(silent <= 20_000, "the session is never evicted");
    }
}

/// The next leader grants the full eviction time too.
///
/// Holds: Z-64.
#[test]
fn renewal_resets_the_saved_elapsed_lease() {
    let mut leads = Leaders::new(Saves::Grants);
    let (a, ..) = leads.login("a");
    leads.wait(9_000);
    assert_eq!(leads.step(Event::Renew { session: a }), [Action::Renewed { session: a }]);
    leads.next();
    assert!(leads.wait(9_900).is_empty());
}

#[test]
fn reclaim_mode_opens_once_all_have_reasserted() {
    let mut leads = Leaders::new(Saves::Sessions);
    let ((a, first, _), (b, ..)) = (leads.login("a"), leads.login("b"));
    leads.modify(a, 1);
    leads.modify(b, 2);
    leads.next();
    let (a, fence, fresh) = leads.login("a");
    assert!(fresh && fence > first);
    let actions = leads.step(Event::Reassert { session: a, key: key(1), mode: Mode::Modify });
    assert!(matches!(actions[..], [Action::Reasserted { seq: Some(_), .. }]), "{actions:?}");
    leads.step(Event::Settled { session: a });
    let actions = leads.ask(a, 2, Mode::Share, None);
    assert!(
        matches!(actions[..], [Action::Deny { why: Denied::Warming, .. }]),
        "b may still write it: {actions:?}"
    );
    // The next leader waits for the same sessions.
    leads.next();
    let (a, ..) = leads.login("a");
    leads.step(Event::Settled { session: a });
    assert!(leads.core.status().warming);
    let (b, ..) = leads.login("b");
    leads.step(Event::Settled { session: b });
    assert!(!leads.core.status().warming);
    let actions = leads.ask(a, 2, Mode::Share, None);
    let [Action::Grant { grant, .. }] = &actions[..] else { panic!("{actions:?}") };
    assert_eq!(grant.evicted, [Evicted { node: None, below: Fence::new(leads.settings.epoch, 0) }]);
}

#[test]
fn absent_session_is_awaited_until_eviction() {
    let mut leads = Leaders::new(Saves::Sessions);
    leads.login("a");
    leads.login("gone");
    leads.next();
    let (a, ..) = leads.login("a");
    leads.step(Event::Settled { session: a });
    for _ in 0..9 {
        leads.wait(1_000);
        leads.step(Event::Renew { session: a });
        assert!(leads.core.status().warming);
    }
    leads.wait(1_100);
    assert!(!leads.core.status().warming);
}

/// The old incarnation's grants are freed at once and removed from the saved state gradually.
///
/// Holds: Z-61.
#[test]
fn relogin_saves_do_not_grow_with_held_records() {
    let saved_by_login = |held: u64| {
        let mut leads = Leaders::new(Saves::Grants);
        leads.settings.held_max = usize::MAX;
        leads.next();
        let (session, ..) = leads.login("a");
        let ask = |number| AcquireRequest {
            request: RequestId(number),
            key: key(number),
            want: Mode::Modify,
            have: None,
        };
        leads.step(Event::AcquireMany { session, asks: (0..held).map(ask).collect() });
        leads.next();
        let (before, node) = (leads.kept.count, NodeId::new("a").unwrap());
        leads.step(Event::Login { conn: Generation(9), node, epoch: Epoch(2), storages: Vec::new() });
        let saved = leads.kept.count - before;
        assert_eq!((leads.who(held - 1), leads.kept.holds.len() as u64), (0, held));
        leads.wait(50);
        assert_eq!(leads.kept.holds.len() as u64, held.saturating_sub(4_096));
        leads.wait(500);
        assert!(leads.kept.holds.is_empty());
        saved
    };
    assert_eq!([1, 20_000].map(saved_by_login), [4, 4]);
}

/// Holds: Z-62.
#[test]
fn sessions_share_one_epoch_across_failover() {
    let mut leads = Leaders::new(Saves::Grants);
    let (_, before, _) = leads.login("a");
    leads.next();
    assert_eq!(leads.login("b").1, before.next());
}

/// A leader fails after any number of the saves of a holder's login. Its successor still waits for that holder, and
/// keeps one session of it.
#[test]
fn holder_is_awaited_after_an_interrupted_login() {
    for count in 0..=3 {
        let mut leads = Leaders::new(Saves::Sessions);
        leads.login("a");
        let (b, ..) = leads.login("b");
        leads.modify(b, 1);
        leads.next();

        let node = NodeId::new("b").unwrap();
        let login = Event::Login { conn: Generation(9), node, epoch: Epoch(1), storages: Vec::new() };
        let mut actions = Vec::new();
        leads.core.step(leads.now, login, &mut actions);
        let saves =
            actions.into_iter().filter_map(|it| if let Action::Save(save) = it { Some(save) } else { None });
        saves.take(count).for_each(|save| leads.kept.keep(save));
        leads.next();

        for who in ["a", "b"] {
            assert!(leads.core.status().warming, "{who} is not awaited after {count} saves");
            let (session, ..) = leads.login(who);
            leads.step(Event::Settled { session });
        }
        assert!(!leads.core.status().warming);
        let sessions = leads.kept.all().into_iter().filter(|save| matches!(save, Save::Session(_)));
        assert_eq!(sessions.count(), 2, "after {count} saves");
    }
}
