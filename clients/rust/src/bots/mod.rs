//! Bots: many scripted players in one process, with assertions, percentiles and a summary.
//!
//! A scenario is one round of play. Every bot connects, plays rounds until the time is up, finishes the round it is in
//! and leaves; the run then ends by itself.
//!
//! ```no_run
//! use linkstead_client::bots::{self, Bot, Failure, Plan, Scenario};
//! # use wire::Rpc;
//! # #[derive(Clone, PartialEq, prost::Message)]
//! # struct Post { #[prost(string, tag = "1")] text: String }
//! # #[derive(Clone, PartialEq, prost::Message)]
//! # struct Posted { #[prost(string, tag = "1")] text: String }
//! # impl wire::Push for Posted {
//! #     const TYPE_ID: base::TypeId = base::TypeId(0x2_0000_0001);
//! #     const NAME: &'static str = "Rooms.Posted";
//! # }
//! # struct Rooms;
//! # impl Rooms { const POST: Rpc<Post, ()> = Rpc::new(2, 1, "Rooms.post"); }
//! struct Talker;
//!
//! impl Scenario for Talker {
//!     async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
//!         bot.request(Rooms::POST, Post { text: "hello".into() }).await?;
//!         let posted: Posted = bot.push(std::time::Duration::from_secs(2)).await?;
//!         bot.check(posted.text == "hello", "the text comes back")?;
//!         bot.think().await;
//!         Ok(())
//!     }
//! }
//!
//! # async fn example() {
//! let plan = Plan { bots: 200, seconds: 10, ..Plan::new("127.0.0.1:7710") };
//! let summary = bots::run(Talker, plan).await;
//! assert!(summary.passed(), "{:?}", summary.failures);
//! # }
//! ```
//!
//! | module | purpose |
//! |---|---|
//! | [`plan`] | number of bots, ramp-up and duration |
//! | [`bot`] | one player, as its scenario sees it |
//! | [`random`] | per-bot random numbers |
//! | `run` | starts, ramps and ends a run |
//! | `faults` | a run during which requests may fail, for simulations |
//! | [`summary`] | the results |
//! | `matches` | steps in matches and zones |
//! | `tally` | counters and histograms during the run |
//! | `progress` | the progress bar |

pub mod bot;
mod faults;
mod matches;
pub mod plan;
mod progress;
pub mod random;
mod run;
pub mod summary;
mod tally;

pub use bot::{Bot, Failure};
#[doc(hidden)]
pub use faults::Faults;
pub use plan::{Plan, Tokens};
pub use random::Random;
#[doc(hidden)]
pub use run::run_with;
pub use run::{run, run_over};
pub use summary::{Step, Summary};

/// The behaviour of bots. One value serves all bots of a run, so its fields are their shared state.
pub trait Scenario: Send + Sync + 'static {
    /// Plays one round; repeated until the time is up. A long round should check [`Bot::is_over`]
    /// periodically.
    ///
    /// An error ends this bot and is listed in the summary; the others continue.
    fn run(&self, bot: &mut Bot) -> impl Future<Output = Result<(), Failure>> + Send;
}
