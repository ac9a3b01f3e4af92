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

#[tokio::test]
async fn declared_destination_yields_to_the_configuration() -> testing::Result {
    let has_events = |directory: &TempDir| directory.path().read_dir().unwrap().next().is_some();
    for is_configured in [false, true] {
        let declared = TempDir::new()?;
        let configured = TempDir::new()?;
        let mut builder =
            game(settings(Some(declared.path()), None)).set("game.kit.analytics.interval", "100ms");
        if is_configured {
            builder = builder.set("game.kit.analytics.directory", configured.path().display());
        }

        let cluster = builder.start().await?;
        let _ann = cluster.player("ann").await?;
        eventually("a file appears", async || Ok(has_events(&declared) || has_events(&configured))).await?;
        assert_eq!([has_events(&declared), has_events(&configured)], [!is_configured, is_configured]);
        cluster.stop().await?;
    }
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
