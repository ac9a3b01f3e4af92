//! The kinds of database servers.

use crate::mongodb::Layout;

/// A kind of server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Postgres,
    Mariadb,
    Mongodb(Layout),
}

impl Kind {
    pub const SHARDED: Kind = Kind::Mongodb(Layout::Sharded(2));
    pub const REPLICA_SET: Kind = Kind::Mongodb(Layout::ReplicaSet);

    /// Returns the SQL servers, or MongoDB if `LINKSTEAD_TEST_MONGODB` is set.
    pub fn selected() -> Vec<Kind> {
        match crate::variant::mongodb() {
            Some(_) => vec![Self::SHARDED],
            None => vec![Kind::Postgres, Kind::Mariadb],
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Kind::Postgres => "postgres",
            Kind::Mariadb => "mariadb",
            Kind::Mongodb(_) => "mongodb",
        }
    }

    pub(crate) fn program(self) -> &'static str {
        match self {
            Kind::Postgres => "postgres",
            Kind::Mariadb => "mariadbd",
            Kind::Mongodb(_) => "mongod",
        }
    }

    /// The Debian user that runs it.
    pub(crate) fn user(self) -> &'static str {
        match self {
            Kind::Postgres => "postgres",
            Kind::Mariadb => "mysql",
            Kind::Mongodb(_) => "nobody",
        }
    }

    /// The log text that signals readiness.
    pub(crate) fn ready(self) -> &'static str {
        match self {
            // Also matches a standby, which accepts read-only connections.
            Kind::Postgres => "database system is ready to accept",
            Kind::Mariadb => "ready for connections",
            Kind::Mongodb(_) => "Waiting for connections",
        }
    }
}
