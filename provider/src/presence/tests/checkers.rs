//! Bad histories and states, each of which the simulation's checks must reject.

use std::panic::{AssertUnwindSafe, catch_unwind};

use base::Account;

use super::store::Records;
use crate::presence::hooks::LogoutReason;
use crate::presence::machine::{Event, Rules, Store};
use crate::presence::records::{Queue, Session};

const RULES: Rules = Rules { protection_ms: 100, secret_life_ms: 1_000, devices_max: 1 };

fn ann() -> Account {
    Account::new("ann").unwrap()
}

fn session(id: u64) -> Session {
    Session { id, device: id.to_string(), ..Session::default() }
}

/// Returns whether the checks accept one logged-in session after `change`.
fn accepts(change: impl FnOnce(&mut Records)) -> bool {
    let mut records = Records { protection_ms: RULES.protection_ms, ..Records::default() };
    records.set_sessions(&ann(), vec![session(1)]).unwrap();
    records.emit(&ann(), &session(1), Event::Login).unwrap();
    catch_unwind(AssertUnwindSafe(|| {
        change(&mut records);
        records.check(RULES);
    }))
    .is_ok()
}

/// Emits each event at its time.
fn accepts_events(events: &[(u64, Event)]) -> bool {
    accepts(|records| {
        for &(now, event) in events {
            records.now = now;
            records.emit(&ann(), &session(1), event).unwrap();
        }
    })
}

#[test]
fn bad_hook_histories_are_rejected() {
    use Event::{Disconnect, Login, Logout, Reconnect, RoleLogin, RoleLogout};
    assert!(accepts_events(&[(0, Disconnect), (60, Reconnect), (200, Disconnect), (260, Reconnect)]));
    let bad: [&[_]; 7] = [
        &[(0, Login)],
        &[(0, Reconnect)],
        &[(0, Disconnect), (0, Disconnect), (0, Reconnect)],
        &[(0, Disconnect), (60, Reconnect), (70, Disconnect), (130, Reconnect)],
        &[(0, RoleLogin(1)), (0, RoleLogin(2)), (0, RoleLogout(2))],
        &[(0, RoleLogout(1))],
        &[(0, Logout(LogoutReason::Expired))],
    ];
    for events in bad {
        assert!(!accepts_events(events), "{events:?}");
    }
}

#[test]
fn bad_records_are_rejected() {
    assert!(accepts(|_| {}));
    assert!(!accepts(|records| {
        records.set_sessions(&ann(), vec![session(1), session(2)]).unwrap();
        records.emit(&ann(), &session(2), Event::Login).unwrap();
    }));
    assert!(!accepts(|records| records.accounts.clear()), "a session ended without its hook");
    assert!(!accepts(|records| drop(records.roles.insert(5, ann()))), "a role without a session");
    assert!(!accepts(|records| drop(records.queues.insert(2, Queue::default()))));
}
