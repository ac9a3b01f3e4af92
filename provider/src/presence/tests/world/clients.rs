//! The behaviour of the simulated clients, and the game's reliable pushes to them.

use base::{Epoch, LinkSid};

use super::{Attach, Client, LIMITS, Login, Message, World, account, node};
use crate::gateway::link_ref::LinkRef;
use crate::presence::machine::{Attachment, Loss};
use crate::presence::records::StoredPush;
use crate::presence::watch::Cause;

impl World {
    pub(super) fn act(&mut self, at: usize) {
        let (dice, account, client) = (self.below(100), account(at), &self.clients[at]);
        let Some(link) = client.link.clone() else {
            let chance = if client.session.is_some() { 12 } else { 3 };
            if self.has_faults && dice < chance {
                self.connect(at);
            }
            return;
        };
        match (client.waits_until, client.session) {
            (Some(until), _) if until <= self.now => self.close(at, Loss::Closed),
            // An impatient player gives up, and logs in again at once.
            (Some(_), None) if self.has_faults && dice < 10 => {
                self.close(at, Loss::Closed);
                self.connect(at);
            }
            (None, Some(id)) if client.home.is_none() && self.is_reachable(&link) => {
                self.call(at, link, Attach::Again { id })
            }
            (None, Some(_)) if client.home.is_some() => match dice {
                0..15 if !self.sync(&account, &link, self.clients[at].received) => {
                    self.count("fenced");
                    self.close(at, Loss::Kicked);
                }
                _ if !self.has_faults => {}
                15..18 => self.close(at, Loss::Closed),
                // The client notices a loss that its linkd does not.
                18 => {
                    self.providers
                        .iter_mut()
                        .for_each(|provider| provider.end(self.now, &link, Cause::Doubtful));
                    self.close(at, Loss::Closed);
                }
                19..23 => drop(self.transact(|it| it.set_role(&account, &link, (dice > 19).then_some(dice)))),
                23..50 => self.push(dice as usize % self.clients.len()),
                _ => {}
            },
            _ => {}
        }
    }

    fn connect(&mut self, at: usize) {
        let (linkd, sid, secret) = (self.below(2) as usize, LinkSid(self.next()), self.next());
        let link = LinkRef { linkd: node("linkd", linkd), epoch: Epoch(self.linkds[linkd].0), sid };
        // The last client does not resume.
        let (resumes, client) = (at + 1 < self.clients.len(), &mut self.clients[at]);
        let attach = match client.session.filter(|_| resumes) {
            Some(id) => Attach::Resume {
                id,
                offered: client.secrets.clone(),
                next: secret,
                received: client.received,
            },
            None => {
                *client = Client::default();
                Attach::Login(Login {
                    device: (at % 2).to_string(),
                    secret: resumes.then_some(secret),
                    older: Vec::new(),
                })
            }
        };
        client.secrets.insert(0, secret);
        self.call(at, link, attach);
    }

    fn call(&mut self, at: usize, link: LinkRef, attach: Attach) {
        let home = self.below(2) as usize;
        let to = Attachment { account: account(at), link, home: self.providers[home].home.clone() };
        let client = &mut self.clients[at];
        (client.link, client.home) = (Some(to.link.clone()), Some(to.home.clone()));
        client.waits_until = Some(self.now + 3_000);
        self.send(&Message::Attach(to, attach));
    }

    fn push(&mut self, to: usize) {
        let sessions = self.records.accounts.get(&account(to)).cloned().unwrap_or_default();
        for session in sessions.iter().filter(|session| session.is_resumable()) {
            let body = self.next();
            self.sent.entry(session.id).or_default().push(body);
            let push = StoredPush { type_id: 1, body: body.to_le_bytes().into() };
            for outgoing in self.records.queues.entry(session.id).or_default().push(push, LIMITS) {
                session
                    .connection()
                    .into_iter()
                    .for_each(|link| self.send(&Message::Push(link, outgoing.clone())));
            }
        }
    }
}
