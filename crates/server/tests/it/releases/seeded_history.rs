//! Draws deployments, publications, schedules, approvals, rollbacks, standbys and crashes, and compares the version that
//! players get with the [model](super::model).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::crates::wire::timestamp::format_seconds;
use linkstead::testing::{Cluster, Failure, Result, simulated};
use parking_lot::Mutex;
use serde_json::{Value, json};
use servers::Rng;

use super::model::{self, CODE, Cause, Change, Content, Model};
use super::project::{Project, call, tables};

const STEPS: usize = 60;
const DAY: Duration = Duration::from_secs(86_400);
const FILES: [(&str, &str); 3] =
    [("", ""), ("price.csv", "id,coins\nsword,"), ("hero.csv", "name,visits\ngold,")];

struct World {
    rng: Rng,
    model: Model,
    cluster: Cluster,
    providers: usize,
    projects: Arc<Mutex<BTreeMap<Content, Project>>>,
    /// The folder of the next start.
    image: Arc<Mutex<Content>>,
    is_takeover: Arc<AtomicBool>,
    /// The requests that await an approval.
    requests: Vec<(Change, Value)>,
    first_day: SystemTime,
    day: u64,
    last_value: u32,
    log: Vec<String>,
}

fn project([code, price, hero]: Content) -> Project {
    Project::new(&[
        ("$top", "const prizes = data(Hero, { key: 'name' });"),
        ("$probe", &format!("[{code}, prices.get(tx, 'sword').coins, prizes.get(tx, 'gold').visits]")),
        ("design/price.csv", &format!("{}{price}", FILES[1].1)),
        ("design/hero.csv", &format!("{}{hero}", FILES[2].1)),
    ])
}

impl World {
    async fn start(seed: u64, providers: usize) -> Result<Self> {
        let first = [1, 2, 3];
        let projects = Arc::new(Mutex::new(BTreeMap::new()));
        let image = Arc::new(Mutex::new(first));
        let is_takeover = Arc::new(AtomicBool::new(false));

        let shared = (projects.clone(), image.clone(), is_takeover.clone());
        let builder = Cluster::builder(move || {
            let folder = *shared.1.lock();
            let game = shared.0.lock().entry(folder).or_insert_with(|| project(folder)).game();
            let mut provider = game.provider_with(|kit| kit);
            if shared.2.load(Ordering::Relaxed) {
                provider.note_takeover();
            }
            provider
        });
        let builder = builder.set("game.scripts.fresh_vms", false);
        let cluster = if providers == 1 { builder.exclusive_storage() } else { builder.providers(providers) }
            .start()
            .await?;

        Ok(Self {
            rng: Rng::new(seed),
            model: Model::new(first),
            first_day: cluster.now(),
            cluster,
            providers,
            projects,
            image,
            is_takeover,
            requests: Vec::new(),
            day: 0,
            last_value: 3,
            log: Vec::new(),
        })
    }

    fn pick<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.rng.below(items.len() as u64) as usize]
    }

    fn new_value(&mut self) -> u32 {
        self.last_value += 1;
        self.last_value
    }

    /// Edits the deployed folder, or returns to a folder or a version of the past.
    fn draw_folder(&mut self) -> Content {
        let mut folder = *self.image.lock();
        let versions = &self.model.versions;
        let recent = versions[versions.len().saturating_sub(5)..].to_vec();
        match self.rng.below(6) {
            0 => return self.pick(&self.model.folders.clone()),
            1 => return self.pick(&self.model.versions.clone()),
            // The files of a publication stay in the folder.
            2 | 3 => folder = self.pick(&recent),
            _ => {}
        }
        folder[self.pick(&[0, 1, 2])] = self.new_value();
        folder
    }

    async fn step(&mut self) -> Result {
        match self.rng.below(14) {
            0..=2 => self.deploy(false).await?,
            3 if self.providers == 1 => self.deploy(true).await?,
            3 => self.start_stale_image().await?,
            4 => self.crash().await?,
            5 | 6 => {
                let request = self.request(None).await?;
                self.approve(request).await?;
            }
            7 if self.requests.len() < 2 => {
                let request = self.request(None).await?;
                self.requests.push(request);
            }
            7 => {
                let request = self.requests.remove(self.rng.below(2) as usize);
                self.approve(request).await?;
            }
            8 => self.schedule().await?,
            9 => {
                self.day += 1;
                self.log.push(format!("day {}", self.day));
                self.model.begin_day(self.day);
                self.cluster.advance(DAY).await?;
            }
            10 | 11 => self.roll_back(4).await?,
            _ => {
                let request = self.request(None).await?;
                self.approve(request).await?;
                self.roll_back(2).await?;
            }
        }

        // Sleep: in virtual time, so that a wrong release has its chance too.
        tokio::time::sleep(Duration::from_secs(5)).await;
        self.compare().await
    }

    async fn compare(&self) -> Result {
        let [code, price, hero] = self.model.live();
        let wanted = format!("{code},{price},{hero}");
        let found = call(&*self.cluster.player("eve").await?, "probe").await?;
        assert_eq!(
            found,
            wanted,
            "players get another version than the model has, after:\n{}",
            self.log.join("\n")
        );
        Ok(())
    }

    async fn deploy(&mut self, is_takeover: bool) -> Result {
        let folder = self.draw_folder();
        self.log.push(format!("{} with {folder:?}", if is_takeover { "takeover" } else { "deployment" }));
        let before = std::mem::replace(&mut *self.image.lock(), folder);

        self.is_takeover.store(is_takeover, Ordering::Relaxed);
        for provider in 0..self.providers {
            self.cluster.restart_provider(provider).await?;
        }
        self.is_takeover.store(false, Ordering::Relaxed);

        // A harm waits for consent, which the operator gives in the console.
        let waiting = tables(&self.cluster).await?["release"]["waiting"].clone();
        if let Some(offer) = waiting.as_array().unwrap().iter().find(|entry| entry["bundle"] != "") {
            self.compare().await?;
            self.call_accepting("data.publish", json!({ "hash": offer["bundle"] })).await?;
        }
        self.model.start(folder, before, is_takeover);
        Ok(())
    }

    /// One provider gets an earlier folder, and runs alone for longer than a release waits for the other.
    async fn start_stale_image(&mut self) -> Result {
        let stale = self.pick(&self.model.folders.clone());
        self.log.push(format!("stale image {stale:?}"));
        let current = std::mem::replace(&mut *self.image.lock(), stale);
        self.cluster.restart_provider(1).await?;
        self.cluster.stop_provider(0).await?;
        // Sleep: in virtual time.
        tokio::time::sleep(Duration::from_secs(70)).await;
        self.compare().await?;

        *self.image.lock() = current;
        self.cluster.restart_provider(0).await?;
        self.cluster.restart_provider(1).await
    }

    async fn crash(&mut self) -> Result {
        let provider = self.rng.below(self.providers as u64) as usize;
        self.log.push(format!("crash of {provider}"));
        self.cluster.kill_provider(provider).await?;
        self.cluster.restart_provider(provider).await
    }

    /// Uploads one table, and compares it as the console does.
    async fn request(&mut self, at: Option<String>) -> Result<(Change, Value)> {
        let mut seen = self.model.live();
        for (_, change) in self.model.schedules.iter().filter(|_| at.is_some()) {
            model::apply(&mut seen, *change);
        }
        let part = self.pick(&[1, 2]);
        // The end of a sale has the rows that are live now.
        let is_end = seen[part] != self.model.live()[part] && self.rng.below(2) == 0;
        let to = if is_end { self.model.live()[part] } else { self.new_value() };

        let (file, rows) = FILES[part];
        let piece = json!({ "upload": "a", "file": file, "offset": 0, "base64": BASE64_STANDARD.encode(format!("{rows}{to}")) });
        self.cluster.call_function("data.upload", piece)?.await?;
        let report = self.cluster.call_function("data.check", json!({ "upload": "a", "files": 1 }))?.await?;
        let diff =
            self.cluster.call_function("data.diff", json!({ "to": report["hash"], "at": at }))?.await?;

        let change = Change { part, from: seen[part], to };
        self.log.push(format!("request of {change:?} for {at:?}"));
        Ok((change, json!({ "hash": report["hash"], "base": diff["base"], "at": at })))
    }

    async fn approve(&mut self, (change, arguments): (Change, Value)) -> Result {
        self.log.push(format!("approval of {change:?}"));
        let result = self.call_accepting("data.publish", arguments).await;
        assert_eq!(result.is_ok(), self.model.publish(change), "{result:?}, after:\n{}", self.log.join("\n"));
        Ok(())
    }

    async fn schedule(&mut self) -> Result {
        let day = self.model.schedules.last().map_or(self.day, |(day, _)| *day) + 1;
        // At noon, so that the seconds of the other steps decide nothing.
        let time = self.first_day + DAY * day as u32 - DAY / 2;
        let seconds = time.duration_since(SystemTime::UNIX_EPOCH).unwrap().as_secs();

        let (change, arguments) = self.request(Some(format_seconds(seconds))).await?;
        self.call_accepting("data.publish", arguments).await?;
        self.model.schedules.push((day, change));
        Ok(())
    }

    /// Returns to an earlier one of the latest `versions`.
    async fn roll_back(&mut self, versions: usize) -> Result {
        let count = self.model.versions.len();
        let earliest = count.saturating_sub(versions);
        let at = earliest + self.rng.below((count - earliest - 1).max(1) as u64) as usize;
        let keep_code = self.rng.below(3) == 0;

        let mut next = self.model.versions[at];
        if keep_code {
            next[CODE] = self.model.live()[CODE];
        }
        self.log.push(format!("rollback to {next:?}"));
        self.model.replace(next, Cause::Rollback);
        self.call_accepting("data.rollback", json!({ "version": at + 1, "keep_code": keep_code })).await
    }

    /// Repeats a call with the harms that its refusal names.
    async fn call_accepting(&self, function: &str, mut arguments: Value) -> Result {
        let Err(why) = self.cluster.call_function(function, arguments.clone())?.await else { return Ok(()) };
        let why = Failure::from(why).to_string();
        let names = servers::harm_names(&why);
        if names.is_empty() {
            return Err(Failure::new(why));
        }
        arguments["accept"] = names.into();
        self.cluster.call_function(function, arguments)?.await?;
        Ok(())
    }
}

async fn run(providers: usize) -> Result {
    for seed in servers::rng::seeds(0..1) {
        println!("seed {seed}");
        let mut world = World::start(seed, providers).await?;
        for _ in 0..STEPS {
            world.step().await?;
        }
        let folders = world.projects.lock().len();
        assert!(folders > 3 && world.model.versions.len() > 10, "{folders} folders; {:?}", world.model);
        world.cluster.stop().await?;
    }
    Ok(())
}

#[simulated]
async fn one_process_follows_the_model() -> Result {
    run(1).await
}

#[simulated]
async fn cluster_follows_the_model() -> Result {
    run(2).await
}
