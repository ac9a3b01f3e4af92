//! The stored form of the mark: `dev`, `leaving-dev`, `adopted`, or `serve` or `cluster` with a line for each field. It
//! is in the claim's table, which an export omits.

use super::{Cluster, Standalone};
use crate::database::claim::TABLE;
use crate::{Backend, BackendError, ConditionalWrite, RecordWrite};

const KEY: &[u8] = b"owner";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Mark {
    /// 0 if none is stored.
    pub version: u64,
    pub owner: Owner,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Owner {
    /// The database is new or imported, or only releases up to 1859de7 have used it.
    None,
    Dev,
    /// Production waits until a running `dev` has read this and exited.
    LeavingDev,
    /// Free for the next cluster or `serve`.
    Adopted,
    Serve(Standalone),
    Cluster(Tenure),
}

/// One cluster's ownership.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Tenure {
    /// Random. It stays when the cluster's identity changes under running providers.
    pub token: u64,
    pub cluster: Cluster,
    /// Whether a newcomer waits for a running provider to reset this.
    pub is_challenged: bool,
}

impl Tenure {
    pub fn owner(token: u64, cluster: Cluster) -> Owner {
        Owner::Cluster(Self { token, cluster, is_challenged: false })
    }

    /// Returns whether a provider of `cluster` belongs to the owner. A service manager of 1859de7 has no identity, so
    /// during an upgrade the settings decide.
    pub fn includes(&self, cluster: &Cluster) -> bool {
        if cluster.identity == 0 || self.cluster.identity == 0 {
            return cluster.may_continue(&self.cluster);
        }
        cluster.identity == self.cluster.identity
    }
}

impl Mark {
    pub async fn read(backend: &dyn Backend) -> Result<Self, BackendError> {
        let Some(stored) = backend.load(TABLE, KEY).await? else {
            return Ok(Self { version: 0, owner: Owner::None });
        };

        let text = String::from_utf8_lossy(&stored.value);
        let damaged = || BackendError::Damaged { what: format!("the mark of the owner {text:?}") };
        Ok(Self { version: stored.version, owner: decode(&text).ok_or_else(damaged)? })
    }

    /// Returns whether the stored mark was still this one, and now names `owner`.
    pub async fn replace(&self, backend: &dyn Backend, owner: &Owner) -> Result<bool, BackendError> {
        let put = RecordWrite::put(TABLE, KEY, encode(owner));
        let write = ConditionalWrite::new(put, self.version, self.version + 1, Vec::new());
        Ok(backend.apply_conditional(vec![write]).await? == [true])
    }
}

fn encode(owner: &Owner) -> String {
    match owner {
        Owner::None => String::new(),
        Owner::Dev => "dev".to_owned(),
        Owner::LeavingDev => "leaving-dev".to_owned(),
        Owner::Adopted => "adopted".to_owned(),
        Owner::Serve(Standalone { game, cluster }) => format!("serve\n{cluster}\n{game}"),
        Owner::Cluster(Tenure { token, cluster, is_challenged }) => {
            let Cluster { name, identity, is_lasting, addresses, games } = cluster;
            let addresses = addresses.join(" ");
            let games = games.iter().map(String::as_str).collect::<Vec<_>>().join("\t");
            format!(
                "cluster\n{token}\n{is_challenged}\n{identity}\n{is_lasting}\n{addresses}\n{games}\n{name}"
            )
        }
    }
}

fn decode(text: &str) -> Option<Owner> {
    let mut lines = text.splitn(8, '\n');
    match lines.next()? {
        "" => return Some(Owner::None),
        "dev" => return Some(Owner::Dev),
        "leaving-dev" => return Some(Owner::LeavingDev),
        "adopted" => return Some(Owner::Adopted),
        "serve" => {
            let cluster = lines.next()?.to_owned();
            let game = lines.next()?.to_owned();
            return Some(Owner::Serve(Standalone { game, cluster }));
        }
        "cluster" => {}
        _ => return None,
    }

    let token = lines.next()?.parse().ok()?;
    let is_challenged = lines.next()?.parse().ok()?;
    let identity = lines.next()?.parse().ok()?;
    let is_lasting = lines.next()?.parse().ok()?;
    let addresses = lines.next()?.split_whitespace().map(str::to_owned).collect();
    let games = lines.next()?.split('\t').map(str::to_owned).collect();
    let name = lines.next()?.to_owned();
    Some(Owner::Cluster(Tenure {
        token,
        cluster: Cluster { name, identity, is_lasting, addresses, games },
        is_challenged,
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The texts are the fixtures of this format.
    #[test]
    fn stored_marks_are_read() {
        let addresses = vec!["sm-1:7720".to_owned(), "sm-2:7720".to_owned()];
        let games = ["cards".to_owned(), "chat".to_owned()].into();
        let cluster = Cluster { name: "live eu".to_owned(), identity: 9, is_lasting: true, addresses, games };
        let standalone = Standalone { game: "cards".to_owned(), cluster: "live eu".to_owned() };
        let marks = [
            ("dev", Owner::Dev),
            ("leaving-dev", Owner::LeavingDev),
            ("adopted", Owner::Adopted),
            ("serve\nlive eu\ncards", Owner::Serve(standalone)),
            (
                "cluster\n7\nfalse\n9\ntrue\nsm-1:7720 sm-2:7720\ncards\tchat\nlive eu",
                Tenure::owner(7, cluster),
            ),
        ];
        for (text, owner) in marks {
            assert_eq!(encode(&owner), text);
            assert_eq!(decode(text), Some(owner));
        }
        assert_eq!(decode("cluster\n7"), None);
    }
}
