//! The `linkstead` binary.

/// A provider request allocates and frees a few small objects; mimalloc needs half the instructions for that.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    node::telemetry::set_commit(linkstead::private::program_commit!());
    cli::main()
}
