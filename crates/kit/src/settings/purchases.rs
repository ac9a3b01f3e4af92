//! The section `[game.kit.purchases]`.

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
