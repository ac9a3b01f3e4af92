//! Compiles the `.proto` files of the enabled parts into Rust types with setters, and into descriptors.

use std::fmt::Write;
use std::path::PathBuf;
use std::{env, fs};

use prost_types::FieldDescriptorProto;
use prost_types::field_descriptor_proto::{Label, Type};

const PARTS: &[&str] = &[
    "accounts",
    "friends",
    "guilds",
    "parties",
    "chat",
    "mail",
    "economy",
    "purchases",
    "leaderboards",
    "seasons",
    "rewards",
    "quests",
    "loot",
    "energy",
    "saves",
    "push",
    "unverified",
    "relay",
];
/// The messages that are also parts of records.
const STORED: &[&str] = &[
    "Attachment",
    "GuildRank",
    "Identity",
    "PastLogin",
    "Device",
    "Goods",
    "Trade",
    "TradeSide",
    "Purchase",
    "PurchasedGoods",
    "SeasonReward",
    "SaveSlot",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=proto");
    println!("cargo::rustc-check-cfg=cfg(all_parts)");
    let mut features = PARTS.iter().chain(&["passwords", "segments", "analytics"]);
    if features.all(|it| env::var_os(format!("CARGO_FEATURE_{}", it.to_uppercase())).is_some()) {
        println!("cargo::rustc-cfg=all_parts");
    }

    let mut compiler = protox::Compiler::new(["proto"])?;
    compiler.include_source_info(true).open_file("profiles.proto")?;
    for part in PARTS {
        if is_enabled(part) {
            compiler.open_file(format!("{part}.proto"))?;
        }
    }
    let out = PathBuf::from(env::var("OUT_DIR")?);
    fs::write(out.join("descriptors.bin"), compiler.encode_file_descriptor_set())?;
    let files = compiler.file_descriptor_set();
    let mut setters = String::new();
    for message in files.file.iter().flat_map(|file| &file.message_type) {
        let methods: String = message.field.iter().map(setter).collect();
        writeln!(setters, "impl {} {{\n{methods}}}", message.name())?;
    }
    fs::write(out.join("setters.rs"), setters)?;
    let mut config = prost_build::Config::new();
    config.btree_map(["."]);
    config.type_attribute(".", "#[non_exhaustive] #[derive(serde::Serialize)]");
    for name in STORED {
        config.type_attribute(name, "#[derive(linkstead::prelude::Shape)]");
    }
    Ok(config.compile_fds(files)?)
}

/// A part has the feature of its name, and may have a smaller one that ends with `-core`.
fn is_enabled(part: &str) -> bool {
    let variable = format!("CARGO_FEATURE_{}", part.to_uppercase());
    env::var_os(&variable).is_some() || env::var_os(format!("{variable}_CORE")).is_some()
}

/// Messages may gain fields, so other crates cannot build them with a struct expression.
fn setter(field: &FieldDescriptorProto) -> String {
    let name = field.name();
    let named = field.type_name().rsplit('.').next().unwrap_or_default();
    // Each map of the kit has texts as its keys and its values.
    if named.strip_suffix("Entry").is_some_and(|it| it.eq_ignore_ascii_case(name)) {
        return format!(
            "/// Adds one entry to `{name}`.\n#[must_use]\n\
             pub fn with_{name}(mut self, key: impl ToString, value: impl ToString) -> Self {{ \
             self.{name}.insert(key.to_string(), value.to_string()); self }}\n"
        );
    }

    let (parameter, value) = match field.r#type() {
        Type::String => ("impl ToString", "value.to_string()"),
        Type::Bytes => ("impl Into<Vec<u8>>", "value.into()"),
        Type::Enum => (named, "value.into()"),
        Type::Message => (named, "value"),
        Type::Bool => ("bool", "value"),
        Type::Double => ("f64", "value"),
        Type::Uint32 => ("u32", "value"),
        Type::Sint64 => ("i64", "value"),
        _ => ("u64", "value"),
    };
    let (action, statement) = if field.label() == Label::Repeated {
        ("Adds one element to", format!("self.{name}.push({value})"))
    } else if field.proto3_optional() || field.r#type() == Type::Message {
        ("Sets", format!("self.{name} = Some({value})"))
    } else {
        ("Sets", format!("self.{name} = {value}"))
    };
    format!(
        "/// {action} `{name}`.\n#[must_use]\n\
         pub fn with_{name}(mut self, value: {parameter}) -> Self {{ {statement}; self }}\n"
    )
}
