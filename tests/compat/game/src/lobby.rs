//! A module with handlers, transactions, pushes, outboxes and a leaderboard.

use std::time::Duration;

use linkstead::{
    Audience, AutoKey, Changed, Checked, Cx, Durability, EntryId, Error, Leaderboard, LeaderboardConfig,
    LinkRef, Outbox, Place, Reached, Result, Score, Scored, Setup, Standing, Table, Top, Tx, module,
};

use crate::messages::{Chat, Number, Receipt, Transfer, Wallet};

pub struct Lobby {
    wallets: Table<String, Wallet>,
    receipt_ids: AutoKey,
    rewards: Outbox<Transfer>,
    audit: Outbox<Chat>,
    board: Leaderboard<String>,
}

impl Lobby {
    pub fn open(setup: &Setup) -> Result<Self> {
        let wallets: Table<String, Wallet> = setup.table()?;
        let links = setup.links();
        wallets.listen(move |Changed { key, before, after }| {
            if before.is_none() && after.is_some() {
                links.broadcast(&Chat { text: key });
            }
        });
        let recipients = wallets.clone();
        let rewards = setup.outbox("rewards", move |tx, EntryId(id), reward: &Transfer| {
            recipients.get_or_default(tx, &reward.to)?.receipts.push(Receipt { id });
            Ok::<_, Error>(())
        })?;
        let audit = setup.outbox_to("audit", |_: EntryId, _: Chat| async { Ok::<_, Error>(()) })?;
        let config = LeaderboardConfig {
            groups: 8,
            size: 100,
            keep: 2.0,
            cache: Duration::from_secs(1),
            ascending: false,
            scores: true,
            period_kept: None,
            durability: Durability::Grouped,
        };
        let (receipt_ids, board) = (setup.auto_key("receipt")?, setup.leaderboard("wealth", config)?);
        Ok(Self { wallets, receipt_ids, rewards, audit, board })
    }
}

#[module(id = 7, choice = "hash_account", pushes(Chat), sheddable(Chat))]
impl Lobby {
    #[handler(once = 1, level = "critical")]
    async fn transfer(&self, tx: &mut Tx, request: Transfer) -> Result<Number> {
        let from = tx.account().as_str().to_owned();
        self.wallets.want(tx, std::slice::from_ref(&request.to))?;
        self.wallets.want_mut(tx, &[from.clone(), request.to.clone()])?;
        let id = self.receipt_ids.next(tx)?;
        let payer = self.wallets.get_mut(tx, &from)?.ok_or_else(|| Error::code(1, "no wallet"))?;
        payer.coins =
            payer.coins.checked_sub(request.coins).ok_or_else(|| Error::code(2, "too few coins"))?;
        tx.nested(|tx| {
            self.wallets.get_or_default(tx, &request.to).map(|payee| payee.coins += request.coins)
        })?;
        self.wallets.keep(tx, &request.to)?;
        self.audit.send(tx, Chat { text: from })?;
        self.rewards.send(tx, request)?;
        tx.push(&Chat { text: "transferred".to_owned() });
        Ok(Number { value: id })
    }

    #[handler]
    async fn retire(&self, tx: &mut Tx, request: Number) -> Result<()> {
        let account = tx.account().as_str().to_owned();
        let points = match self.board.score(tx, &account)? {
            Scored::Is(Score { points, tie: _, extra: _ }) => points,
            Scored::None | Scored::Beyond => 0,
        };
        self.board.period("season-1")?.update(tx, &account, Score { points, tie: 0, extra: Vec::new() })?;
        self.board.remove(tx, &account)?;
        self.wallets.remove_later(tx, &account, Duration::from_secs(request.value))?;
        let link = tx.link();
        tx.kick(&link, 1, "retired");
        Ok(())
    }

    #[handler(parallel, level = "sheddable")]
    async fn rank(&self, cx: &Cx, _request: Number) -> Result<Number> {
        let Top { entries, certain } = self.board.top(10).await?;
        for Standing { member, score } in entries.into_iter().take(certain) {
            cx.push(&Chat { text: format!("{member}: {}", score.points) })?;
        }
        Ok(match self.board.rank_of(&cx.account().as_str().to_owned()).await? {
            Place::At(value, _) => Number { value },
            Place::Beyond | Place::Nowhere => Number::default(),
        })
    }

    #[handler(notify)]
    async fn chat(&self, cx: &Cx, chat: Chat) -> Result<()> {
        let Reached { sent, shed, failed } = cx.broadcast_counted(Audience::SameVersion, &chat).await;
        let Checked { gone, unknown } = cx.links().check(&cx.online().links()).await;
        let text = format!("{sent} sent, {shed} shed, {} failed, {} closed", failed.len(), gone.len());
        cx.push_all(&unknown, &Chat { text });
        Ok(())
    }

    #[on_broken]
    async fn disconnected(&self, cx: &Cx) {
        let LinkRef { linkd, epoch, sid } = cx.link();
        cx.broadcast_to(Audience::Everybody, &Chat { text: format!("{linkd}/{epoch}/{sid} disconnected") });
    }
}

/// Returns the results that a game's own tests would use as stubs.
pub fn empty_reports() -> (Reached, Checked) {
    (Reached { sent: 0, shed: 0, failed: Vec::new() }, Checked { gone: Vec::new(), unknown: Vec::new() })
}
