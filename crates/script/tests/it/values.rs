//! Each path by which a value leaves a script: the value arrives equal, or is an error.

use linkstead::testing::{Cluster, Result, eventually, simulated};

use crate::matches::start;
use crate::{CURRENT, Game, Hero, call, eval, order};

/// Each path notes what has arrived. `same` compares that with what was sent, apart from defaults and from the forms of JSON.
const PATHS: &str = r#"
const Bag = { name: "test.Bag" };
const bags = api.table(Bag, { id: 5, key: "string" });
const note = (tx, bag) => void bags.put(tx, "arrived", bag);
const later = api.timer("later", Bag, note);
const sent = api.outbox("sent", Bag, (cx, bag) => cx.transact((tx) => note(tx, bag)));
const pass = api.job("pass", { table: heroes, state: Bag, each() {}, done: note });
const packs = api.match("Packs", { id: 6, state: Bag, input: Empty, setup: Bag, payload: Bag, message: Bag, event: Bag, summary: Bag }, {
  init(play, setup, [{ payload }]) {
    if (payload.left?.id !== "waits") play.finish(Object.values(payload).some((it) => it !== it || (it?.length ?? it?.size ?? it)) ? payload : setup);
    return {};
  },
  apply() {},
  receive: (play, _state, bag) => (play.emit(bag), play.finish({ items: ["received"] })),
  view() {},
  onEvent: (tx, { event }) => note(tx, event),
  onResult: (tx, { summary }) => void (summary.items[0] === "received" || note(tx, summary)),
  onUndelivered() {},
});
api.service("mirror", { echo: (_cx, value) => value });
const player = (tx) => `p${tx.nextId()}`;

function plain(value) {
  if (typeof value === "bigint" || typeof value === "number") return Number.isInteger(Number(value)) ? `#${BigInt(value)}` : `#${value}`;
  if (typeof value === "function" || typeof value === "symbol") return "lost";
  if (typeof value !== "object" || !value) return value;
  if (value.toJSON || value instanceof Number || value instanceof String) return plain(value.toJSON?.() ?? value.valueOf());
  if (value instanceof Map) return [...value].map(([key, item]) => [`${key}`, plain(item)]);
  if (value[Symbol.iterator]) return Array.from(value, plain);
  if (Object.prototype.toString.call(value) !== "[object Object]") return "lost";
  return Object.entries(value).map(([key, item]) => [key, plain(item)]).filter(([, item]) => item && item !== '#0' && item.length !== 0);
}
const same = (one, other, order) => JSON.stringify(plain(one), order) === JSON.stringify(plain(other), order);
const keysSorted = (_, it) => (Array.isArray(it) && it.every(Array.isArray) ? it.toSorted() : it);
"#;

/// Most are wrong for their fields. Each has the number `#`, which must not get lost.
const BAGS: &[&str] = &[
    "{ items: ['#'], data: Uint8Array.of(# % 256), counts: new Map([['b', #], ['a', 1n]]), weight: # / 7 }",
    "{ weight: # * 2 ** 60 }",
    "{ weight: -0, left: { coins: 2n ** 62n + #n } }",
    "{ weight: # + NaN }",
    "{ weight: '#' }",
    "{ weight: #n }",
    "{ weight: new Date(#) }",
    "{ wieght: # }",
    "{ colour: # }",
    "{ left: { id: 'a', gems: # } }",
    "{ left: { coins: #.5 } }",
    "{ left: { coins: 2n ** 64n + #n } }",
    "{ left: new Map([['coins', #]]) }",
    "{ left: Promise.resolve({ coins: # }) }",
    "{ items: new Set(['#']) }",
    "{ items: [#] }",
    "{ items: [() => #] }",
    "{ items: '#' }",
    "{ data: [# % 256] }",
    "{ data: new Uint32Array([#]) }",
    "{ counts: { a: # } }",
    "{ counts: new Map([[{}, #]]) }",
    "{ counts: new Map([[1, #], ['1', 2]]) }",
    "{ counts: Object.assign(new Map(), { a: # }) }",
    "new Proxy({ colour: # }, {})",
    "new Map([['weight', #]])",
    "[#]",
];

const STORING: &[&str] = &[
    "note(tx, BAG)",
    "Object.assign(bags.edit(tx, 'arrived'), { left: undefined }, Object.getPrototypeOf(BAG) === Object.prototype ? BAG : null.skipped)",
    "later.after(tx, 0, BAG)",
    "sent.send(tx, BAG)",
    "pass.start(tx, BAG)",
    "packs.start(tx, player(tx), { players: [player(tx)], setup: BAG })",
    "packs.start(tx, player(tx), { players: [player(tx)], payloads: [BAG] })",
    "packs.send(tx, packs.start(tx, player(tx), { players: [player(tx)], payloads: [{ left: { id: 'waits' } }] }), BAG)",
];

async fn cluster() -> Result<Cluster> {
    Game::with_code(&(Game::eval_code(CURRENT) + PATHS)).cluster().start().await
}

fn bags() -> impl Iterator<Item = String> {
    let number = 1_001 + linkstead::random_number() % 9_000;
    BAGS.iter().map(move |bag| format!("({})", bag.replace('#', &number.to_string())))
}

#[simulated]
async fn stored_message_arrives_equal_or_is_refused() -> Result {
    let cluster = cluster().await?;
    for path in STORING {
        let mut accepted = 0;
        for bag in bags() {
            eval(&cluster, "bags.remove(tx, 'arrived')").await.unwrap();
            if let Err(error) = eval(&cluster, &format!("{}; 0", path.replace("BAG", &bag))).await {
                assert!(error.contains("TypeError"), "{path} with {bag}: {error}");
                continue;
            }

            accepted += 1;
            let compare = format!("const bag = bags.get(tx, 'arrived'); bag && same(bag, {bag})");
            eventually("it arrives", async || Ok(eval(&cluster, &compare).await.unwrap() != "undefined"))
                .await?;
            assert_eq!(eval(&cluster, &compare).await.unwrap(), "true", "{path} with {bag}");
        }
        assert_eq!(accepted, 4, "{path}");
    }
    Ok(())
}

#[simulated]
async fn json_arrives_equal_or_is_refused() -> Result {
    let cluster = cluster().await?;
    let ann = cluster.player("ann").await?;
    for bag in bags() {
        let code = format!(
            "cx.call('mirror', 'echo', {bag}).then((it) => same(it, {bag}, keysSorted), (error) => error.name)"
        );
        let arrived = call(&ann, "eval", &code, 0).await?.name;
        assert!(["true", "TypeError"].contains(&&*arrived), "{bag}: {arrived}");
    }

    let kinds = "cx.call('mirror', 'echo', [2 ** 60, 2n ** 60n]).then((all) => all.map((it) => typeof it))";
    assert_eq!(call(&ann, "eval", kinds, 0).await?.name, "number,bigint");
    Ok(())
}

/// These paths share the encoder of the others.
#[simulated]
async fn unknown_property_is_refused_in_every_message() -> Result {
    let more = "wrong: handler(Order, Hero, () => ({ secret: 1 })), none: handler(Order, Empty, () => ({ power: 1 })),\n  version:";
    let cluster =
        Game::with_code(&Game::eval_code(CURRENT).replace("  version:", more)).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let (ann, seat) = &seats[0];

    for member in ["wrong", "none"] {
        assert_eq!(call(ann, member, "", 0).await.unwrap_err().code(), Some(&linkstead::code::EXCEPTION));
    }
    for code in [
        "tx.broadcast(Hero, { secret: 1 })",
        "bids.enqueue(tx, 'pair', { players: ['cat'], payloads: [{ secret: 1 }] })",
    ] {
        assert!(eval(&cluster, code).await.unwrap_err().contains("secret"), "{code}");
    }
    for code in ["=play.finish({ secret: 1 })", "=play.emit({ secret: 1 })", "=state.secret = 1"] {
        assert!(seat.input::<Hero>(&order(code, 0)).await?.outcome.is_err(), "{code}");
    }
    eval(&cluster, "tx.broadcast(Hero, { secret: undefined })").await.unwrap();
    Ok(())
}

#[simulated]
async fn change_of_any_copy_is_a_type_error() -> Result {
    let cluster = cluster().await?;
    let ann = cluster.player("ann").await?;
    eval(&cluster, "note(tx, { data: Uint8Array.of(1), counts: new Map([['a', 1]]) })").await.unwrap();

    for change in [
        "bags.get(tx, 'arrived').data[0] = 2",
        "bags.get(tx, 'arrived').counts.set('a', 2n)",
        "prices.get(tx, 'sword').coins = 0n",
        "prices.rows(tx)[0].coins = 0n",
        "pass.start(tx); pass.state(tx).weight = 1",
    ] {
        assert!(eval(&cluster, change).await.unwrap_err().contains("TypeError"), "{change}");
    }
    for change in ["bag.items.push('a')", "bag.data[0] = 2"] {
        let code = format!("cx.transact((tx) => bags.edit(tx, 'arrived')).then((bag) => {change})");
        assert!(call(&ann, "eval", &code, 0).await.is_err(), "{change}");
    }
    Ok(())
}

#[simulated]
async fn misspelt_name_is_a_type_error_with_its_line() -> Result {
    let game = Game::with_code(&(Game::eval_code(CURRENT) + "api.counters(['wins']);"));
    let (scripts, design) = (game.scripts.clone(), game.design.clone());
    let cluster = Cluster::start(move || {
        let kit = linkstead_kit::Kit::new().economy_from_tables().counters();
        scripts.add_to(linkstead::provider("game").data(design.path(), Default::default()).with(kit))
    })
    .await?;
    cluster.player("ann").await?;

    for (code, name) in [
        ("wallet.grant('ann', 'gift', { conis: 1 })", "conis"),
        ("counters.add('ann', 'wnis', 1)", "wnis"),
        ("counters.get('ann', 'kit.login')", "kit.login"),
    ] {
        let error = eval(&cluster, &format!("tx.kit.{code}")).await.unwrap_err();
        assert!([name, "TypeError", "at game.js:"].iter().all(|part| error.contains(part)), "{error}");
    }
    assert_eq!(
        eval(&cluster, "tx.kit.counters.add('ann', 'wins', 2); tx.kit.counters.get('ann', 'wins')")
            .await
            .unwrap(),
        "2"
    );
    Ok(())
}
