//! `skirmish` runs the provider; `skirmish dev` runs a whole cluster with the page.

/// Faster than the system's allocator at the small allocations of requests.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    // Only `dev` serves the page, so that the providers of a cluster need no HTTP port.
    let args: Vec<_> = std::env::args_os().collect();
    if !args.array_windows().any(|[before, word]| word == "dev" && before != "--profile") {
        return linkstead::run(skirmish::provider).await;
    }

    let is_crashable = args.iter().any(|flag| flag == "--crashable");
    let with_page =
        move || skirmish::provider().http(move |setup| Ok(skirmish::web::routes(setup, is_crashable)));
    linkstead::run(with_page).await
}
