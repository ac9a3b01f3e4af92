//! The section `[game.kit.purchases]`.

section! {
    /// The rules of store purchases.
    PurchaseSettings "purchases." {
        /// Whether every account may redeem test purchases.
        sandbox: bool = false;
        /// The account IDs that may always redeem test purchases.
        testers: Vec<String> = Vec::new();
        /// Whether a refund takes back the goods that the player still has.
        take_back: bool = true;
        /// Bytes of a receipt's proof.
        proof_bytes_max: usize = 16_384, 1..=32_768;
    }
}
