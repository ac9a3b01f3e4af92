//! A game's choice of dependent records, and of an age limit for stored replies.

use std::time::Duration;

use crate::runtime::startup::start::Builder;

impl Builder {
    /// Writes the replies of `once` handlers, the entries of indexes that are not unique, and the kit's ledger segments
    /// and score rows without a grant or a load of their own.
    ///
    /// A new storage has them without this call. An older one switches once all its providers run a version with
    /// it. The switch cannot be undone.
    ///
    /// ```
    /// linkstead::provider("game").dependent_records();
    /// ```
    pub fn dependent_records(mut self) -> Self {
        self.game.storage.has_dependents = true;
        self
    }

    /// Removes the stored reply of a `once` request at this age, or up to a quarter of it later. A resend then gets
    /// `RESYNC_REQUIRED` and does not run. It applies to all handlers, also the kit's, and implies
    /// [`dependent_records`](Self::dependent_records).
    ///
    /// ```
    /// # use std::time::Duration;
    /// linkstead::provider("game").keep_replies_for(Duration::from_secs(7 * 24 * 3_600));
    /// ```
    pub fn keep_replies_for(mut self, age: Duration) -> Self {
        self.game.storage.reply_age_max = Some(age);
        self.dependent_records()
    }
}
