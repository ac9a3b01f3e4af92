//! Provider processes on one storage and one global cache are killed and frozen while they trade. No
//! acknowledged trade is lost, and the coin total is constant.

mod bank;
mod part;
mod storage;
mod trading;
