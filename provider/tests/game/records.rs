//! Transactions outside handlers, and the game clock.
