//! A destination in the game's code.

use std::path::Path;

use linkstead::settings::Time;
use linkstead::testing::ClusterBuilder;
use linkstead_kit::settings::AnalyticsSettings;

use super::*;

fn settings(directory: Option<&Path>, url: Option<&str>) -> AnalyticsSettings {
    let mut settings = AnalyticsSettings::default();
    settings.directory = directory.map(Path::to_owned);
    settings.url = url.map(str::to_owned);
    settings
}

fn game(settings: AnalyticsSettings) -> ClusterBuilder {
    Cluster::builder(move || linkstead::provider("game").with(Kit::new().analytics_to(settings.clone())))
}

/// A destination in the code or in a file is that of production.
#[tokio::test]
async fn test_delivers_only_to_the_destination_that_it_sets() -> testing::Result {
    let has_events = |directory: &TempDir| directory.path().read_dir().unwrap().next().is_some();
    let [declared, of_file, own, project] = [(); 4].map(|()| TempDir::new().unwrap());
    let file = project.path().join("linkstead.toml");
    let text =
        format!("[game.kit.analytics]\ninterval = '100ms'\ndirectory = '{}'", of_file.path().display());
    std::fs::write(&file, text)?;

    let builder = || game(settings(Some(declared.path()), None)).config(&file);
    let first = builder().start().await?;
    let _ann = first.player("ann").await?;
    let second = builder().set("game.kit.analytics.directory", own.path().display()).start().await?;
    let _bob = second.player("bob").await?;

    eventually("a file appears", async || Ok(has_events(&own))).await?;
    first.stop().await?;
    assert_eq!([has_events(&declared), has_events(&of_file)], [false, false]);
    Ok(())
}

#[simulated]
async fn declared_mistake_names_its_field() {
    let mut hasty = settings(None, None);
    hasty.interval = Time::millis(1);
    for (settings, field) in [
        (settings(Some(Path::new("events")), Some("http://127.0.0.1/events")), "url"),
        (settings(None, Some("no url")), "url"),
        (settings(Some(Path::new("")), None), "directory"),
        (hasty, "interval"),
    ] {
        assert_eq!(settings.validate().unwrap_err().key, field);
        let error = game(settings).start().await.err().unwrap().to_string();
        assert!(error.contains(&format!("Kit::analytics_to: {field}: ")), "{error}");
    }
}
