//! The mark that names a database's owner, and the rules by which it changes hands. `docs/design/storage.md` has the
//! protocol. The mark prevents accidents and fences no writer. Releases up to 1859de7 ignore it.

pub mod dir;
mod record;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::{Backend, BackendError};
use record::{Mark, Owner, Tenure};

/// How often a running provider must call [`Ownership::keep`].
pub const KEEP_INTERVAL: Duration = Duration::from_secs(1);
/// The time after which an owner that has not answered a challenge counts as stopped, as does a `dev` that must leave.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(4);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Why a process must not use a database.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum OwnerError {
    #[error(
        "another {0} is running on this database; give each cluster its own database, or stop that one first"
    )]
    Running(String),
    #[error(
        "this database belongs to {0}; use another one, or, after a restore or a move, run `linkstead store adopt URL` \
         once"
    )]
    Owned(String),
    #[error(
        "production has used this storage, and `dev` would change its tables and players; use another one, or, if it \
         is a copy, run `linkstead store adopt --dev DIR|URL` once"
    )]
    Production,
    #[error("failed to access the database's mark of its owner: {0}")]
    Backend(#[from] BackendError),
}

/// A cluster, as one of its providers knows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cluster {
    pub name: String,
    /// The identity of its service manager; 0 for one of release 1859de7, which has none.
    pub identity: u64,
    /// Whether that identity survives a restart of the service manager.
    pub is_lasting: bool,
    /// The addresses of its service managers.
    pub addresses: Vec<String>,
    /// The names of its providers' games. Each provider knows its own, and the mark collects them.
    pub games: BTreeSet<String>,
}

impl Cluster {
    /// Returns whether `self` may be the stopped cluster `earlier`, after a restart that has lost its identity.
    fn may_continue(&self, earlier: &Self) -> bool {
        let shares_address = self.addresses.iter().any(|address| earlier.addresses.contains(address));
        self.name == earlier.name && shares_address && (!earlier.is_lasting || self.identity == 0)
    }
}

impl std::fmt::Display for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "cluster {:?} (service manager {})", self.name, self.addresses.join(", "))
    }
}

/// A deployment of `serve`: the running process, its standbys and its successors.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Standalone {
    pub game: String,
    /// The value of `node.cluster`.
    pub cluster: String,
}

impl Standalone {
    fn refusal(&self) -> OwnerError {
        OwnerError::Owned(format!("`serve` of the game {:?} with node.cluster {:?}", self.game, self.cluster))
    }
}

/// A provider's share in its cluster's ownership of a database.
#[derive(Debug)]
pub struct Ownership {
    token: u64,
}

impl Ownership {
    /// Joins the owner of a database, or makes `cluster` its owner.
    ///
    /// # Errors
    ///
    /// Fails if the database has another owner. After [`OwnerError::Backend`] the call can be repeated.
    pub async fn take(backend: &dyn Backend, cluster: &Cluster) -> Result<Self, OwnerError> {
        let mut refusal = None;
        loop {
            let mut successor = cluster.clone();
            let mut mark = read_after_dev(backend).await?;
            match &mark.owner {
                Owner::None | Owner::Dev | Owner::LeavingDev | Owner::Adopted => {}
                Owner::Serve(owner) => return Err(owner.refusal()),
                Owner::Cluster(tenure) if tenure.includes(cluster) => {
                    return Ok(Self { token: tenure.token });
                }
                Owner::Cluster(tenure) => {
                    if let Some(refusal) = refusal {
                        return Err(refusal);
                    }

                    let owner = tenure.cluster.clone();
                    let Some(unanswered) = challenge(backend, mark).await? else {
                        // The answer names this cluster after all, if its service manager has just restarted.
                        refusal = Some(OwnerError::Running(owner.to_string()));
                        continue;
                    };
                    if !cluster.may_continue(&owner) {
                        return Err(OwnerError::Owned(format!("the stopped {owner}")));
                    }
                    if !cluster.games.is_subset(&owner.games) {
                        let games = owner.games.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
                        return Err(OwnerError::Owned(format!("the stopped {owner}, which ran {games}")));
                    }

                    successor.games = owner.games;
                    mark = unanswered;
                }
            }

            let token = net::machine::random_number();
            if mark.replace(backend, &Tenure::owner(token, successor)).await? {
                return Ok(Self { token });
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Answers a challenge, and stores the cluster's current identity and the provider's game. `cluster` is `None` while
    /// the provider has no service manager, since another provider may then know a newer identity.
    ///
    /// # Errors
    ///
    /// [`OwnerError::Owned`] if the database has changed hands; the provider must then stop.
    pub async fn keep(&mut self, backend: &dyn Backend, cluster: Option<&Cluster>) -> Result<(), OwnerError> {
        let mark = Mark::read(backend).await?;
        let current = match (&mark.owner, cluster) {
            (Owner::Serve(owner), _) => return Err(owner.refusal()),
            (Owner::None | Owner::Dev | Owner::LeavingDev | Owner::Adopted, Some(cluster)) => cluster,
            (Owner::Cluster(tenure), None) if tenure.token == self.token => &tenure.cluster,
            (_, None) => return Ok(()),
            (Owner::Cluster(tenure), Some(cluster)) => {
                if tenure.token != self.token && !tenure.includes(cluster) {
                    return Err(OwnerError::Owned(tenure.cluster.to_string()));
                }
                self.token = tenure.token;

                // The providers of one cluster may list different addresses.
                let is_news = cluster.identity != 0 && cluster.identity != tenure.cluster.identity;
                if is_news { cluster } else { &tenure.cluster }
            }
        };

        let mut current = current.clone();
        if let (Owner::Cluster(tenure), Some(cluster)) = (&mark.owner, cluster) {
            current.games = &tenure.cluster.games | &cluster.games;
        }

        let owner = Tenure::owner(self.token, current);
        if owner != mark.owner {
            // After a conflict, another provider has done it, or the next call does.
            mark.replace(backend, &owner).await?;
        }
        Ok(())
    }
}

/// The possible owners of a database after [`Database::adopt`](crate::Database::adopt).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Adopter {
    /// The next cluster or `serve`.
    Production,
    /// `dev` too.
    Dev,
}

/// Frees a database from its owner. The caller has excluded a running `serve`.
///
/// # Errors
///
/// [`OwnerError::Running`] if a provider of the owner still uses it.
pub(crate) async fn adopt(backend: &dyn Backend, adopter: Adopter) -> Result<(), OwnerError> {
    let free = if adopter == Adopter::Dev { Owner::Dev } else { Owner::Adopted };
    loop {
        let mut mark = match adopter {
            Adopter::Production => read_after_dev(backend).await?,
            Adopter::Dev => Mark::read(backend).await?,
        };
        if let Owner::Cluster(tenure) = &mark.owner {
            let running = OwnerError::Running(tenure.cluster.to_string());
            mark = challenge(backend, mark).await?.ok_or(running)?;
        }

        if mark.replace(backend, &free).await? {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Checks that production has not used a database.
///
/// # Errors
///
/// [`OwnerError::Production`].
pub async fn check_for_dev(backend: &dyn Backend) -> Result<(), OwnerError> {
    match Mark::read(backend).await?.owner {
        Owner::None | Owner::Dev => Ok(()),
        Owner::LeavingDev | Owner::Adopted | Owner::Serve(_) | Owner::Cluster(_) => {
            Err(OwnerError::Production)
        }
    }
}

/// Waits until production takes the database of a running `dev`, which must then exit without a further write.
pub async fn lost_to_production(backend: &dyn Backend) {
    // The providers report an outage.
    while check_for_dev(backend).await != Err(OwnerError::Production) {
        sleep(KEEP_INTERVAL).await;
    }
}

/// Marks a database that has no mark as one for development.
pub(crate) async fn take_for_dev(backend: &dyn Backend) -> Result<(), OwnerError> {
    // A conflict leaves the other mark, which the check then finds.
    Mark { version: 0, owner: Owner::None }.replace(backend, &Owner::Dev).await?;
    check_for_dev(backend).await
}

/// Returns the refusal that a start would get from an owner of another kind, without changing the mark. `own` is `None`
/// for a provider of a cluster, whose identity only its start learns.
///
/// # Errors
///
/// Fails if the mark cannot be read.
pub async fn expected_refusal(
    backend: &dyn Backend,
    own: Option<&Standalone>,
) -> Result<Option<OwnerError>, BackendError> {
    Ok(refusal_by(&Mark::read(backend).await?.owner, own))
}

/// Returns the refusal that follows from the mark alone. `own` is `None` for a provider of a cluster.
fn refusal_by(owner: &Owner, own: Option<&Standalone>) -> Option<OwnerError> {
    match owner {
        Owner::Serve(owner) => (own != Some(owner)).then(|| owner.refusal()),
        Owner::Cluster(tenure) => own.is_some().then(|| OwnerError::Owned(format!("the {}", tenure.cluster))),
        Owner::None | Owner::Dev | Owner::LeavingDev | Owner::Adopted => None,
    }
}

/// Checks that no other deployment of `serve` owns a database.
pub(crate) async fn check_for_serve(backend: &dyn Backend, own: &Standalone) -> Result<(), OwnerError> {
    match Mark::read(backend).await?.owner {
        Owner::Serve(owner) if owner != *own => Err(owner.refusal()),
        _ => Ok(()),
    }
}

/// Makes `serve` the owner. Its [`Claim`](crate::Claim) decides between its processes.
pub(crate) async fn take_for_serve(backend: &dyn Backend, own: &Standalone) -> Result<(), OwnerError> {
    loop {
        let mark = read_after_dev(backend).await?;
        if let Some(refusal) = refusal_by(&mark.owner, Some(own)) {
            return Err(refusal);
        }

        let owner = Owner::Serve(own.clone());
        if mark.owner == owner || mark.replace(backend, &owner).await? {
            return Ok(());
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Reads the mark for production. If it is that of `dev`, this first makes a running `dev` exit. Every newcomer waits
/// the whole time, because it cannot know when another one has begun.
async fn read_after_dev(backend: &dyn Backend) -> Result<Mark, BackendError> {
    let mut mark = Mark::read(backend).await?;
    while matches!(mark.owner, Owner::Dev | Owner::LeavingDev) {
        if mark.owner == Owner::Dev {
            mark.replace(backend, &Owner::LeavingDev).await?;
            sleep(POLL_INTERVAL).await;
        } else {
            sleep(ANSWER_TIMEOUT).await;
        }

        let stored = Mark::read(backend).await?;
        if stored == mark && stored.owner == Owner::LeavingDev {
            break;
        }
        mark = stored;
    }
    Ok(mark)
}

/// Asks the providers of the owning cluster for a sign of life. Returns the mark if it stays unchanged.
async fn challenge(backend: &dyn Backend, mut mark: Mark) -> Result<Option<Mark>, BackendError> {
    while let Owner::Cluster(tenure) = &mark.owner
        && !tenure.is_challenged
    {
        let challenged = Owner::Cluster(Tenure { is_challenged: true, ..tenure.clone() });
        if mark.replace(backend, &challenged).await? {
            mark = Mark { version: mark.version + 1, owner: challenged };
            break;
        }

        // Another newcomer's challenge serves as well. Any other change is a sign of life.
        sleep(POLL_INTERVAL).await;
        let stored = Mark::read(backend).await?;
        if stored != mark && stored.owner != challenged {
            return Ok(None);
        }
        mark = stored;
    }

    let deadline = Instant::now() + ANSWER_TIMEOUT;
    while Instant::now() < deadline {
        sleep(POLL_INTERVAL).await;
        if Mark::read(backend).await? != mark {
            return Ok(None);
        }
    }
    Ok(Some(mark))
}
