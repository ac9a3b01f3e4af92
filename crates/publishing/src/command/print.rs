//! The output of the `data` subcommand. Operators' texts are printed as JSON strings, so they stay on their line.

use game_data::Built;
use serde_json::Value;

const VERSIONS_SHOWN: usize = 10;

pub(super) fn built(built: &Built) -> String {
    let rows: Vec<_> = built.rows.iter().map(|(table, rows)| format!("{table} {rows}")).collect();
    let omitted = match &built.omitted[..] {
        [] => String::new(),
        tables => format!("\nwithout a file: {}", tables.join(", ")),
    };
    let code = built.data.code_hash().map(|hash| format!("\ncode: {hash}")).unwrap_or_default();
    format!("the data is valid\nrows: {}{omitted}{code}\nhash: {}", rows.join(", "), built.bundle.hash())
}

/// Prints a plan, or the list of warnings of a provider of 1859de7. `is_last` adds the harms and refusals, which a request would report.
pub(super) fn review(review: &Value, is_last: bool) {
    let mut lines = Vec::new();
    match review["base"].as_object() {
        Some(base) if base.is_empty() => lines.push("note: it changes no rows and no code".to_owned()),
        Some(base) => lines.push(format!("note: it changes {}", release::labels(base.keys()))),
        None => lines.extend(items(review).iter().map(|warning| format!("warning: {}", text(warning)))),
    }
    lines.extend(items(&review["steps"]).iter().map(|step| format!("note: {}", text(step))));
    lines.extend(items(&review["warnings"]).iter().map(|warning| format!("warning: {}", text(warning))));

    if is_last {
        let harm = |harm: &Value| format!("harm: {}: {}", text(&harm["name"]), text(&harm["text"]));
        lines.extend(items(&review["harms"]).iter().map(harm));
        lines.extend(items(&review["refusals"]).iter().map(|why| format!("refused: {}", text(why))));
    }

    for line in lines {
        node::output::error_line(&line);
    }
    node::output::flush();
}

pub(super) fn outcome(outcome: &Value) -> String {
    let number = &outcome["number"];
    let hash = text(&outcome["hash"]);
    match text(&outcome["state"]) {
        "scheduled" => format!("scheduled {hash:.12} as number {number}"),
        "unchanged" => format!("nothing has changed: {hash:.12} is the current version {number}"),
        _ => format!("published {hash:.12} as version {number}"),
    }
}

pub(super) fn list(list: &Value) -> String {
    let mut lines = Vec::new();
    for subject in items(&list["subjects"]) {
        lines.push(text(&subject["subject"]).to_owned());
        let settings = &subject["settings"];
        for (key, value) in settings["effective"].as_object().into_iter().flatten() {
            let configured = settings["overrides"]
                .get(key)
                .map(|_| format!(" (configured: {})", settings["configured"][key]));
            lines.push(format!("  {key} = {value}{}", configured.unwrap_or_default()));
        }

        let release = &subject["release"];
        let waits = |it: &Value| format!("  waiting   the folder of {}: {}", text(&it["node"]), it["why"]);
        lines.extend(items(&release["waiting"]).iter().map(waits));
        lines.extend(items(&release["conflicts"]).iter().map(|it| format!("  conflict  {}", text(it))));
        if release["refusal"].is_string() {
            lines.push(format!(
                "  refused   the last version that the providers have checked: {}",
                release["refusal"]
            ));
        }

        lines.extend(items(&subject["scheduled"]).iter().rev().map(|it| publication("scheduled", it)));
        let versions = items(&subject["versions"]).iter().take(VERSIONS_SHOWN).enumerate();
        lines.extend(versions.map(|(at, it)| publication(if at == 0 { "current" } else { "version" }, it)));
    }
    lines.join("\n")
}

fn publication(label: &str, entry: &Value) -> String {
    let time = wire::timestamp::format_seconds(entry["at_ms"].as_u64().unwrap_or_default() / 1_000);
    let mut line = format!("  {label:<9} {}  {:.12}  {time}", entry["number"], text(&entry["hash"]));
    let parts = release::labels(items(&entry["parts"]).iter().map(text));
    if !parts.is_empty() {
        line += &format!("  changes {}", Value::from(parts));
    }
    for key in ["by", "approved_by", "note", "failure"].into_iter().filter(|key| entry[key] != "") {
        line += &format!("  {} {}", key.replace('_', " "), entry[key]);
    }
    line
}

pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
