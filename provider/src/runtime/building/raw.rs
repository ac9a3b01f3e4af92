//! Adds the modules, tables and pushes that are described at run time.

use base::{Account, TypeId};
use tables::raw::RawMessage;
use wire::Level;

use super::setup::Setup;
use crate::dispatch::raw::{RawHandlers, RawModule};
use crate::gateway::broadcast::{self, Audience};
use crate::gateway::link_ref::LinkRef;
use crate::gateway::{send, size_limits};
use crate::presence::handle::{Presence, Recipient};
use crate::presence::service::Service;
use crate::runtime::startup::start::Builder;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;

/// The receivers of [`Presence::push_raw`].
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Receivers<'a> {
    /// One connection.
    Link(&'a LinkRef),
    /// The sessions of these accounts.
    Accounts(&'a [Account]),
    /// The members of a channel.
    Channel(&'a str),
    /// Every client.
    Everyone,
}

impl Builder {
    /// Adds a module whose sessions may move between providers. `fill` adds its handlers once, at the start.
    pub fn raw_module(
        mut self,
        module: RawModule,
        fill: impl FnOnce(&Setup, &mut RawHandlers) -> Result<()> + Send + 'static,
    ) -> Self {
        self.push_messages.extend(module.named_pushes());
        self.modules.push(module.descriptor);
        self.movable.push(module.descriptor.id);
        self.details.push(module.details());
        self.makes
            .push(Box::new(move |setup, table| table.add_raw(&module, |handlers| fill(setup, handlers))));
        self
    }

    /// Returns the modules that were added so far.
    #[doc(hidden)]
    pub fn added_modules(&self) -> &[Descriptor] {
        &self.modules
    }

    /// Runs `open` once at the start, for tables, timers and services that belong to no module. `name` labels its error.
    pub fn raw_setup(
        mut self,
        name: &'static str,
        open: impl FnOnce(&Setup) -> Result<()> + Send + 'static,
    ) -> Self {
        let failed = move |error: Error| StartError::Module { name, why: error.to_string() };
        self.makes.push(Box::new(move |setup, _| open(setup).map_err(failed)));
        self
    }
}

impl Setup {
    /// Returns whether the provider runs under `dev` or `simulate`, or in a test cluster.
    pub fn is_development(&self) -> bool {
        self.parts.common.game.is_development
    }

    /// Returns the port on loopback at which a debugger attaches to the rules of rooms.
    #[doc(hidden)]
    pub fn inspect_port(&self) -> Option<u16> {
        self.parts.common.game.inspect_port
    }
}

impl Presence {
    /// Sends an encoded push after the commit.
    ///
    /// # Errors
    ///
    /// `LIMIT` if it is too large. For accounts and channels, as [`push_all`](Self::push_all) and [`publish`](Self::publish).
    pub fn push_raw(
        &self,
        tx: &mut tables::Tx,
        to: Receivers<'_>,
        type_id: TypeId,
        push: &RawMessage,
    ) -> Result<()> {
        let bytes = push.bytes.len();
        match to {
            Receivers::Link(_) | Receivers::Accounts(_) => size_limits::check_push(bytes)?,
            Receivers::Channel(_) | Receivers::Everyone => size_limits::check_broadcast(&self.0, bytes)?,
        }

        let gateways = self.0.clone();
        let frame = send::whole(type_id, push);
        let links = match to {
            Receivers::Link(link) => vec![link.clone()],
            Receivers::Accounts(accounts) => {
                Service::of(&self.0)?.links(tx, &accounts.iter().map(Recipient::from).collect::<Vec<_>>())?
            }
            Receivers::Channel(channel) => return self.publish_frame(tx, channel, Level::Normal, frame),
            Receivers::Everyone => {
                tx.add_effect(move || {
                    _ = broadcast::cast(&gateways, Audience::Everybody, Level::Normal, &frame)
                });
                return Ok(());
            }
        };

        tx.add_effect(move || _ = crate::api::links::Links(gateways).send_all(&links, Level::Normal, &frame));
        Ok(())
    }
}
