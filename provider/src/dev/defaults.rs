//! The gateway's entries of `node.defaults`, for `linkstead linkd` and for a cluster in one process.

use dev::LinkdExtra;
use game_program::defaults::{Defaults, Entries};

/// Returns the entries of `[linkd]`. `docs/reference/defaults.md` lists them.
pub fn linkd_entries() -> Entries<LinkdExtra> {
    Entries::<LinkdExtra>::default().setting(
        Defaults::V2027_01,
        "linkd.login_queue.resumes_per_second = 1000",
        |linkd| {
            linkd.login_queue.resumes_per_second = 1_000;
        },
    )
}
