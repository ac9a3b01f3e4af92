//! Every option of a redirect method.

use linkstead::{Cx, Result, Setup, Tx, module};

mod deep {
    #[derive(serde::Serialize, serde::Deserialize)]
    pub struct C(pub u8);
}
use deep::C;

pub struct Rank {
    calls: RankCalls,
}

#[module(id = 7, name = "Great.Rank")]
impl Rank {
    /// Uses parameter names that the generated code also uses.
    #[redirect_hash(groups = 8, serial = false, version = 2, version_min = 1, timeout_ms = 50, id = -3)]
    pub async fn r#move(
        &self,
        _cx: &Cx,
        route: u32,
        from: C,
        module: u32,
        #[default] arguments: u32,
    ) -> Result<u32> {
        Ok(route + module + arguments + u32::from(from.0))
    }

    #[linkstead::redirect_all(idempotent)]
    async fn top(&self, tx: &mut Tx, _group: u32, mut n: Vec<u32>) -> linkstead::Result<Vec<u32>> {
        n.push(1);
        // Queued until the commit.
        self.calls.r#move(tx, 5, C(1), 2, 3)?;
        Ok(n)
    }

    #[redirect_to_server(or_other)]
    async fn fetch(&self, cx: &Cx, _: linkstead::identifiers::ServerId) -> Result<()> {
        let _: u32 = self.calls.r#move(cx, 5, C(1), 2, 3).await?;
        let _: Vec<Result<Vec<u32>>> = self.calls.top(cx, Vec::new()).collect().await;
        Ok(())
    }
}

#[test]
fn redirect_method_accepts_every_option() {
    let _ = |setup: &Setup| Rank { calls: setup.redirect::<Rank>() };
    let methods = <Rank as linkstead::requests::Module>::DESCRIPTOR.methods;
    assert_eq!((methods[0].id, methods[0].name, methods[1].groups()), (-3, "Great.Rank.move", Some(128)));
}
