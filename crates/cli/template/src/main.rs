//! The game's program. `cargo run -- --help` lists its commands.

/// Faster than the system's allocator at the small allocations of requests.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(my_game::provider).await
}
