//! The kit inside a game: switches, rates, errors, generated types and the documented settings.

use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, simulated};
use linkstead_kit::chat::{ChatError, ChatRequests};
use linkstead_kit::mail::Mail;
use linkstead_kit::messages::*;
use linkstead_kit::settings::Settings;
use linkstead_kit::{Kit, KitError};
use prost::Message;
use prost_types::{DescriptorProto, FileDescriptorProto, FileDescriptorSet};

use crate::world::*;

#[simulated]
async fn gate_stops_clients_but_not_the_game() -> testing::Result {
    let world = World::open(&[r#"disabled=["Guilds.found"]"#, "rates.edits_per_hour=1"]).await?;
    let [player, other] = world.players().await?;
    refused(found(&player, "Free", GuildAccess::Open).await, KitError::Disabled);
    world.cluster.put_record(player.account(), Purse { coins: 100, ..empty() }).await?;
    player.request(Game::BUY_GUILD, FoundGuild::default().with_name("Paid")).await?;
    rename(&player, "First").await?;
    refused(rename(&player, "Second").await, KitError::RateLimited);
    rename(&other, "Second").await?;
    Ok(())
}

#[simulated]
async fn error_belongs_to_the_module_that_lists_it() -> testing::Result {
    let world = World::open(&[]).await?;
    let [player] = world.players().await?;
    let error = player.request(ChatRequests::JOIN_ROOM, named("Staff")).await.unwrap_err();
    assert_eq!(error.game_code().map(|(module, _)| module.0), Some(1));
    refused::<()>(Err(error), GameError::Forbidden);
    refused(texts(&player, &Conversation::room("staff")).await, ChatError::NotInConversation);
    let subscription = player.subscribe(ChatRequests::CONVERSATIONS, Paging::default().with_after("?")).await;
    refused(subscription, KitError::InvalidCursor);
    Ok(())
}

#[simulated]
async fn mistake_fails_the_start_with_its_remedy() {
    let game = |kit: fn() -> Kit| Cluster::builder(move || linkstead::provider("game").with(kit()));
    let cases = [
        (game(|| Kit::new().disable("Profiles.renam")), "Profiles.rename"),
        (game(|| Kit::new().hooks(|setup| Mail::open(setup).map(drop))), "add `.mail()`"),
        (game(|| Kit::new().hooks(|_| Ok(())).hooks(|_| Ok(()))), "one `impl Hooks`"),
        (game(Kit::new).set("game.kit.guilds.members_max", 0), "use 1 to 1000"),
        (game(Kit::new).set("game.kit.chat.text_maks", 9), "text_max"),
    ];
    for (builder, remedy) in cases {
        let error = builder.start().await.err().expect("the start fails").to_string();
        assert!(error.contains(remedy), "{error}");
    }
}

/// Has the name of one of the kit's messages.
#[derive(Clone, PartialEq, Message)]
struct Profile {}

struct Hall;

#[module(id = 2)]
impl Hall {
    #[handler]
    async fn show(&self, _cx: &Cx, _request: PlayerId) -> Result<Profile> {
        Ok(Profile {})
    }
}

#[test]
fn generated_types_keep_equal_names_apart() -> testing::Result {
    let message_type = vec![DescriptorProto { name: Some("Profile".to_owned()), ..empty() }];
    let file = vec![FileDescriptorProto { syntax: Some("proto3".to_owned()), message_type, ..empty() }];
    let game = provider().module(|_| Ok(Hall)).descriptors(FileDescriptorSet { file }.encode_to_vec().leak());
    for types in [game.types_js()?, game.types_ts()?] {
        assert!(
            types.contains("<KitPlayerId, Profile>") && types.contains("<KitDisplayName, KitProfile>"),
            "{types}"
        );
    }
    for types in [game.types_ts()?, game.types_csharp()?, game.types_lua()?] {
        assert!(types.contains("KitLineSent") && types.contains("1122004"), "{types}");
    }
    Ok(())
}

#[test]
fn reference_lists_every_setting_with_its_default() -> testing::Result {
    let page = include_str!("../../../../docs/reference/kit.md");
    let mut pending = vec![(String::new(), serde_json::to_value(Settings::default())?)];
    while let Some((key, value)) = pending.pop() {
        match value.as_object() {
            Some(section) => {
                pending.extend(section.iter().map(|(name, it)| (format!("{key}.{name}"), it.clone())))
            }
            None => {
                let (_, rest) = page.split_once(&format!("| `{}` | `", &key[1..])).expect(&key);
                let mut listed: serde_json::Value = serde_json::from_str(rest.split('`').next().unwrap())?;
                if let Some(Ok(time)) = listed.as_str().map(str::parse::<linkstead::settings::Time>) {
                    listed = time.to_string().into();
                }
                assert_eq!(listed, value, "{key}");
            }
        }
    }
    Ok(())
}
