//! Two versions write the same record in turn.

use super::*;
use crate::schema::shape::graph;

mod random;

/// The later version.
#[derive(Clone, PartialEq, prost::Message)]
struct Later {
    #[prost(message, repeated, tag = "1")]
    stalls: Vec<LaterStall>,
    #[prost(oneof = "LaterChoice", tags = "2, 3, 4")]
    choice: Option<LaterChoice>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct LaterStall {
    #[prost(string, tag = "1")]
    seller: String,
    #[prost(double, repeated, tag = "2")]
    prices: Vec<f64>,
    #[prost(int32, optional, tag = "3")]
    count: Option<i32>,
    #[prost(string, tag = "9")]
    note: String,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum LaterChoice {
    #[prost(uint32, tag = "2")]
    Small(u32),
    #[prost(string, tag = "3")]
    Text(String),
    #[prost(bool, tag = "4")]
    Newer(bool),
}

/// The earlier version, with fewer fields and unpacked numbers.
#[derive(Clone, PartialEq, prost::Message, crate::Shape)]
#[record(crate = "crate")]
struct Earlier {
    #[prost(message, repeated, tag = "1")]
    stalls: Vec<EarlierStall>,
    #[prost(oneof = "EarlierChoice", tags = "2, 3")]
    choice: Option<EarlierChoice>,
}

#[derive(Clone, PartialEq, prost::Message, crate::Shape)]
#[record(crate = "crate")]
struct EarlierStall {
    #[prost(string, tag = "1")]
    seller: String,
    #[prost(double, repeated, packed = "false", tag = "2")]
    prices: Vec<f64>,
    #[prost(int32, tag = "3")]
    count: i32,
}

#[derive(Clone, PartialEq, prost::Oneof, crate::Shape)]
#[record(crate = "crate")]
enum EarlierChoice {
    #[prost(uint32, tag = "2")]
    Small(u32),
    #[prost(string, tag = "3")]
    Text(String),
}

fn stall(seller: &str, note: &str) -> LaterStall {
    LaterStall { seller: seller.into(), prices: vec![1.5, -2.0], count: Some(0), note: note.into() }
}

/// The later version's record after the earlier one has changed it.
fn rewritten(later: &Later, change: impl FnOnce(&mut Earlier)) -> Result<Later, Loss> {
    use prost::Message;
    let (shape, stored) = (graph::<Earlier>(), later.encode_to_vec());
    let mut earlier = Earlier::decode(stored.as_slice()).unwrap();
    change(&mut earlier);
    let merged = merged(&shape, &stored, &earlier.encode_to_vec())?;
    assert_eq!(Earlier::decode(merged.clone()).unwrap(), earlier);
    Ok(Later::decode(merged).unwrap())
}

fn notes(later: &Later) -> Vec<(&str, &str)> {
    later.stalls.iter().map(|stall| (stall.seller.as_str(), stall.note.as_str())).collect()
}

/// Includes elements whose known fields are equal, and values that the versions encode differently.
#[test]
fn list_elements_are_matched_by_known_fields() {
    let stalls = [("a", "1"), ("b", "2"), ("a", "3"), ("c", "")].map(|(seller, note)| stall(seller, note));
    let later = Later { stalls: stalls.into(), choice: None };
    let of = |change: fn(&mut Earlier)| {
        let later = rewritten(&later, change)?;
        Ok(notes(&later).iter().map(|(seller, note)| format!("{seller}{note}")).collect::<Vec<_>>())
    };
    let is = |all: &[&str]| Ok(all.iter().map(|one| (*one).to_owned()).collect::<Vec<_>>());
    assert_eq!(of(|_| {}), is(&["a1", "b2", "a3", "c"]));
    // c, a, b, a: the second is at its place, and so is no other.
    assert_eq!(of(|e| e.stalls.reverse()), is(&["c", "a1", "b2", "a3"]));
    assert_eq!(of(|e| e.stalls[0].seller = "x".into()), is(&["x1", "b2", "a3", "c"]));
    assert_eq!(of(|e| drop(e.stalls.remove(1))), is(&["a1", "a3", "c"]));
    assert_eq!(of(|e| drop(e.stalls.remove(3))), is(&["a1", "b2", "a3"]));
    assert_eq!(of(|e| e.stalls.insert(0, EarlierStall::default())), is(&["", "a1", "b2", "a3", "c"]));
    // The elements can no longer be matched.
    assert_eq!(
        of(|e| {
            e.stalls.pop();
            e.stalls.iter_mut().for_each(|p| p.seller += "!")
        }),
        Err(Loss)
    );
}

/// The last choice wins, regardless of the version that made it.
#[test]
fn unknown_oneof_variant_stays_until_replaced() {
    let later = Later { stalls: Vec::new(), choice: Some(LaterChoice::Newer(true)) };
    assert_eq!(rewritten(&later, |earlier| assert_eq!(earlier.choice, None)), Ok(later.clone()));
    for (mine, theirs) in [
        (EarlierChoice::Small(0), LaterChoice::Small(0)),
        (EarlierChoice::Text("w".into()), LaterChoice::Text("w".into())),
    ] {
        let now = rewritten(&later, |earlier| earlier.choice = Some(mine)).unwrap();
        assert_eq!(now.choice, Some(theirs));
    }
}
