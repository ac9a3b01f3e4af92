//! Two designers upload one table each.

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::serde_json::{Value, json};
use linkstead::testing::{Cluster, Result, simulated};

/// Returns the report of the check.
pub async fn upload(cluster: &Cluster, file: &str, text: &str) -> Result<Value> {
    let piece = json!({ "upload": "a", "file": file, "offset": 0, "base64": BASE64_STANDARD.encode(text) });
    cluster.call_function("data.upload", piece)?.await?;
    Ok(cluster.call_function("data.check", json!({ "upload": "a", "files": 1 }))?.await?)
}

fn cards(names: &str) -> String {
    let rows: Vec<_> = names.split(' ').map(|name| format!("{name},Common,1,text,9")).collect();
    format!("name,rarity,weight,text,strength\n{}", rows.join("\n"))
}

#[simulated]
async fn upload_of_one_table_undoes_no_change_of_another() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let publish = async |report: &Value| -> Result<Value> {
        Ok(cluster.call_function("data.publish", json!({ "hash": report["hash"] }))?.await?)
    };
    let all = cards("Ember Tide Leaf Peak Moon Storm Star Crown");
    let shop = upload(&cluster, "shop.csv", "id,cards,price,limit\ncrown,Crown,77,").await?;
    let earlier = upload(&cluster, "cards.csv", &all).await?;

    publish(&shop).await?;
    assert_eq!(publish(&earlier).await?["state"], "published");

    let broken = upload(&cluster, "cards.csv", &cards("Ember")).await?;
    assert!(broken["errors"].to_string().contains(r#"the stored row has the key \"crown\""#), "{broken}");
    Ok(())
}

/// Providers of release 0.1.2 would refuse the published tables.
#[simulated]
async fn card_without_weight_is_refused() -> Result {
    let cluster = Cluster::start(cards::provider).await?;
    let all = cards("Ember Tide Leaf Peak Moon Storm Star Crown");
    let report = upload(&cluster, "cards.csv", &all.replace("Star,Common,1", "Star,Common,0")).await?;
    assert!(report["errors"].to_string().contains("a weight of at least 1"), "{report}");
    Ok(())
}
