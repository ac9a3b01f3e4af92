//! Random histories: providers' grants never conflict, whichever messages are lost, duplicated or late.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::kv_model::SavedState;
use super::*;

#[derive(Debug, Clone)]
enum Step {
    Acquire {
        who: usize,
        key: u64,
        modify: bool,
    },
    /// Delivers this provider's oldest message. With `keep`, it will be delivered again.
    Deliver {
        who: usize,
        keep: bool,
    },
    /// Drops that message.
    Lose {
        who: usize,
    },
    Release {
        who: usize,
        key: u64,
    },
    /// A stale message about an earlier grant.
    Stale {
        who: usize,
        key: u64,
        back: u64,
    },
    Login {
        who: usize,
        later: bool,
    },
    Bye {
        who: usize,
    },
    Wait(u64),
    /// A failover.
    Lead,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let who = 0..3usize;
    let key = 0..2u64;
    let step = prop_oneof![
        6 => (who.clone(), key.clone(), any::<bool>()).prop_map(|(who, key, modify)| Step::Acquire { who, key, modify }),
        8 => (who.clone(), prop::bool::weighted(0.1)).prop_map(|(who, keep)| Step::Deliver { who, keep }),
        1 => who.clone().prop_map(|who| Step::Lose { who }),
        2 => (who.clone(), key.clone()).prop_map(|(who, key)| Step::Release { who, key }),
        2 => (who.clone(), key, 1..4u64).prop_map(|(who, key, back)| Step::Stale { who, key, back }),
        1 => (who.clone(), any::<bool>()).prop_map(|(who, later)| Step::Login { who, later }),
        1 => who.prop_map(|who| Step::Bye { who }),
        2 => (0..4_000u64).prop_map(Step::Wait),
        1 => Just(Step::Lead),
    ];
    prop::collection::vec(step, 0..120)
}

/// A minimal provider: it accepts every grant and reduces at once.
#[derive(Debug, Default)]
struct Provider {
    session: Option<SessionId>,
    epoch: u64,
    sent: Mono,
    grants: BTreeMap<u64, (Mode, Seq)>,
    inbox: Vec<Action>,
    requests: u64,
    open: BTreeMap<u64, Mono>,
}

struct World {
    core: Arbiter,
    settings: Settings,
    kept: SavedState,
    now: Mono,
    providers: Vec<Provider>,
    conns: u64,
}

impl World {
    fn new(saves: Saves) -> Self {
        let settings = Settings { waiting_max: 8, sessions_max: 200, saves, ..settings() };
        let (core, providers, kept) = (Arbiter::new(settings, Mono::ZERO), Vec::new(), SavedState::default());
        let mut world = Self { core, settings, kept, now: Mono::ZERO, providers, conns: 0 };
        for who in 0..3 {
            world.providers.push(Provider { epoch: 1, ..Provider::default() });
            world.login(who);
        }
        world
    }

    fn login(&mut self, who: usize) {
        self.conns += 1;
        let node = NodeId::new(&format!("p{who}")).unwrap();
        let (conn, epoch) = (Generation(self.conns), Epoch(self.providers[who].epoch));
        self.step(Event::Login { conn, node, epoch, storages: Vec::new() });
    }

    fn step(&mut self, event: Event) {
        let mut actions = Vec::new();
        let login = match &event {
            Event::Login { node, .. } => node.as_str()[1..].parse::<usize>().ok(),
            _ => None,
        };
        self.core.step(self.now, event, &mut actions);
        self.core.check();
        for action in actions {
            let session = match &action {
                Action::Grant { session, .. }
                | Action::Deny { session, .. }
                | Action::Reduce { session, .. }
                | Action::Lost { session }
                | Action::Renewed { session }
                | Action::Reasserted { session, .. } => *session,
                Action::Welcome { session, fresh, .. } => {
                    let provider = &mut self.providers[login.unwrap()];
                    provider.sent = self.now;
                    if *fresh {
                        // A fresh session voids all grants.
                        let (epoch, requests) = (provider.epoch, provider.requests);
                        *provider = Provider { epoch, requests, sent: self.now, ..Provider::default() };
                    }
                    provider.session = Some(*session);
                    continue;
                }
                Action::Close { .. } => continue,
                Action::Save(save) => {
                    self.kept.keep(save.clone());
                    continue;
                }
                _ => panic!("{action:?}"),
            };
            if let Action::Deny { request, .. } | Action::Grant { request, .. } = &action
                && let Some(provider) = self.providers.iter_mut().find(|p| p.session == Some(session))
            {
                provider.open.remove(&request.0);
            }
            if let Some(provider) = self.providers.iter_mut().find(|p| p.session == Some(session)) {
                provider.inbox.push(action);
            }
        }
    }

    fn deliver(&mut self, who: usize, action: Action) {
        let provider = &mut self.providers[who];
        match action {
            Action::Grant { session, grant, .. } if provider.session == Some(session) => {
                let known = provider.grants.entry(grant.key.0 as u64).or_insert((Mode::Invalid, Seq(0)));
                // Ignore stale grants.
                if grant.seq > known.1 {
                    *known = (grant.mode, grant.seq);
                }
            }
            Action::Reduce { session, key, seq, to, .. } if provider.session == Some(session) => {
                let known = provider.grants.entry(key.0 as u64).or_insert((Mode::Invalid, Seq(0)));
                // A grant that has not arrived yet counts as received and reduced.
                if seq >= known.1 {
                    *known = (to.min(if seq == known.1 { known.0 } else { to }), seq);
                    self.step(Event::Reduced { session, key, seq, to, flushed: 0 });
                }
            }
            Action::Lost { session } if provider.session == Some(session) => {
                provider.session = None;
                provider.grants.clear();
            }
            _ => {}
        }
    }

    fn acquire(&mut self, who: usize, number: u64, modify: bool) {
        let provider = &mut self.providers[who];
        let Some(session) = provider.session else { return };
        provider.requests += 1;
        provider.open.insert(provider.requests, self.now);
        let want = if modify { Mode::Modify } else { Mode::Share };
        let have = provider.grants.get(&number).filter(|known| known.0 > Mode::Invalid).map(|k| k.1);
        let request = RequestId(provider.requests);
        self.step(Event::Acquire { session, ask: AcquireRequest { request, key: key(number), want, have } });
    }

    fn play(&mut self, step: &Step) {
        match *step {
            Step::Acquire { who, key, modify } => self.acquire(who, key, modify),
            Step::Deliver { who, keep } => {
                let inbox = &mut self.providers[who].inbox;
                if inbox.is_empty() {
                    return;
                }
                let action = if keep { inbox[0].clone() } else { inbox.remove(0) };
                self.deliver(who, action);
            }
            Step::Lose { who } => {
                let inbox = &mut self.providers[who].inbox;
                if !inbox.is_empty() {
                    inbox.remove(0);
                }
            }
            Step::Release { who, key: number } => {
                let provider = &mut self.providers[who];
                let (Some(session), Some(known)) = (provider.session, provider.grants.get_mut(&number))
                else {
                    return;
                };
                if known.0 > Mode::Invalid {
                    known.0 = Mode::Invalid;
                    let seq = known.1;
                    self.step(Event::Release { session, key: key(number), seq, flushed: 0 });
                }
            }
            Step::Stale { who, key: number, back } => {
                let provider = &self.providers[who];
                let (Some(session), Some(known)) = (provider.session, provider.grants.get(&number)) else {
                    return;
                };
                let seq = Seq(known.1.0.saturating_sub(back));
                self.step(Event::Release { session, key: key(number), seq, flushed: 0 });
                self.step(Event::Reduced { session, key: key(number), seq, to: Mode::Share, flushed: 0 });
            }
            Step::Login { who, later } => {
                self.providers[who].epoch += u64::from(later);
                self.login(who);
            }
            Step::Bye { who } => {
                if let Some(session) = self.providers[who].session.take() {
                    self.providers[who].grants.clear();
                    self.step(Event::Bye { session });
                    self.login(who);
                }
            }
            // Memory mode has no failover.
            Step::Lead if self.settings.saves == Saves::Nothing => {}
            Step::Lead => self.lead(),
            Step::Wait(ms) => {
                for _ in 0..ms.div_ceil(100) {
                    self.now += Span::millis(100);
                    for who in 0..3 {
                        if let Some(session) = self.providers[who].session {
                            self.step(Event::Renew { session });
                        }
                    }
                    self.step(Event::Tick);
                }
            }
        }
    }

    /// Fails over: all providers reconnect, and messages in flight are lost.
    fn lead(&mut self) {
        self.settings.epoch = self.settings.epoch.next();
        self.core = Arbiter::new(self.settings, self.now);
        self.core.restore(self.now, self.kept.all());
        self.core.check();
        for who in 0..self.providers.len() {
            self.providers[who].inbox.clear();
            self.providers[who].open.clear();
            self.login(who);
        }
    }

    /// Checks that Modify is exclusive and that no request is overdue.
    fn agree(&self) -> Result<(), TestCaseError> {
        for number in 0..2 {
            let holds = |provider: &&Provider| {
                provider.grants.get(&number).is_some_and(|known| known.0 > Mode::Invalid)
            };
            let holders: Vec<Mode> =
                self.providers.iter().filter(holds).map(|provider| provider.grants[&number].0).collect();
            let modify = holders.contains(&Mode::Modify);
            prop_assert!(!modify || holders.len() == 1, "record {number} is held as {holders:?}");
        }
        for provider in self.providers.iter().filter(|provider| provider.session.is_some()) {
            for (request, since) in &provider.open {
                let waited = self.now.since(*since);
                prop_assert!(waited <= ACQUIRE + Span::millis(100), "request {request} waits for {waited}");
            }
        }
        Ok(())
    }
}

fn play(saves: Saves, steps: &[Step]) -> Result<(), TestCaseError> {
    let mut world = World::new(saves);
    for step in steps {
        world.play(step);
        world.agree()?;
    }
    // Quiesce, and check that unheld records are removed.
    for who in 0..3 {
        world.play(&Step::Bye { who });
    }
    world.play(&Step::Wait(4_000));
    prop_assert_eq!(world.core.status().keys, 0);
    prop_assert!(world.kept.holds.is_empty(), "{:?}", world.kept.holds);
    Ok(())
}

proptest! {
    /// Holds: Z-48, Z-54.
    #[test]
    fn grants_never_conflict(steps in steps()) {
        play(Saves::Nothing, &steps)?;
    }

    /// Holds: Z-62.
    #[test]
    fn grants_never_conflict_across_failovers(steps in steps()) {
        play(Saves::Grants, &steps)?;
    }
}
