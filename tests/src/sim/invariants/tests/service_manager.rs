//! Bad histories of the service manager: epochs, claims, ID blocks, takeovers and evictions.

use base::{Mono, Span};
use node::discovery::view;
use wire::directory as msg;

use super::super::{Claimed, Listing, Seen};
use super::{History, PROCESS, check, new_cluster};
use crate::sim::cluster::LINGER;
use crate::sim::network::ProcessId;

const MANAGER: ProcessId = ProcessId { slot: 0, life: 1 };
const NODE: &str = "game-0";
/// The time for which a claim is granted.
const TTL: Span = Span::secs(5);

impl History {
    /// Admits incarnation `life` of the node. Only a service manager without a store is `warming`.
    fn welcome(&mut self, life: u32, claimed: u64, epoch: u64, warming: bool) {
        let (service_manager, at, start, remembers) =
            (MANAGER, Mono::ZERO, ProcessId { slot: 1, life }, !warming);
        self.event(Seen::Welcome {
            service_manager,
            at,
            node: NODE,
            start,
            claimed,
            epoch,
            warming,
            remembers,
        });
    }

    fn grant_claim(&mut self, node: &str, at: Mono, warming: bool) {
        let claim =
            &msg::Claim { key: "key".into(), value: node.as_bytes().to_vec().into(), ..Default::default() };
        let (service_manager, remembers, until) = (MANAGER, false, at + TTL);
        self.event(Seen::Claimed(Claimed { service_manager, remembers, warming, node, claim, at, until }));
    }

    /// Admits the node and registers work that another node must take over when it fails.
    fn register_work(&mut self) {
        self.welcome(1, 0, 1, false);
        self.event(Seen::Named { service_manager: MANAGER, node: NODE, ids: &["work".into()] });
    }

    fn lose(&mut self, node: &str) {
        self.event(Seen::Lost { node, at: Mono::ZERO });
    }

    fn offer_work(&mut self, after: Span) {
        let question = &msg::Offline { seq: 1, id: "work".into(), node: NODE.into(), epoch: 1 };
        self.event(Seen::HandedOver { service_manager: MANAGER, at: Mono::ZERO + after, question });
    }

    fn take_over(&mut self, seq: u64) {
        self.event(Seen::TakenOver { service_manager: MANAGER, seq });
    }
}

#[test]
fn zero_or_reused_epoch_is_rejected() {
    for (message, bad) in [("gets no epoch", (0, 0)), ("5 was given before", (0, 5)), ("which is", (5, 5))] {
        check("epochs_grow", message, [(0, 6), bad], |history, (claimed, epoch)| {
            history.welcome(1, 0, 5, false);
            history.welcome(2, claimed, epoch, false);
        });
    }
}

/// A warming service manager may assign an epoch that is too low, but must correct it before the run ends.
#[test]
fn uncorrected_low_epoch_is_rejected() {
    check("epochs_grow", "under an epoch too small", [6, 4], |history, corrected| {
        history.welcome(1, 0, 5, true);
        history.event(Seen::Met { at: PROCESS, epoch: 5 });
        history.welcome(2, 0, 4, true);
        history.welcome(2, 4, corrected, true);
        history.finish(&new_cluster());
    });
}

#[test]
fn replacing_a_healthy_node_is_rejected() {
    check("one_start", "was superseded", [false, true], |history, healthy| {
        history.event(Seen::Superseded { node: NODE, claimed: 0, healthy });
    });
}

#[test]
fn evicting_a_healthy_node_is_rejected() {
    check("only_silence_kills", "is evicted", [false, true], |history, healthy| {
        history.event(Seen::Evicted { node: NODE, healthy });
    });
}

#[test]
fn second_holder_of_a_claim_is_rejected() {
    check("one_holder", r#"and is given to "game-1""#, [TTL, Span(TTL.0 - 1)], |history, after| {
        history.grant_claim(NODE, Mono::ZERO, false);
        history.grant_claim("game-1", Mono::ZERO + after, false);
    });
}

#[test]
fn new_claim_during_warm_up_is_rejected() {
    check("one_holder", "its holder may not be back", [false, true], |history, warming| {
        history.grant_claim(NODE, Mono::ZERO, warming);
    });
}

#[test]
fn overlapping_id_blocks_are_rejected() {
    check("ids_once", "is given 9..20", [10..20, 9..20], |history, ids| {
        history.event(Seen::Ids { at: PROCESS, code: 0, ids: 0..10 });
        history.event(Seen::Ids { at: PROCESS, code: 0, ids });
    });
}

#[test]
fn ids_without_a_store_are_rejected() {
    check("ids_once", "has a store: false", [true, false], |history, store| {
        let mut cluster = new_cluster();
        cluster.plan.store = store;
        history.event(Seen::Ids { at: PROCESS, code: 0, ids: 0..10 });
        history.finish(&cluster);
    });
}

#[test]
fn premature_takeover_is_rejected() {
    for (message, bad) in
        [("the node has it", ("game-1", LINGER)), ("was gone for", (NODE, Span(LINGER.0 - 1)))]
    {
        check("left_behind", message, [(NODE, LINGER), bad], |history, (lost, after)| {
            history.register_work();
            history.lose(lost);
            history.offer_work(after);
        });
    }
}

#[test]
fn second_takeover_is_rejected() {
    check("left_behind", "was taken over before", [None, Some(1)], |history, taken| {
        history.register_work();
        history.lose(NODE);
        history.offer_work(LINGER);
        taken.into_iter().for_each(|seq| history.take_over(seq));
        history.offer_work(LINGER);
    });
}

#[test]
fn missing_or_unsolicited_takeover_is_rejected() {
    for (message, bad) in [("never taken over", None), ("has not requested takeover 2", Some(2))] {
        check("left_behind", message, [Some(1), bad], |history, taken| {
            history.register_work();
            history.lose(NODE);
            history.offer_work(LINGER);
            taken.into_iter().for_each(|seq| history.take_over(seq));
            history.finish(&new_cluster());
        });
    }
}

#[test]
fn removal_by_a_warming_snapshot_is_rejected() {
    check("views_converge", "forgets", [false, true], |history, warming| {
        let removed = vec![("game".into(), super::node(NODE))];
        let actions = &[view::Action::Changed { name: "game".into(), added: Vec::new(), removed }];
        history.event(Seen::View { at: PROCESS, listing: Listing::Snapshot { warming }, actions });
    });
}
