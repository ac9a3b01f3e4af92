//! The store that control instances share.
