//! Formats the results of `linkstead match` for people.

use serde_json::Value;

use super::{count_matches, items};

const PHASES: [&str; 7] = ["wait", "queue", "simulate", "serialise", "commit", "send", "total"];

/// Escapes the characters that control a terminal or reorder its text. JSON stays valid and keeps its meaning.
pub fn printable(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for it in text.chars() {
        match it.is_control() || matches!(it, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            true => escaped.push_str(&format!("\\u{:04x}", u32::from(it))),
            false => escaped.push(it),
        }
    }
    escaped
}

pub fn list(types: &Value) -> Vec<String> {
    let mut lines = Vec::new();
    for listed in items(types) {
        let [name, module] = ["type", "module"].map(|key| cell(&listed[key]));
        let total = count_matches(listed["total"].as_u64().unwrap_or(0));
        let (hosts, matches) = (items(&listed["hosts"]), items(&listed["matches"]));
        let unloaded = match matches.iter().filter(|it| it["state"] == "unloaded").count() {
            0 => String::new(),
            count => format!(", and at least {count} unloaded"),
        };
        lines.push(format!("{name} (module {module}): {total}{unloaded}"));
        let host = |it| {
            [cells(it, &["node", "build", "region", "matches", "capacity"]), vec![condition(it)]].concat()
        };
        lines.extend(table(
            &["host", "build", "region", "matches", "capacity", "state"],
            hosts.iter().map(host),
        ));
        let phases = |it: &Value| {
            [vec![cell(&it["node"])], PHASES.map(|name| phase(&it["ticks"][name])).into()].concat()
        };
        lines.extend(table(&[&["tick ms, p50/p99"][..], &PHASES].concat(), hosts.iter().map(phases)));
        lines.extend(queues(items(&listed["queues"])));
        let rows =
            matches.iter().map(|it| cells(it, &["id", "state", "node", "epoch", "tick", "build", "tick_us"]));
        lines.extend(table(&["match", "state", "host", "epoch", "tick", "build", "tick µs"], rows));
        if let Some(more @ 1..) = listed["total"].as_u64().and_then(|it| it.checked_sub(matches.len() as u64))
        {
            lines.push(format!("  and {more} more; raise --limit"));
        }
        lines.push(String::new());
    }
    lines.pop();
    lines
}

fn queues(queues: &[Value]) -> Vec<String> {
    let seconds = |ms: &Value| ms.as_f64().map_or("-".to_owned(), |ms| format!("{:.1} s", ms / 1e3));
    let row = |it: &Value| {
        let waits = vec![seconds(&it["median_wait_ms"]), seconds(&it["longest_wait_ms"])];
        [cells(it, &["name", "parties", "players", "lobby_players"]), waits].concat()
    };
    table(
        &["queue", "parties", "players", "in lobbies", "median wait", "longest wait"],
        queues.iter().map(row),
    )
}

pub fn show(shown: &Value) -> Vec<String> {
    let [allocation, head, result] = ["allocation", "head", "result"].map(|key| &shown[key]);
    let mut lines = vec![format!("match {} ({})", shown["id"], cell(&shown["type"]))];
    let sections: [(_, _, &[&str]); 4] = [
        (
            "allocation",
            allocation,
            &[
                "state",
                "generation",
                "request",
                "region",
                "events_delivered",
                "settled",
                "failure",
                "queue",
                "turn",
            ],
        ),
        (
            "owner",
            head,
            &[
                "state",
                "node",
                "epoch",
                "build",
                "version",
                "tick",
                "tick_us",
                "snapshot_tick",
                "events",
                "hash",
                "wake_ms",
            ],
        ),
        ("migration", &head["migration"], &["from", "tick"]),
        ("result", result, &["aborted", "version", "epoch", "tick", "events", "winners"]),
    ];
    for (name, section, keys) in sections.into_iter().filter(|(_, section, _)| !section.is_null()) {
        let present = keys.iter().filter(|key| !is_empty(&section[**key]));
        let fields: Vec<_> = present.map(|key| format!("{key} {}", field(section, key))).collect();
        lines.push(format!("  {name:<12}{}", fields.join("  ")));
    }
    if !result["error"].is_null() {
        lines.push(format!("  {:<12}{}", "error", cell(&result["error"])));
    }
    if !result["summary"].is_null() {
        lines.push(format!("  {:<12}{}", "summary", result["summary"]));
    }
    if result.is_null() {
        lines.extend(seats(items(&allocation["seats"])));
    } else {
        let rows = items(&result["players"]).iter().map(|it| cells(it, &["seat", "processed", "account"]));
        lines.extend(table(&["seat", "inputs", "account"], rows));
    }
    lines
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || value == "" || value.as_array().is_some_and(Vec::is_empty)
}

fn seats(seats: &[Value]) -> Vec<String> {
    let mut columns = vec!["seat", "party", "account"];
    columns.extend(seats.iter().any(|it| it["team"] != seats[0]["team"]).then_some("team"));
    columns.extend(seats.iter().any(|it| it["bot"] == true).then_some("bot"));
    let rows = seats
        .iter()
        .enumerate()
        .map(|(seat, it)| [vec![seat.to_string()], cells(it, &columns[1..])].concat());
    table(&columns, rows)
}

pub fn entities(view: &Value) -> Vec<String> {
    let [id, tick, total] = ["id", "tick", "total"].map(|key| cell(&view[key]));
    let viewer = view["seat"].as_u64().map_or("a spectator".to_owned(), |seat| format!("seat {seat}"));
    let entities = items(&view["entities"]);
    let noun = if view["total"] == 1 { "entity" } else { "entities" };
    let mut lines = vec![format!("match {id} at tick {tick}: {viewer} sees {total} {noun}")];
    lines.extend(entities.iter().map(|it| format!("  {:<6} {}", cell(&it["id"]), it["value"])));
    if view["total"] != entities.len() {
        lines.push(format!("  only the first {} fit in a reply", entities.len()));
    }
    lines
}

pub fn handover(moved: &Value) -> Vec<String> {
    let [id, from, to, epoch] = ["id", "from", "to", "epoch"].map(|key| cell(&moved[key]));
    vec![format!("match {id} has moved from {from} to {to}; its epoch is {epoch}")]
}

pub fn replay(replayed: &Value) -> Vec<String> {
    let [id, from, to, hash] = ["id", "from_tick", "to_tick", "hash"].map(|key| cell(&replayed[key]));
    let line = format!("match {id} replays from tick {from} to tick {to}, with the committed hash {hash}");
    replayed["problem"].is_null().then_some(line).into_iter().collect()
}

fn condition(host: &Value) -> String {
    let state = match () {
        () if host["available"] == false => "closed",
        () if host["slow"] == true => "slow",
        () if host["matches"].as_u64() >= host["capacity"].as_u64() => "full",
        () => "open",
    };
    state.to_owned()
}

fn phase(times: &Value) -> String {
    match [&times["count"], &times["p50_us"], &times["p99_us"]].map(Value::as_f64) {
        [Some(1.0..), Some(p50), Some(p99)] => format!("{:.2}/{:.2}", p50 / 1e3, p99 / 1e3),
        _ => "-".to_owned(),
    }
}

pub fn cell(value: &Value) -> String {
    match value {
        Value::String(text) if !text.is_empty() => printable(text),
        Value::String(_) | Value::Null => "-".to_owned(),
        other => other.to_string(),
    }
}

pub fn cells(object: &Value, keys: &[&str]) -> Vec<String> {
    keys.iter().map(|key| field(object, key)).collect()
}

fn field(object: &Value, key: &str) -> String {
    // All scripts have these builds, whose names would mean nothing to their team.
    let is_script =
        key == "build" && ["script-1", "script-room-1", "script-room-2"].iter().any(|it| object[key] == *it);
    if is_script { "TypeScript".to_owned() } else { cell(&object[key]) }
}

/// Returns an empty line and the aligned rows; nothing if there is no row.
pub fn table(titles: &[&str], rows: impl Iterator<Item = Vec<String>>) -> Vec<String> {
    let rows: Vec<Vec<_>> =
        [titles.iter().map(ToString::to_string).collect()].into_iter().chain(rows).collect();
    let width = |column: usize| rows.iter().map(|row| row[column].chars().count()).max().unwrap_or(0);
    let widths: Vec<_> = (0..titles.len()).map(width).collect();
    let line = |row: &Vec<String>| {
        let padded: String =
            row.iter().zip(&widths).map(|(cell, &width)| format!("  {cell:<width$}")).collect();
        padded.trim_end().to_owned()
    };
    [String::new()].into_iter().chain(rows.iter().map(line)).filter(|_| rows.len() > 1).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::expect;
    use serde_json::json;

    use super::*;

    #[test]
    fn list_shows_hosts_phases_and_omitted_matches() {
        let ticks =
            json!({ "commit": { "count": 9, "p50_us": 1_250, "p99_us": 12_000 }, "send": { "count": 0 } });
        let hosts = json!([
            { "node": "game-1", "build": "1", "region": "", "matches": 3, "capacity": 256, "slow": true, "ticks": ticks },
            { "node": "game-2", "build": "2", "region": "eu", "matches": 0, "capacity": 8, "available": false },
        ]);
        let matches = json!([{ "id": 42, "state": "running", "node": "game-1", "epoch": 7, "tick": 105, "build": "1" }]);
        let listed =
            json!([{ "type": "Duel", "module": 32, "total": 3, "hosts": hosts, "matches": matches }]);
        expect![[r#"
            Duel (module 32): 3 matches

              host    build  region  matches  capacity  state
              game-1  1      -       3        256       slow
              game-2  2      eu      0        8         closed

              tick ms, p50/p99  wait  queue  simulate  serialise  commit      send  total
              game-1            -     -      -         -          1.25/12.00  -     -
              game-2            -     -      -         -          -           -     -

              match  state    host    epoch  tick  build  tick µs
              42     running  game-1  7      105   1      -
              and 2 more; raise --limit"#]]
        .assert_eq(&list(&listed).join("\n"));
    }

    #[test]
    fn list_shows_queues_and_unloaded_matches() {
        let queues = json!([
            { "name": "ranked", "parties": 2, "players": 3, "lobby_players": 0, "median_wait_ms": 1_500, "longest_wait_ms": 61_000 },
            { "name": "casual", "parties": 0, "players": 0, "lobby_players": 1 },
        ]);
        let matches = json!([{ "id": 42, "state": "unloaded" }]);
        let listed =
            json!([{ "type": "Duel", "module": 32, "total": 0, "queues": queues, "matches": matches }]);
        expect![[r#"
            Duel (module 32): 0 matches, and at least 1 unloaded

              queue   parties  players  in lobbies  median wait  longest wait
              ranked  2        3        0           1.5 s        61.0 s
              casual  0        0        1           -            -

              match  state     host  epoch  tick  build  tick µs
              42     unloaded  -     -      -     -      -"#]]
        .assert_eq(&list(&listed).join("\n"));
    }

    #[test]
    fn stored_text_cannot_control_the_terminal() {
        let account = "é\u{1b}[2J\n\u{9b}1m\u{7f}\u{202e}";
        let shown = json!({
            "id": 42, "type": "Duel",
            "allocation": { "state": "failed", "failure": "a\rb", "seats": [{ "party": 0, "account": account }] },
        });
        expect![[r#"
            match 42 (Duel)
              allocation  state failed  failure a\u000db

              seat  party  account
              0     0      é\u001b[2J\u000a\u009b1m\u007f\u202e"#]]
        .assert_eq(&show(&shown).join("\n"));
        let json = printable(&shown.to_string());
        assert!(!json.contains(char::is_control), "{json:?}");
        assert_eq!(serde_json::from_str::<Value>(&json).unwrap(), shown);
    }
}
