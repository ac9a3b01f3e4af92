//! The section `[game.kit.purchases]`.

use linkstead::embedding::BadSetting;

section! {
    /// The rules of store purchases.
    PurchaseSettings "purchases." {
        /// Whether every account may redeem test purchases.
        sandbox: bool = false;
        /// The account IDs that may always redeem test purchases.
        testers: Vec<String> = Vec::new();
        /// The client versions that may redeem test purchases, such as the one in App Review.
        sandbox_versions: Vec<String> = Vec::new();
        /// Whether a player can move a non-consumable from another account with its receipt.
        restore: bool = false;
        /// How often players can move one purchase within 24 hours.
        restores_per_day: usize = 5, 1..=100;
        /// Whether a refund takes back the goods that the player still has.
        take_back: bool = true;
        /// Bytes of a receipt's proof.
        proof_bytes_max: usize = 16_384, 1..=32_768;
    }
}

impl PurchaseSettings {
    pub(crate) fn check_sandbox(&self) -> Result<(), BadSetting> {
        let why = "every player gets goods for test purchases, which cost nothing; list the testers instead";
        if self.sandbox { Err(BadSetting::new("game.kit", "purchases.sandbox", why)) } else { Ok(()) }
    }

    pub(crate) fn check_sandbox_versions(&self) -> Result<(), BadSetting> {
        if self.sandbox_versions.is_empty() {
            return Ok(());
        }
        let why = "any client can claim such a version and redeem test purchases; empty it after the review";
        Err(BadSetting::new("game.kit", "purchases.sandbox_versions", why))
    }
}
