//! The section `[game.kit.saves]`.

section! {
    /// The limits of cloud saves.
    SaveSettings "saves." {
        /// Slots per player. The game's own writes may use twice as many.
        slots_max: usize = 16, 1..=500;
        /// Bytes in a slot. For more than the default, also raise `linkd.frame_max`.
        bytes_max: usize = 61_440, 1..=256_000;
    }
}
