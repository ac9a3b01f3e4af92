//! The one value that describes a game. Scripts and Rust modules both produce it. It has no code and no rows.

use std::collections::BTreeMap;
use std::fmt;

use prost::{DecodeError, Message};
use prost_types::{FileDescriptorProto, FileDescriptorSet};

use crate::types::{self, Types, short_name};

/// The declarations of a game, and their messages.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Definition {
    pub(crate) declarations: BTreeMap<(Kind, String), Declaration>,
    pub(crate) types: Types,
}

/// The kind of a declaration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Module,
    /// Also an action or a view.
    Handler,
    Push,
    Error,
    Function,
    Schedule,
    Table,
    Field,
    Index,
    DataTable,
    Column,
    Timer,
    Outbox,
    Job,
    Service,
    Route,
    Hook,
    Match,
    Queue,
}

/// One module, handler, table or other part of a game.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Declaration {
    /// The number by which clients or stored data identify it.
    pub(crate) id: Option<i64>,
    /// Its further options, in any form that changes whenever they do.
    pub(crate) options: String,
    pub(crate) is_unique: bool,
    pub(crate) messages: Vec<Usage>,
}

/// The place of a message in a declaration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Usage {
    /// Such as `request`.
    pub role: String,
    /// The full name; empty for a message without fields.
    pub message: String,
    pub readers: Readers,
}

/// The holder of a message that outlives its version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Readers {
    /// A later version reads it from the storage.
    Storage,
    /// An installed client sends or reads it.
    Clients,
}

impl Definition {
    /// Adds the messages and enums of compiled `.proto` files.
    pub fn add_files<'a>(&mut self, files: impl IntoIterator<Item = &'a FileDescriptorProto>) {
        for file in files {
            types::add_file(&mut self.types, file);
        }
    }

    /// Like [`add_files`](Self::add_files), for an encoded `FileDescriptorSet`.
    ///
    /// # Errors
    ///
    /// Fails if the bytes are no such set.
    pub fn add_compiled(&mut self, compiled: &[u8]) -> Result<(), DecodeError> {
        self.add_files(&FileDescriptorSet::decode(compiled)?.file);
        Ok(())
    }

    /// Returns the full name of the only message with this short name. A name that starts with a dot is a full one.
    pub fn full_name(&self, name: &str) -> Option<String> {
        if let Some(full) = name.strip_prefix('.') {
            return self.types.contains_key(full).then(|| full.to_owned());
        }

        let is_match = |full: &&String| short_name(full) == name && !full.starts_with("google.protobuf.");
        let mut found = self.types.keys().filter(is_match);
        found.next().filter(|_| found.next().is_none()).cloned()
    }

    /// Returns the IDs of its match types.
    pub fn match_ids(&self) -> Vec<i32> {
        let matches = self.declarations.iter().filter(|((kind, _), _)| *kind == Kind::Match);
        matches.filter_map(|(_, declared)| declared.id?.try_into().ok()).collect()
    }

    /// Adds a declaration, or returns the one that has this kind and name.
    pub fn declare(&mut self, kind: Kind, name: impl Into<String>) -> &mut Declaration {
        self.declarations.entry((kind, name.into())).or_default()
    }
}

impl Declaration {
    /// Sets the number by which clients or stored data identify it.
    pub fn id(&mut self, id: impl Into<i64>) -> &mut Self {
        self.id = Some(id.into());
        self
    }

    /// Sets its further options. They are only compared.
    pub fn options(&mut self, options: impl fmt::Debug) -> &mut Self {
        self.options = format!("{options:?}");
        self
    }

    /// Sets whether an index refuses duplicates.
    pub fn unique(&mut self, is_unique: bool) -> &mut Self {
        self.is_unique = is_unique;
        self
    }

    /// Adds a message by its full name, which is empty for a message without fields.
    pub fn message(&mut self, role: &str, message: &str, readers: Readers) -> &mut Self {
        self.messages.push(Usage { role: role.to_owned(), message: message.to_owned(), readers });
        self
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Module => "module",
            Self::Handler => "handler",
            Self::Push => "push",
            Self::Error => "error",
            Self::Function => "function",
            Self::Schedule => "schedule",
            Self::Table => "record table",
            Self::Field => "field",
            Self::Index => "index",
            Self::DataTable => "data table",
            Self::Column => "column",
            Self::Timer => "timer",
            Self::Outbox => "outbox",
            Self::Job => "job",
            Self::Service => "service",
            Self::Route => "route",
            Self::Hook => "hook",
            Self::Match => "match",
            Self::Queue => "queue",
        })
    }
}
