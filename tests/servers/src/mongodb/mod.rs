//! A private MongoDB replica set or sharded cluster.

mod client;
mod faults;
mod member;

use anyhow::{Context, Result};
use serde_json::{Value, json};

pub use client::command;
pub use faults::Fault;
pub use member::Member;

use crate::{Poll, Proxy};

const POLL: Poll = Poll::every_ms(100);

/// The processes of a deployment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// One member.
    ReplicaSet,
    /// One router, one configuration server, and this many shards of one member.
    Sharded(u8),
    /// Two routers, three configuration servers, a shard of three members, and one of one member behind a proxy.
    Redundant,
}

/// A running deployment, killed when it is dropped.
#[derive(Debug, Default)]
pub struct Mongodb {
    pub routers: Vec<Member>,
    /// The members of each replica set with data.
    pub shards: Vec<Vec<Member>>,
    configuration: Vec<Member>,
    proxy: Option<Proxy>,
    /// Further arguments of every process.
    arguments: String,
}

impl Mongodb {
    pub fn start(layout: Layout, arguments: &str) -> Result<Self> {
        let mut this = Self { arguments: arguments.to_owned(), ..Self::default() };
        match layout {
            Layout::ReplicaSet => {
                let members = this.spawn_set("set", "", 1)?;
                initiate("set", &members, None)?;
                this.shards.push(members);
            }
            Layout::Sharded(shards) => {
                this.start_routers(1, 1)?;
                (0..shards).try_for_each(|_| this.add_shard(1, false))?;
            }
            Layout::Redundant => {
                this.start_routers(2, 3)?;
                this.add_shard(3, false)?;
                this.add_shard(1, true)?;
            }
        }
        Ok(this)
    }

    fn spawn_set(&self, name: &str, role: &str, count: usize) -> Result<Vec<Member>> {
        (0..count).map(|_| Member::mongod(&format!("--replSet {name} {role} {}", self.arguments))).collect()
    }

    fn start_routers(&mut self, routers: usize, configuration_servers: usize) -> Result<()> {
        self.configuration = self.spawn_set("configuration", "--configsvr", configuration_servers)?;
        let address = initiate("configuration", &self.configuration, None)?;
        for _ in 0..routers {
            self.routers.push(Member::mongos(&format!("--configdb {address} {}", self.arguments))?);
        }
        self.routers.iter().try_for_each(Member::wait)
    }

    fn add_shard(&mut self, count: usize, is_proxied: bool) -> Result<()> {
        let name = format!("shard-{}", self.shards.len());
        let members = self.spawn_set(&name, "--shardsvr", count)?;
        let mut proxy_port = None;
        if is_proxied {
            proxy_port = Some(self.proxy.insert(Proxy::start(members[0].port)?).port);
        }
        let address = initiate(&name, &members, proxy_port)?;
        self.shards.push(members);
        self.entry().command("admin", &json!({ "addShard": address }).to_string()).map(drop)
    }

    /// Returns the first router, or the member of a replica set.
    pub fn entry(&self) -> &Member {
        self.routers.first().unwrap_or_else(|| &self.shards[0][0])
    }

    pub fn url(&self, database: &str) -> String {
        let others: Vec<_> =
            self.routers.iter().skip(1).map(|router| format!(",{}", router.address())).collect();
        format!("mongodb://{}{}/{database}", self.entry().address(), others.concat())
    }

    pub(crate) fn members(&self) -> impl Iterator<Item = &Member> {
        self.configuration.iter().chain(self.shards.iter().flatten()).chain(&self.routers)
    }

    /// Ends every fault, and waits until all processes respond.
    pub fn heal(&self) -> Result<()> {
        self.proxy.iter().for_each(|proxy| proxy.set(crate::proxy::Way::Open));
        self.members().try_for_each(Member::resume)?;
        self.members().try_for_each(Member::wait)
    }
}

/// Makes the members a replica set, and returns its address.
fn initiate(name: &str, members: &[Member], proxy_port: Option<u16>) -> Result<String> {
    members.iter().try_for_each(Member::wait)?;
    let hosts: Vec<_> =
        members.iter().map(|member| format!("127.0.0.1:{}", proxy_port.unwrap_or(member.port))).collect();
    let listed: Vec<Value> =
        hosts.iter().enumerate().map(|(id, host)| json!({ "_id": id, "host": host })).collect();
    let first = members.first().context("a replica set needs a member")?;
    first.command("admin", &json!({ "replSetInitiate": { "_id": name, "members": listed } }).to_string())?;
    primary(members)?;
    Ok(format!("{name}/{}", hosts.join(",")))
}

fn primary<'a>(members: impl IntoIterator<Item = &'a Member> + Clone) -> Result<&'a Member> {
    let is_primary = |member: &&Member| member.hello().is_ok_and(|hello| hello["isWritablePrimary"] == true);
    POLL.try_blocking_until("a primary is elected", || members.clone().into_iter().find(is_primary))
}
