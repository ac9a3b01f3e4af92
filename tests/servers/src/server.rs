//! A running database server with its own port and directory.

use std::process::Command;

use anyhow::{Context, Result};
use tempfile::TempDir;

use crate::disk::Disk;
use crate::mongodb::{Member, Mongodb};
use crate::program::{command, find, give, run};
use crate::supervisor::{OnExit, Supervisor};
use crate::{Kind, install, variant};

/// Limits the wait for killed processes, which may be blocked in the kernel. A round takes milliseconds.
const KILL_ROUNDS_MAX: u32 = 1_000;

/// Killed when it is dropped. If it exits by itself, the test fails at once. Once the test has
/// [killed](Self::kill) it, such an exit is logged instead, and the server is restarted.
#[derive(Debug)]
pub struct Server {
    pub kind: Kind,
    /// The port for clients, which is that of PgBouncer if there is one.
    pub port: u16,
    own_port: u16,
    /// Further arguments of the server.
    arguments: Vec<String>,
    dir: TempDir,
    /// Whether it serves TLS.
    proven: bool,
    /// `None` for the machine's disk.
    disk: Option<Disk>,
    /// The network namespace that it runs in, and its address there; `None`: the machine's own, on loopback.
    network: Option<(String, String)>,
    on_exit: OnExit,
    child: Option<Supervisor>,
    pooler: Option<Supervisor>,
    /// It takes the place of the child.
    pub mongodb: Option<Mongodb>,
}

impl Server {
    /// Starts an empty server.
    ///
    /// # Errors
    ///
    /// Fails if its package is not installed or it does not start.
    pub fn start(kind: Kind) -> Result<Self> {
        let mut server = Self::reserved(kind)?;
        if let Kind::Mongodb(layout) = kind {
            server.port = server.mongodb.insert(Mongodb::start(layout, "")?).entry().port;
            return Ok(server);
        }
        run(Command::new("cp").arg("-a").arg(install::template(kind)?).arg(server.data()))?;
        server.run()?;
        Ok(server)
    }

    /// Starts a server that requires TLS, with this PEM certificate and key.
    pub fn start_proven(kind: Kind, certificate: &str, key: &str) -> Result<Self> {
        let mut server = Self::reserved(kind)?;
        run(Command::new("cp").arg("-a").arg(install::template(kind)?).arg(server.data()))?;
        for (name, text) in [("tls.pem", certificate), ("tls.key", key)] {
            let path = server.dir.path().join(name);
            std::fs::write(&path, text)?;
            run(Command::new("chmod").arg("600").arg(&path))?;
            give(kind, &path)?;
        }
        if kind == Kind::Postgres {
            // Reject plaintext connections.
            let rules = "hostssl all all 127.0.0.1/32 trust\n";
            std::fs::write(server.data().join("pg_hba.conf"), rules)?;
        }
        (server.proven, server.port) = (true, server.own_port);
        server.run()?;
        Ok(server)
    }

    /// Starts a PostgreSQL in a network namespace, which trusts every client of its subnet. Needs root, and
    /// is reachable only through its [`url`](Self::url).
    pub fn start_in(namespace: &str, address: &str) -> Result<Self> {
        let mut server = Self::reserved(Kind::Postgres)?;
        run(Command::new("cp").arg("-a").arg(install::template(server.kind)?).arg(server.data()))?;
        std::fs::write(server.data().join("pg_hba.conf"), "host all all samenet trust\n")?;
        server.port = server.own_port;
        server.network = Some((namespace.to_owned(), address.to_owned()));
        server.run()?;
        Ok(server)
    }

    /// Starts a server on its own disk of this size in MiB. Needs root. It may exit when the disk is full;
    /// see [`run_if_exited`](Self::run_if_exited).
    pub fn on_small_disk(kind: Kind, mib: u32) -> Result<Self> {
        let mut server = Self::reserved(kind)?;
        server.on_exit = OnExit::Ignore;
        server.disk = Some(Disk::mount(kind, server.data(), mib)?);
        server.run()?;
        Ok(server)
    }

    /// Reserves an empty directory and a port.
    fn reserved(kind: Kind) -> Result<Self> {
        let dir = tempfile::Builder::new().prefix(&format!("linkstead-{}-", kind.name())).tempdir()?;
        let own_port = net::port::reserve()?.port();
        let pooled = kind == Kind::Postgres && variant::pgbouncer();
        let port = if pooled { net::port::reserve()?.port() } else { own_port };
        let server = Self {
            kind,
            port,
            own_port,
            arguments: Vec::new(),
            dir,
            proven: false,
            disk: None,
            network: None,
            on_exit: OnExit::Fail,
            child: None,
            pooler: None,
            mongodb: None,
        };
        // The server's user must be able to traverse it.
        run(Command::new("chmod").arg("755").arg(server.dir.path()))?;
        Ok(server)
    }

    /// Starts a synchronous standby of this PostgreSQL. Commits then wait for the standby.
    pub fn standby(&self) -> Result<Self> {
        anyhow::ensure!(self.kind == Kind::Postgres, "only PostgreSQL");
        let mut standby = Self::reserved(self.kind)?;
        std::fs::create_dir(standby.data())?;
        run(Command::new("chmod").arg("700").arg(standby.data()))?;
        give(self.kind, standby.dir.path())?;
        let mut copy = command(self.kind, "pg_basebackup")?;
        copy.args(["-h", "127.0.0.1", "-p", &self.own_port.to_string(), "-U", "linkstead"]);
        copy.args(["-X", "stream", "-c", "fast", "-R"]);
        run(copy.arg("-D").arg(standby.data()).current_dir("/"))?;
        standby.run()?;
        self.sql("postgres", "alter system set synchronous_standby_names = '*'")?;
        self.sql("postgres", "select pg_reload_conf()")?;
        Ok(standby)
    }

    /// Promotes a standby.
    pub fn promote(&self) -> Result<()> {
        self.sql("postgres", "select pg_promote()").map(drop)
    }

    fn data(&self) -> std::path::PathBuf {
        self.dir.path().join("data")
    }

    /// Restarts the server after [`kill`](Self::kill).
    pub fn run(&mut self) -> Result<()> {
        if let Some(cluster) = &self.mongodb {
            return cluster.heal();
        }
        let mut command = self.command()?;
        command.args(&self.arguments);
        self.child = Some(Supervisor::start(command, Some(self.kind.ready()), self.on_exit)?);
        if self.port != self.own_port && self.pooler.is_none() {
            let pgbouncer = variant::pgbouncer_command(self.dir.path(), self.port, self.own_port)?;
            self.pooler = Some(Supervisor::start(pgbouncer, Some("process up"), OnExit::Fail)?);
        }
        Ok(())
    }

    /// Restarts the server if it has exited by itself.
    pub fn run_if_exited(&mut self) -> Result<()> {
        if self.child.as_ref().context("it does not run")?.has_exited() { self.run() } else { Ok(()) }
    }

    /// Kills the server and starts it with these further arguments, separated by spaces.
    pub fn restart_with(&mut self, arguments: &str) -> Result<()> {
        self.kill();
        self.arguments = arguments.split_whitespace().map(str::to_owned).collect();
        self.run()
    }

    /// Stops the server cleanly.
    pub fn shut_down(&mut self) -> Result<()> {
        let supervisor = self.child.take().context("it does not run")?;
        let mut child = supervisor.release().context("it does not run")?;
        // On SIGTERM, PostgreSQL would wait for its clients.
        let signal = if self.kind == Kind::Postgres { "INT" } else { "TERM" };
        child.try_signal(signal)?;
        child.wait()?;
        Ok(())
    }

    /// Adds a user with a password and access to `database`. Clients then bypass any PgBouncer.
    pub fn add_user(&mut self, database: &str, user: &str, password: &str) -> Result<()> {
        if self.kind == Kind::Mariadb {
            let create = format!("create user {user} identified by '{password}'");
            return self.sql(database, &format!("{create}; grant all on {database}.* to {user}")).map(drop);
        }
        self.sql(database, &format!("create user {user} superuser password '{password}'"))?;
        let file = self.data().join("pg_hba.conf");
        let rules =
            format!("host all {user} 127.0.0.1/32 scram-sha-256\n{}", std::fs::read_to_string(&file)?);
        std::fs::write(file, rules)?;
        self.port = self.own_port;
        self.shut_down()?;
        self.run()
    }

    fn command(&self) -> Result<Command> {
        let (data, dir) = (self.data(), self.dir.path());
        let (data, dir) =
            (data.to_str().context("the path is not UTF-8")?, dir.to_str().context("the path is not UTF-8")?);
        let mut server = command(self.kind, self.kind.program())?;
        server.current_dir("/");
        match self.kind {
            Kind::Postgres => {
                give(self.kind, &self.data())?;
                let port = self.own_port.to_string();
                let listen = format!("listen_addresses={}", self.address());
                server.args(["-D", data, "-p", &port, "-c", &listen]);
                server.args(["-c", "unix_socket_directories=", "-c", "shared_buffers=64MB"]);
                server.args([
                    "-c",
                    "max_wal_size=64MB",
                    "-c",
                    "min_wal_size=8MB",
                    "-c",
                    "log_min_messages=log",
                ]);
            }
            Kind::Mongodb(_) => anyhow::bail!("MongoDB is not a single process"),
            Kind::Mariadb => {
                give(self.kind, self.dir.path())?;
                server.args(["--no-defaults", "--bind-address=127.0.0.1", "--innodb-buffer-pool-size=64M"]);
                if self.arguments.is_empty() {
                    server.arg("--skip-log-bin");
                }
                server.arg(format!("--datadir={data}")).arg(format!("--port={}", self.own_port));
                server.arg(format!("--socket={dir}/socket")).arg(format!("--pid-file={dir}/pid"));
                // At its start, a server deletes the temporary tables that it finds there, also those of others.
                server.arg(format!("--tmpdir={dir}"));
                match variant::mysqld() {
                    Some(_) => server.args([
                        "--mysqlx=0",
                        "--performance-schema=0",
                        "--innodb-redo-log-capacity=16M",
                    ]),
                    None => server.args(["--skip-name-resolve", "--innodb-log-file-size=16M"]),
                };
            }
        }
        if self.proven {
            let tls = match self.kind {
                Kind::Postgres => "-cssl_cert_file={}/tls.pem -cssl_key_file={}/tls.key -cssl=on",
                _ => "--ssl-cert={}/tls.pem --ssl-key={}/tls.key --require-secure-transport=ON",
            };
            server.args(tls.replace("{}", dir).split(' '));
        }
        if let Some((namespace, _)) = &self.network {
            let mut there = Command::new("ip");
            there.args(["netns", "exec", namespace]).arg(server.get_program()).args(server.get_args());
            server = there;
            server.current_dir("/");
        }
        match &self.disk {
            None => Ok(server),
            Some(disk) => Ok(disk.enter(&server)),
        }
    }

    /// Where it listens.
    fn address(&self) -> &str {
        self.network.as_ref().map_or("127.0.0.1", |(_, address)| address)
    }

    /// Fills its disk with a file, or takes the file away. On a disk of its own only.
    pub fn fill_disk(&self, full: bool) -> Result<()> {
        self.disk.as_ref().context("it has no disk of its own")?.fill(full)
    }

    /// Returns the URL of a database.
    pub fn url(&self, database: &str) -> String {
        self.mongodb
            .as_ref()
            .map_or_else(|| self.url_at(self.port, database), |cluster| cluster.url(database))
    }

    /// Returns the URL through another port, such as a proxy's.
    pub fn url_at(&self, port: u16, database: &str) -> String {
        match self.kind {
            Kind::Postgres if self.network.is_some() => {
                format!("postgres://linkstead@{}:{port}/{database}?sslmode=disable", self.address())
            }
            Kind::Postgres => format!("postgres://linkstead@{}:{port}/{database}", self.address()),
            Kind::Mariadb => format!("mysql://root@127.0.0.1:{port}/{database}"),
            Kind::Mongodb(_) => format!("mongodb://127.0.0.1:{port}/{database}?directConnection=true"),
        }
    }

    /// Makes an empty database.
    pub fn create(&self, database: &str) -> Result<String> {
        let create = format!("create database {database}");
        match self.kind {
            Kind::Postgres => self.sql("postgres", &create)?,
            Kind::Mariadb => self.sql("mysql", &create)?,
            Kind::Mongodb(_) => self.sql(database, r#"{"dropDatabase": 1}"#)?,
        };
        Ok(self.url(database))
    }

    /// Runs statements with the server's own client and returns the rows, tab-separated. MongoDB takes and returns JSON.
    pub fn sql(&self, database: &str, statements: &str) -> Result<String> {
        let port = self.own_port.to_string();
        let mut client = match self.kind {
            Kind::Mongodb(_) => {
                return Ok(crate::mongodb::command(&self.url(database), database, statements)?.to_string());
            }
            Kind::Postgres => {
                let mut psql = Command::new(find("psql")?);
                psql.args(["-XqAt", "-F", "\t", "-v", "ON_ERROR_STOP=1", "-h", "127.0.0.1", "-p", &port]);
                psql.args(["-U", "linkstead", "-d", database, "-c", statements]);
                psql
            }
            Kind::Mariadb => {
                let mut mariadb = Command::new(find("mariadb")?);
                mariadb.args(["--no-defaults", "-N", "-B", "-h", "127.0.0.1", "-P", &port, "-u", "root"]);
                mariadb.args(["-e", statements, database]);
                if self.proven {
                    mariadb.arg("--ssl");
                }
                mariadb
            }
        };
        run(&mut client)
    }

    /// `kill -9` of all of it.
    pub fn kill(&mut self) {
        self.mongodb.iter().flat_map(Mongodb::members).for_each(Member::kill);
        // Frozen, it cannot replace its children. It may have exited already.
        let _ = self.signal("STOP");
        if self.on_exit == OnExit::Fail {
            self.on_exit = OnExit::Restart;
        }
        let supervisor = self.child.take();
        let Some(mut child) = supervisor.as_ref().and_then(Supervisor::release) else { return };
        // PostgreSQL refuses to start while an old child has its shared memory, so repeat until only zombies remain.
        let mut kill = Command::new("pkill");
        kill.args(["-KILL", "--runstates", "R,S,D,T", "-P", &child.id().to_string()]);
        for _ in 0..KILL_ROUNDS_MAX {
            if !kill.status().is_ok_and(|status| status.success()) {
                break;
            }
        }
        child.kill();
    }

    /// Returns the id of the server's main process, if it runs.
    pub fn pid(&self) -> Option<u32> {
        self.child.as_ref().and_then(Supervisor::id)
    }

    /// Pins the server and its future children to the first core, for latency benchmarks.
    pub fn pin(&self) -> Result<()> {
        let pid = self.pid().context("it does not run")?.to_string();
        run(Command::new("taskset").args(["--all-tasks", "--cpu-list", "--pid", "0", &pid]))?;
        Ok(())
    }

    /// Sends `STOP` or `CONT` to all its processes.
    pub fn signal(&self, name: &str) -> Result<()> {
        if let Some(cluster) = &self.mongodb {
            return cluster.members().try_for_each(|member| member.signal(name));
        }
        self.child.as_ref().context("it does not run")?.signal(name)?;
        let pid = self.pid().context("it does not run")?.to_string();
        // There may be no children.
        let _ = Command::new("pkill").args([&format!("-{name}"), "-P", &pid]).status();
        Ok(())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
        self.pooler = None;
    }
}
