//! The entry fees of a match that the server aborts.

use std::time::Duration;

use linkstead::testing::{Result, eventually, simulated};
use linkstead_script::Scripts;

use crate::matches::start;
use crate::{CODE, CURRENT, DATED, Game, files, power};

const RESULT: &str = "onResult: (tx, { winners, summary }) => void train(tx, winners[0], summary.power),";
const ON_REFUND: &str = "onRefund: (tx, { account }) => void train(tx, account, 10n),";
const ON_RESULT: &str = "onResult: (tx, { players, isRefunded }) => players.forEach((it) => train(tx, it.account, isRefunded ? 100n : 1000n)),";

/// Returns a game whose entry costs 1, and whose matches are aborted after a minute.
fn code(first_line: &str, option: &str, hooks: &[&str]) -> String {
    let code =
        CODE.replace("id: 2, state: Hero,", &format!("id: 2, durationMax: '1m', {option} state: Hero,"));
    format!("{first_line}{}", code.replace(RESULT, &hooks.concat()))
}

async fn expect_after_abort(code: &str, expected: i64) -> Result {
    let cluster = Game::with_code(code).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;

    cluster.advance(Duration::from_secs(61)).await?;
    for (player, seat) in &seats {
        seat.ended().await?;
        let is_settled = async || Ok(power(player, player.account()).await? == expected);
        eventually("the match is settled", is_settled).await?;
    }
    Ok(())
}

#[simulated]
async fn abort_runs_on_refund() -> Result {
    expect_after_abort(&code(CURRENT, "", &[ON_REFUND]), 9).await
}

#[test]
fn type_with_both_hooks_must_choose() {
    let refusal = Scripts::from_files(files(&code(CURRENT, "", &[ON_REFUND, ON_RESULT]))).err();
    let refusal = refusal.map(|error| error.to_string()).unwrap_or_default();
    assert!(refusal.contains("`refundAbortsIn`"), "{refusal}");
}

#[simulated]
async fn only_the_chosen_hook_refunds() -> Result {
    let both = [ON_REFUND, ON_RESULT];
    expect_after_abort(&code(CURRENT, "refundAbortsIn: 'onRefund',", &both), 109).await?;
    expect_after_abort(&code(CURRENT, "refundAbortsIn: 'onResult',", &both), 999).await
}

#[simulated]
async fn stored_code_refunds_in_on_result() -> Result {
    expect_after_abort(&code(DATED, "", &[ON_REFUND, ON_RESULT]), 999).await
}
