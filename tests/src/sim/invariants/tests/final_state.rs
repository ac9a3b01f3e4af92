//! Bad final states. Each test completes a run without faults and then corrupts one part of the cluster.

use base::{Epoch, LinkSid};
use linkstead::players::LinkRef;

use super::{PROCESS, Seen, check, new_cluster};
use crate::sim::cluster::Cluster;
use crate::sim::frames::Route;
use crate::sim::process::Node;
use crate::sim::provider::Stage;
use crate::sim::wants::Wants;

fn settled_cluster() -> Cluster {
    let mut cluster = new_cluster();
    cluster.run();
    cluster
}

/// Checks that `checker` accepts a settled cluster, and rejects it after `corrupt` has changed each process.
#[track_caller]
fn check_corrupted(checker: &str, message: &str, corrupt: impl Fn(&mut Option<Node>)) {
    let mut corrupted = settled_cluster();
    corrupted.slots.iter_mut().for_each(|slot| corrupt(&mut slot.node));
    check(checker, message, [settled_cluster(), corrupted], |history, cluster| history.finish(&cluster));
}

#[test]
fn unserved_client_is_rejected() {
    check_corrupted("progress", "no answer from {Shop}", |node| {
        if let Some(Node::Client(client)) = node {
            client.owed.insert(Route::Shop);
        }
    });
}

#[test]
fn leaked_linkd_session_is_rejected() {
    check_corrupted("progress", "0 clients are connected and linkds hold", |node| {
        node.take_if(|node| matches!(node, Node::Client(_)));
    });
}

#[test]
fn leaked_provider_session_is_rejected() {
    check_corrupted("progress", "a provider keeps", |node| {
        if let Some(Node::Provider(provider)) = node {
            provider.links.values_mut().for_each(|link| link.sids.extend([LinkSid(u64::MAX)]));
        }
    });
}

#[test]
fn missing_provider_connection_is_rejected() {
    check_corrupted("progress", "a provider has 0 connections", |node| {
        if let Some(Node::Provider(provider)) = node {
            provider.links.clear();
        }
    });
}

#[test]
fn unfinished_provider_handshake_is_rejected() {
    check_corrupted("progress", "is Bind", |node| {
        if let Some(Node::Provider(provider)) = node {
            provider.links.values_mut().for_each(|link| link.stage = Stage::Bind);
        }
    });
}

#[test]
fn registration_of_a_dead_node_is_rejected() {
    check_corrupted("views_converge", "alive are", |node| {
        node.take_if(|node| matches!(node, Node::Provider(_)));
    });
}

#[test]
fn incomplete_view_is_rejected() {
    check_corrupted("views_converge", "seen are []", |node| {
        if let Some(Node::Provider(provider)) = node {
            provider.member.view = Default::default();
        }
    });
}

#[test]
fn singleton_claim_without_a_holder_is_rejected() {
    check_corrupted("one_holder", "belongs to []", |node| match node {
        Some(Node::Provider(provider)) => provider.member.wants = Wants::new(PROCESS, false),
        Some(Node::Linkd(linkd)) => linkd.member.wants = Wants::new(PROCESS, false),
        _ => {}
    });
}

#[test]
fn kicked_session_that_stays_open_is_rejected() {
    let cluster = settled_cluster();
    let (linkd, sid) = cluster.linkds().find_map(|linkd| Some((linkd, linkd.sids().next()?))).unwrap();
    let current = linkd.member.epoch;
    check("kicked_is_ended", "is still there", [Epoch(current.0 - 1), current], |history, epoch| {
        history
            .event(Seen::Kicked { at: PROCESS, link: &LinkRef { linkd: linkd.name().clone(), epoch, sid } });
        history.finish(&cluster);
    });
}
