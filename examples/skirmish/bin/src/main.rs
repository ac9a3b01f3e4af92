//! `skirmish` runs the provider; `skirmish dev` runs a whole cluster with the page.

/// Faster than the system's allocator at the small allocations of requests.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    // Only `dev` serves the page, so that the providers of a cluster need no HTTP port.
    if std::env::args_os().nth(1).is_none_or(|command| command != "dev") {
        return linkstead::run(skirmish::provider).await;
    }

    let is_crashable = std::env::args_os().any(|flag| flag == "--crashable");
    let with_page =
        move || skirmish::provider().http(move |setup| Ok(skirmish::web::routes(setup, is_crashable)));
    linkstead::run(with_page).await
}
