//! `linkstead up`: a whole cluster in this process, started in the documented order and stopped in its reverse.

mod certs;
mod storage;
mod web;

use std::path::PathBuf;

use bazaar::audit::Audit;
use dev::cluster::{Cluster, ProviderPlan, run_in_foreground};
use dev::interrupted;
use dev::web::{Page, PageListener, Web};
use dev::{Auth, Plan, Ports, Progress, Services};
use node::config::{Log, LogFormat};
use node::tickets::TicketIssuer;

use crate::game::Game;
use crate::{Failed, bot, ticket};
use storage::GameStorage;

/// Options of `up`.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    /// Number of service managers. Three tolerate one failure, five tolerate two.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=7))]
    pub service_managers: u16,
    /// Number of gateways.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub linkds: u16,
    /// Number of global caches. Three tolerate one failure, five tolerate two.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=7))]
    pub global_caches: u16,
    /// Number of providers.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub providers: u16,
    /// Number of control instances, which serve the console. The providers are spread over them.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u16).range(..=9))]
    pub controls: u16,
    /// The example game to serve, or `none` for a cluster that your own providers join.
    #[arg(long, value_enum, default_value_t = Served::Tavern)]
    pub game: Served,
    /// A directory that persists the records of the bazaar, leaderboard or skirmish across restarts. Without it, they are lost on exit.
    #[arg(long)]
    pub data_dir: Option<PathBuf>,
    /// Number of bots to run. The cluster stops when they finish.
    #[arg(long)]
    pub bots: Option<u32>,
    /// How long the bots play.
    #[arg(long, default_value_t = 10)]
    pub seconds: u64,
    /// Seed for the bots' random choices.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How players log in: unauthenticated, or with tickets signed by an in-memory key. The web page gets a
    /// ticket for any name.
    #[arg(long, value_enum, default_value_t = AuthMode::Open)]
    pub auth: AuthMode,
    /// Also accept QUIC and WebTransport, which the skirmish's page then uses. Needs the cargo feature `quic`.
    #[arg(long)]
    quic: bool,
    /// Print only the bots' summary, as one JSON object.
    #[arg(long)]
    pub json: bool,
    /// Base port. Ops ports start at +0, gateways use +10 to +12, the service manager +20 (Raft +21), the
    /// global cache +30 (Raft +31), the provider mesh +40 and the control plane +50 to +52. 0 picks free ports.
    #[arg(long, default_value_t = 7700)]
    pub base_port: u16,
    /// A certificate directory, filled if empty, so that other processes can join. Without it, certificates
    /// exist only in memory and no other process can join; `--game none` then uses plaintext on loopback.
    #[arg(long)]
    pub certs: Option<PathBuf>,
    /// Address of the web page of the tavern or the skirmish, or `off`. Defaults to the base port +80.
    #[arg(long, value_name = "ADDR|off")]
    web: Option<Web>,
    /// Log filter for standard error. The default hides the warnings that the service manager is in-memory and
    /// that logins are open.
    #[arg(
        long,
        default_value = "warn,service_manager=error,linkd::auth::config=error,tables::operator=info"
    )]
    pub log: String,
}

/// How players of `up` log in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum AuthMode {
    Open,
    Ticket,
}

/// The game that `up` serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Served {
    /// Chat rooms.
    Tavern,
    /// Coins, items and a market, stored in records.
    Bazaar,
    /// A ranking of each player's best score.
    Leaderboard,
    /// Authoritative matches in a top-down arena.
    Skirmish,
    /// No providers.
    None,
}

impl Options {
    fn game(&self) -> Option<Game> {
        match self.game {
            Served::Tavern => Some(Game::Tavern),
            Served::Bazaar => Some(Game::Bazaar),
            Served::Leaderboard => Some(Game::Leaderboard),
            Served::Skirmish => Some(Game::Skirmish),
            Served::None => None,
        }
    }

    /// Refuses the flags that need a game, if there is none.
    fn check(&self) -> Result<(), Failed> {
        let why = match self {
            Self { quic: true, .. } if !cfg!(feature = "quic") => {
                "--quic: this program was built without QUIC; build it with `--features quic`"
            }
            _ if self.game().is_some() => return Ok(()),
            Self { bots: Some(_), .. } => {
                "--bots: `--game none` has no bots; run your game's with `GAME bots`"
            }
            Self { data_dir: Some(_), .. } => {
                "--data-dir: `--game none` has no records; your providers store them"
            }
            Self { auth: AuthMode::Ticket, .. } => {
                "--auth: with `--game none`, no page or bot can get a ticket"
            }
            _ => return Ok(()),
        };
        Err(Failed::Usage(why.to_owned()))
    }
}

/// Runs until the bots have ended or a signal comes.
pub async fn run(options: Options) -> Result<(), Failed> {
    options.check()?;
    let progress = Progress::unless_json(options.json);
    let mut plan = Plan::new(Ports::new(options.base_port), progress);
    (plan.service_managers, plan.global_caches) = (options.service_managers, options.global_caches);
    plan.linkds = options.linkds;
    plan.linkd.quic.enabled = options.quic;
    plan.credentials = certs::credentials(&options, &plan.cluster)?;
    let mut issuer = None;
    if options.auth == AuthMode::Ticket {
        let signer = ticket::new_signer(1)?;
        plan.linkd.auth = Some(Auth::Ticket);
        plan.ticket_keys = vec![signer.public()];
        issuer = Some(TicketIssuer::new(signer, &plan.cluster));
    }
    let storage = GameStorage::open(options.game(), options.data_dir.as_deref(), progress).await?;
    let play = async |addrs: String| {
        let Some((game, bots)) = options.game().zip(options.bots) else {
            return std::future::pending().await;
        };
        game.play(linkstead::launch::plan(&addrs, bots, options.seconds, options.seed, issuer.clone())).await
    };
    let log = Log { level: options.log.clone(), format: LogFormat::Text };
    let starting = Box::pin(start(&options, plan, &storage, issuer.clone()));
    let summary = run_in_foreground(log, &[], starting, play).await?;
    let audit = storage.audit().await?;
    if let Some(audit) = &audit {
        progress.line(&format!("audit             {audit}"));
    }
    match summary {
        Some(summary) => bot::report(&summary, audit.as_ref(), options.json)?,
        None => interrupted(options.bots)?,
    }
    check(audit.as_ref())
}

async fn start(
    options: &Options,
    mut plan: Plan,
    storage: &GameStorage,
    issuer: Option<TicketIssuer>,
) -> Result<(Cluster, Option<Page>), dev::Error> {
    let web = options.web.unwrap_or(Web::At(plan.ports.web()));
    let files = options.game().map(web::files).unwrap_or_default();
    let providers = ProviderPlan::new(storage.storage());

    plan.holds_clients = true;
    let mut services = Services::start(plan).await?;
    services.start_controls(options.controls, options.data_dir.as_deref()).await?;
    // A provider that can be crashed has only one thread, which would distort the figures of bots.
    let cluster = if options.game == Served::Skirmish && web != Web::Off && options.bots.is_none() {
        Cluster::start_crashable(services, skirmish::provider, options.providers, providers).await?
    } else {
        let games = (0..options.providers).filter_map(|_| Some(options.game()?.provider())).collect();
        Cluster::start(services, games, &providers).await?
    };

    let listener = PageListener::bind(if files.is_empty() { Web::Off } else { web })?;
    let page = listener.map(|listener| web::serve(listener, files, &cluster, issuer)).transpose()?;
    greet(cluster.services(), page.as_ref(), options);
    Ok((cluster, page))
}

/// Fails if the audit found lost or duplicated goods.
fn check(audit: Option<&Audit>) -> Result<(), Failed> {
    match audit {
        Some(audit) if !audit.holds() => Err(Failed::Running(anyhow::anyhow!("the audit failed: {audit}"))),
        _ => Ok(()),
    }
}

fn greet(services: &Services, page: Option<&Page>, options: &Options) {
    let (addrs, progress) = (services.client_addrs(), services.plan().progress);
    progress.line("");
    progress.line(&format!("the cluster is up; clients connect to {}", addrs.join(" or ")));
    if let Some(hash) = services.quic_certificate_hash() {
        progress.line(&format!("  QUIC:   the same ports over UDP; certificate hash {hash}"));
    }
    // The chat in a terminal has no ticket.
    if let (Some(addr), AuthMode::Open, Served::Tavern) = (addrs.first(), options.auth, options.game) {
        progress.line(&format!("  play:   cargo run -p tavern -- chat NAME --addr {addr}"));
    }
    if options.game == Served::None {
        let security = match &options.certs {
            Some(dir) => format!("--set node.tls.dir={} --set node.id=game-1", crate::new::shell_word(dir)),
            None => "--set node.insecure=true".to_owned(),
        };
        let service_manager = services.service_manager_addrs().join(",");
        let control = services.control_addr(0).map(|addr| format!(" --set provider.control.address={addr}"));
        let control = control.unwrap_or_default();
        progress.line(&format!(
            "  join:   GAME {security} --set node.service_manager={service_manager}{control}"
        ));
        progress.line(
            "          each further provider needs its own provider.server_id and node.ops, and shares",
        );
        progress.line("          records only through a database server");
    }
    if let Some(page) = page {
        progress.line(&format!("  page:   http://{}", page.addr));
    }
    for (label, url) in services.console_links() {
        progress.line(&format!("  {label:<7} {url}"));
    }
    if let Some(ops) = services.ops_addr() {
        progress.line(&format!("  status: linkstead status --ops {ops}"));
    }
    progress.line("  stop:   Ctrl-C; press it again to skip the waits");
}
