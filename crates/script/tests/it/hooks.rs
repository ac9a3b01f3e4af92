//! A hook runs in its caller's VM, on the same edits.

use linkstead::testing::{Cluster, Result, simulated};

use crate::{CURRENT, Game, eval};

/// The hook of a rename runs the function `kept`.
async fn start() -> Result<Cluster> {
    let code = Game::eval_code(CURRENT).replace("&& train(tx, player, 100n)", "&& kept(tx)");
    let cluster = Game::with_code(&code).cluster().start().await?;
    cluster.player("ann").await?;
    Ok(cluster)
}

#[simulated]
async fn hook_changes_the_objects_of_its_caller() -> Result {
    let cluster = start().await?;
    let code = "const hero = train(tx, 'ann', 1n); let runs = 0, isSame; \
                kept = (tx) => { runs++; isSame = train(tx, 'ann', 10n) === hero; train(tx, 'bob', 5n); }; \
                tx.kit.profiles.rename('ann', 'anna'); [runs, isSame, hero.power, heroes.get(tx, 'bob').power]";

    assert_eq!(eval(&cluster, code).await.unwrap(), "1,true,11,5");
    assert_eq!(eval(&cluster, "heroes.get(tx, 'ann').power").await.unwrap(), "11");
    Ok(())
}

#[simulated]
async fn hook_that_reads_gets_a_frozen_copy() -> Result {
    let cluster = start().await?;
    let code = "train(tx, 'ann', 3n); let read; kept = (tx) => void (read = heroes.get(tx, 'ann')); \
                tx.kit.profiles.rename('ann', 'anna'); [read.power, Object.isFrozen(read)]";
    assert_eq!(eval(&cluster, code).await.unwrap(), "3,true");
    Ok(())
}

#[simulated]
async fn refused_call_undoes_what_its_hook_has_changed() -> Result {
    let cluster = start().await?;
    for change in [
        "const hero = train(tx, 'ann', 10n); hero.left.coins++; hero.right = {}; train(tx, 'bob', 1n)",
        "heroes.put(tx, 'ann', { power: 7 })",
        "heroes.remove(tx, 'ann')",
        "heroes.edit(tx, 'ann').left = {}; heroes.find(tx, 'by_name', 'ann')",
    ] {
        let code = format!(
            "heroes.remove(tx, 'ann'); const hero = train(tx, 'ann', 1n), left = (hero.left = {{ coins: 2n }}); \
             kept = (tx) => {{ {change}; throw Errors.TIRED; }}; \
             try {{ tx.kit.profiles.rename('ann', 'anna') }} catch (error) {{ if (error.code !== 'TIRED') throw error; }} \
             left.coins++"
        );
        eval(&cluster, &code).await.unwrap();

        let stored = "const { power, left, right } = heroes.get(tx, 'ann'); [power, left.coins, right, heroes.get(tx, 'bob')]";
        assert_eq!(eval(&cluster, stored).await.unwrap(), "1,3,,", "{change}");
    }
    Ok(())
}

/// The first player's hook succeeds, and the second one's refuses the match.
#[simulated]
async fn hook_that_succeeded_is_undone_with_its_call() -> Result {
    let entry =
        "(tx, { account }) => { train(tx, account, -1n); if (account === 'bob') throw Errors.TIRED; }";
    let code = Game::eval_code(CURRENT).replace("(tx, { account }) => void train(tx, account, -1n)", entry);
    let cluster = Game::with_code(&code).cluster().start().await?;

    let code = "const hero = train(tx, 'ann', 5n); let refusal; \
                try { bids.start(tx, 'id', { players: ['ann', 'bob'] }) } catch (error) { refusal = error.code } [refusal, hero.power]";
    assert_eq!(eval(&cluster, code).await.unwrap(), "ENTRY_REFUSED,5");
    Ok(())
}

#[simulated]
async fn hook_that_calls_itself_fails() -> Result {
    let cluster = start().await?;
    let code = "let count = 0; kept = (tx) => tx.kit.profiles.rename('ann', `ann${count++}`); kept(tx)";
    assert!(eval(&cluster, code).await.unwrap_err().contains("levels deep"));
    Ok(())
}
