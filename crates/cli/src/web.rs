//! `linkstead web`: serves a game's page as `dev` does, for trying `serve` or a cluster on the same machine.

use std::path::PathBuf;

use dev::game_page::{DIRECTORY, GamePage, URL_PATH};
use dev::web::{PageListener, Web};

use crate::Failed;

/// Options of `web`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// The directory of the page.
    #[arg(default_value = DIRECTORY)]
    dir: PathBuf,
    /// The address to serve it at, on loopback.
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:7780")]
    web: Web,
}

/// Serves until the process is ended.
pub async fn run(options: Options) -> Result<(), Failed> {
    if !options.dir.is_dir() {
        let shown = options.dir.display();
        return Err(Failed::Usage(format!("{shown} is not a directory; name the directory of the page")));
    }

    let listener = PageListener::bind(options.web)?;
    let listener =
        listener.ok_or_else(|| Failed::Usage("--web: this command needs an address".to_owned()))?;
    let page = GamePage::new(options.dir, None).serve(listener)?;
    node::output::print_line(&format!("page: http://{}{URL_PATH}", page.addr));
    std::future::pending().await
}
