//! The registered schema keeps the meaning of the enums in a script's records.

use linkstead::testing::Result;

use super::project::{Image, Project, waiting};

fn with_values(values: &str) -> Project {
    Project::new(&[(
        "$field",
        &format!("enum Calling {{ WARRIOR = 0; {values} }} map<string, Calling> callings = 3;"),
    )])
}

#[tokio::test(flavor = "multi_thread")]
async fn folder_with_a_renumbered_enum_is_not_released() -> Result {
    let first = with_values("MAGE = 1;");
    let image = Image::new(first.game());
    let mut cluster = image.cluster(1).start().await?;

    let renumbered = with_values("ARCHER = 1; MAGE = 2;");
    image.restart(&mut cluster, 0, &renumbered.game()).await?;
    let refusal = waiting(&cluster).await?.join("\n");
    assert!(refusal.contains("number 1 of the enum `Calling` is registered to `MAGE`"), "{refusal}");
    assert!(refusal.contains("add `reserved \"MAGE\";` to the enum"), "{refusal}");

    let renamed = with_values("reserved 'MAGE'; WIZARD = 1; ARCHER = 2;");
    image.restart(&mut cluster, 0, &renamed.game()).await?;
    assert_eq!(waiting(&cluster).await?, Vec::<String>::new());
    Ok(())
}
