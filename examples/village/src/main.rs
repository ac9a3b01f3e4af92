//! `village` runs the provider; `village dev` runs a whole cluster.

/// Faster than the system's allocator at the small allocations of requests.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(village::provider).await
}
