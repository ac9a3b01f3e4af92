//! Argon2id with the library's default cost (19 MiB, two passes), on threads of its own behind a bounded queue.
//!
//! On Linux, a request interrupts a thread of the policy `SCHED_IDLE` at once, but may wait milliseconds for one that
//! is only niced. An idle thread starves on a saturated machine, so a niced worker supervises each and takes over.

use std::time::Duration;

use argon2::password_hash::phc::{Output, ParamsString, PasswordHash, Salt};
use argon2::{Algorithm, Argon2, Block, Params, Version};
use crossbeam::channel::{Receiver, Sender, bounded};
use linkstead::crates::net::machine::random;
use linkstead::crates::node::Placement;
use linkstead::{Error, Result, code};
use tokio::sync::oneshot;
use unicode_normalization::UnicodeNormalization;

use crate::settings::AccountSettings;

/// The time that an idle thread gets for one hash: several times what it needs on a free core.
const IDLE_TIMEOUT: Duration = Duration::from_millis(250);

/// The threads end when this is dropped. A simulated machine has none.
pub(super) struct Hasher(Option<Sender<Job>>);

struct Job {
    input: Input,
    reply: oneshot::Sender<Option<Output>>,
}

#[derive(Clone)]
struct Input {
    password: String,
    /// The salt and the cost.
    recipe: PasswordHash,
}

struct Worker {
    to_idle: Sender<Input>,
    from_idle: Receiver<Option<Output>>,
    /// The idle thread's next output belongs to an earlier input.
    is_idle_late: bool,
    memory: Vec<Block>,
}

impl Hasher {
    pub fn start(settings: &AccountSettings) -> Result<Self> {
        let (sender, jobs) = bounded(settings.hash_queue_max);
        if Placement::current() == Placement::Here {
            return Ok(Self(None));
        }

        for _ in 0..settings.hash_threads {
            let jobs = jobs.clone();
            let (to_idle, inputs) = bounded(1);
            let (outputs, from_idle) = bounded(1);
            let worker = Worker { to_idle, from_idle, is_idle_late: false, memory: Vec::new() };
            let thread = |name: &str| std::thread::Builder::new().name(name.to_owned());
            thread("kit-idle-hash").spawn(move || hash_when_idle(&inputs, &outputs))?;
            thread("kit-passwords").spawn(move || worker.run(&jobs))?;
        }
        Ok(Self(Some(sender)))
    }

    /// Returns the hash in the PHC string format.
    pub async fn hash(&self, password: &str) -> Result<String> {
        let recipe = new_recipe();
        let hash = self.run(password, recipe.clone()).await?;
        assert!(hash.is_some(), "the default parameters accept any password");
        Ok(PasswordHash { hash, ..recipe }.to_string())
    }

    /// Takes as long without a stored hash as with one, so that the time does not reveal which names exist.
    pub async fn verify(&self, password: &str, stored: Option<&str>) -> Result<bool> {
        let stored = stored.and_then(|stored| PasswordHash::new(stored).ok()).unwrap_or_else(new_recipe);
        let hash = self.run(password, stored.clone()).await?;
        // Outputs are compared in constant time.
        Ok(hash.is_some() && hash == stored.hash)
    }

    async fn run(&self, password: &str, recipe: PasswordHash) -> Result<Option<Output>> {
        let input = Input { password: password.to_owned(), recipe };
        let Some(jobs) = &self.0 else { return Ok(input.hash(&mut Vec::new())) };

        let (reply, result) = oneshot::channel();
        let busy = || {
            Error::framework(&code::BUSY, "the queue of game.kit.accounts.hash_queue_max passwords is full")
        };
        jobs.try_send(Job { input, reply }).map_err(|_| busy())?;
        result.await.map_err(|_| busy())
    }
}

fn new_recipe() -> PasswordHash {
    PasswordHash {
        algorithm: Algorithm::Argon2id.ident(),
        version: Some(Version::V0x13.into()),
        params: ParamsString::try_from(Params::default()).expect("the default parameters are valid"),
        salt: Some(Salt::new(&random::<16>()).expect("a salt may have 16 bytes")),
        hash: None,
    }
}

impl Worker {
    fn run(mut self, jobs: &Receiver<Job>) {
        // Only on Linux does it apply to one thread, and a failure is harmless.
        #[cfg(target_os = "linux")]
        let _ = rustix::process::nice(10);
        // A login may have timed out in the queue.
        for job in jobs.iter().filter(|job| !job.reply.is_closed()) {
            let _ = job.reply.send(self.hash(&job.input));
        }
    }

    fn hash(&mut self, input: &Input) -> Option<Output> {
        self.is_idle_late = self.is_idle_late && self.from_idle.try_recv().is_err();
        if !self.is_idle_late && self.to_idle.send(input.clone()).is_ok() {
            match self.from_idle.recv_timeout(IDLE_TIMEOUT) {
                Ok(output) => return output,
                Err(_) => self.is_idle_late = true,
            }
        }
        input.hash(&mut self.memory)
    }
}

/// Ends at once where the policy is unavailable, which leaves all hashes to the worker.
fn hash_when_idle(inputs: &Receiver<Input>, outputs: &Sender<Option<Output>>) {
    if set_idle_policy() {
        let mut memory = Vec::new();
        let _ = inputs.iter().try_for_each(|input| outputs.send(input.hash(&mut memory)));
    }
}

#[cfg(target_os = "linux")]
fn set_idle_policy() -> bool {
    use thread_priority::{NormalThreadSchedulePolicy, ThreadPriority, ThreadSchedulePolicy};
    let idle = ThreadSchedulePolicy::Normal(NormalThreadSchedulePolicy::Idle);
    let thread = thread_priority::thread_native_id();
    // The call also resets the niceness, which fails in a niced process after the policy is set.
    let _ = thread_priority::set_thread_priority_and_policy(thread, ThreadPriority::Min, idle);
    thread_priority::thread_schedule_policy() == Ok(idle)
}

#[cfg(not(target_os = "linux"))]
fn set_idle_policy() -> bool {
    false
}

impl Input {
    /// Returns `None` for an invalid recipe. Reusing `memory` saves thousands of page faults per hash.
    fn hash(&self, memory: &mut Vec<Block>) -> Option<Output> {
        let algorithm = Algorithm::try_from(self.recipe.algorithm.as_str()).ok()?;
        let version = Version::try_from(self.recipe.version?).ok()?;
        let params = Params::try_from(&self.recipe).ok()?;
        let salt = self.recipe.salt.as_ref()?;
        let mut output = vec![0; params.output_len().unwrap_or(Params::DEFAULT_OUTPUT_LEN)];
        memory.resize(params.block_count(), Block::default());
        // Keyboards differ in how they encode the same letters.
        let password: String = self.password.nfkc().collect();
        let argon2 = Argon2::new(algorithm, version, params);
        argon2
            .hash_password_into_with_memory(password.as_bytes(), salt.as_ref(), &mut output, memory)
            .ok()?;
        Output::new(&output).ok()
    }
}

#[cfg(test)]
mod tests {
    use argon2::password_hash::{PasswordHasher, PasswordVerifier};

    use super::*;

    #[tokio::test]
    async fn full_queue_refuses_at_once() {
        let (sender, _jobs) = bounded(1);
        let hasher = Hasher(Some(sender));
        tokio::select! {
            biased;
            _ = hasher.hash("first") => panic!("no thread takes it"),
            second = hasher.hash("second") => assert_eq!(second.unwrap_err().result(0), code::BUSY.result()),
        }
    }

    #[tokio::test]
    async fn reused_memory_gives_the_librarys_hashes() {
        let hasher = Hasher::start(&AccountSettings::default()).unwrap();
        let theirs = Argon2::default().hash_password_with_salt(b"first", &[7; 16]).unwrap().to_string();
        assert!(hasher.verify("first", Some(&theirs)).await.unwrap());
        let ours = hasher.hash("second").await.unwrap();
        Argon2::default().verify_password(b"second", ours.as_str()).unwrap();
    }

    #[test]
    fn worker_takes_over_and_drops_a_late_output() {
        let (to_idle, inputs) = bounded(1);
        let (outputs, from_idle) = bounded(1);
        let mut worker = Worker { to_idle, from_idle, is_idle_late: false, memory: Vec::new() };
        let input = |password: &str| Input { password: password.to_owned(), recipe: new_recipe() };
        let first = worker.hash(&input("right"));
        assert!(first.is_some());
        inputs.recv().unwrap();
        outputs.send(first).unwrap();
        assert_ne!(worker.hash(&input("wrong")), first);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn idle_policy_needs_no_privilege() {
        assert!(std::thread::spawn(set_idle_policy).join().unwrap());
    }
}
