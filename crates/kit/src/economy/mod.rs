//! Wallets and inventories on a double-entry [`Ledger`], with a [`Shop`], [`Trades`] and an [`Auditor`].

mod audit;
pub(crate) mod catalog;
mod data_check;
mod entry;
mod history;
mod ledger;
mod part;
mod personal;
mod posting;
mod records;
mod requests;
mod shop;
mod starting;
mod support;
mod trades;

use linkstead::prelude::*;

pub use self::audit::{AuditReport, Auditor, Mismatch};
pub use self::catalog::{AssetKind, Catalog, FixedCatalog, Price, Product};
pub use self::entry::{Entry, Holder, Posted};
pub use self::history::DailyFlow;
pub use self::ledger::Ledger;
pub(crate) use self::personal::Economy;
pub use self::records::PostingId;
pub use self::requests::{ShopRequests, TradeRequests, WalletRequests};
pub(crate) use self::shop::Payer;
pub use self::shop::{Shop, ShopError};
pub(crate) use self::starting::StartingAsset;
pub use self::trades::{TradeError, Trades};

/// The errors of the ledger. Clients find them under the module `Wallet`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum LedgerError {
    /// The payer has too little of this asset.
    InsufficientFunds = 1_126_001,
    /// A balance would exceed 2^63 - 1.
    Overflow = 1_126_002,
    /// The game's catalog has no such asset.
    UnknownAsset = 1_126_003,
    /// The amount is 0, or a unique item is not given by its id and the amount 1.
    InvalidGoods = 1_126_004,
    /// The payer does not have this item.
    ItemNotOwned = 1_126_005,
    /// The recipient has too many different assets or unique items.
    InventoryFull = 1_126_006,
    /// The holder is malformed, or cannot be on this side of a move.
    InvalidHolder = 1_126_007,
    /// The entry has no moves or too many.
    InvalidMoveCount = 1_126_008,
    /// The posting or item does not exist, or is no longer kept.
    NotFound = 1_126_009,
    /// The entry has already been reversed.
    AlreadyReversed = 1_126_010,
    /// The entry or item involves an escrow, which only its owner may change.
    InEscrow = 1_126_011,
    /// The catalog has changed this asset to or from unique; change it back, and add an asset with a new name.
    AssetKindChanged = 1_126_012,
    /// The entry is a store purchase; revoke the purchase instead.
    StorePurchase = 1_126_013,
}
