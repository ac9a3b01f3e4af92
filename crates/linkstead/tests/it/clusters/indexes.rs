//! The errors that a client gets from an index, and an index of a message that is declared elsewhere.

use linkstead::code;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, simulated};
use tables::operator::{RecordOperation, RecordRequest};

#[derive(Clone, PartialEq, prost::Message, Shape)]
struct Profile {
    #[prost(string, optional, tag = "1")]
    name: Option<String>,
}

impl_record!(Profile, table = "profile", id = 1, key = String, unique(by_name: str::to_lowercase(name) as Option<String>));

struct Names(Table<String, Profile>);

#[module(id = 7)]
impl Names {
    #[handler]
    async fn rename(&self, tx: &mut Tx, name: String) -> Result<()> {
        let account = tx.account().as_str().to_owned();
        Ok(self.0.put(tx, &account, Profile { name: Some(name) })?)
    }

    #[handler]
    async fn owner(&self, tx: &mut Tx, name: String) -> Result<String> {
        Ok(self.0.find(tx, Profile::BY_NAME, &name)?.map(|(account, _)| account).unwrap_or_default())
    }
}

#[simulated]
async fn client_gets_the_codes_of_an_index() -> testing::Result {
    let game = || linkstead::provider("names").module(|setup| Ok(Names(setup.table()?)));
    let cluster = Cluster::builder(game).providers(2).start().await?;
    let ann = cluster.player("ann").await?;
    let bob = cluster.player("bob").await?;
    ann.request(Names::RENAME, "Zoë".to_owned()).await?;
    assert_eq!(
        bob.request(Names::RENAME, "ZOË".to_owned()).await.unwrap_err().code(),
        Some(&code::DUPLICATE_VALUE)
    );
    assert_eq!(bob.request(Names::OWNER, "zoë".to_owned()).await?, "ann");
    let mut request = RecordRequest::new(RecordOperation::DropIndex, "profile");
    request.key = Some("by_name".to_owned());
    cluster.db()?.operate(&request).await?;
    assert_eq!(
        bob.request(Names::OWNER, "zoë".to_owned()).await.unwrap_err().code(),
        Some(&code::INDEX_NOT_READY)
    );
    Ok(())
}
