//! The section `[game.kit.economy]`.

use linkstead::settings::Time;

use super::{DAY, TIMES};

section! {
    /// The limits of the ledger and of trades.
    EconomySettings "economy." {
        /// Different assets per holder.
        assets_max: u64 = 2_000, 1..=10_000;
        /// Unique items per holder.
        items_max: u64 = 1_000, 1..=5_000;
        /// Moves per entry. Each unique item is one.
        moves_max: usize = 64, 48..=256;
        /// How long postings are kept at least.
        retention: Time = Time::secs(365 * DAY), TIMES;
        /// The time between scheduled audits.
        audit_interval: Time = Time::secs(DAY), TIMES;
        /// The time after which a scheduled audit replays all postings again.
        full_audit_interval: Time = Time::secs(30 * DAY), TIMES;
        /// The subject of a letter with the part of a reward that did not fit into the inventory.
        overflow_subject: String = "Your inventory was full".to_owned();
        /// Open trades per player.
        trades_max: u64 = 10, 1..=20;
        /// Goods on one side of a trade.
        trade_goods_max: usize = 16, 1..=24;
        /// How long a trade stays open.
        trade_life: Time = Time::secs(600), TIMES;
    }
}
