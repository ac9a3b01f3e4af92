//! The functions of profiles, accounts, erasure, saves, analytics and push notifications.

use std::time::SystemTime;

use linkstead::players::ActiveBan;
use linkstead_kit::messages::{
    AccountDetails, NameSearch, OwnProfile, Profile, ProfilePage, PushDevices, Save, SaveSlot, SaveVisibility,
};
use linkstead_kit::prelude::{Account, Notification, Value as Json};

use super::{functions, page, scan};
use crate::kit::structures::Bytes;

functions! {
    kit, tx;

    /// Returns a player's profile.
    "profiles.get"(player: Account) -> Option<Profile> = kit.profiles()?.get(tx, &player);
    /// Finds a player by the whole name.
    "profiles.find"(name: String) -> Option<Profile> = kit.profiles()?.find(tx, &name);
    /// Sets a player's display name.
    "profiles.rename"(player: Account, name: String) -> Profile = kit.profiles()?.rename(tx, &player, &name);
    /// Sets the game's text of a profile, which all players can read.
    "profiles.setData"(player: Account, data: String) -> () = kit.profiles()?.set_data(tx, &player, &data);
    /// Throws PLAYER_BANNED for a banned player.
    "profiles.requireNotBanned"(player: Account) -> () = kit.profiles()?.require_not_banned(tx, &player);
    /// Returns the ban that applies now. A permanent one has no `untilMs`.
    "profiles.ban"(player: Account) -> Option<ActiveBan> = kit.profiles()?.ban(tx, &player);
    /// Returns a profile with the times of its creation and of a pending erasure.
    "profiles.own"(player: Account) -> OwnProfile = kit.profiles()?.own(tx, &player);
    /// Creates a profile for an account that has not logged in, and returns whether it is new.
    "profiles.create"(player: Account) -> bool = kit.profiles()?.create(tx, &player);
    /// Scans for the players whose names begin with a text.
    "profiles.search"(prefix: String, after: Option<String>) -> ProfilePage = {
        let search = NameSearch::default().with_prefix(prefix).with_page(page(after));
        scan(kit, tx, format!("profiles {search:?}"), async move |kit| kit.profiles()?.search(&search).await)
    };

    /// Returns an account's identities, devices and last logins. They are personal data.
    "accounts.details"(player: Account) -> AccountDetails = kit.accounts()?.details(tx, &player);
    /// Returns the account of an identity. The subject of "password" is the login name in lower case.
    "accounts.find"(method: String, subject: String) -> Option<Account> = kit.accounts()?.find(tx, &method, &subject);
    /// Links the identity of an identity provider without a credential, as when players are imported.
    "accounts.link"(player: Account, method: String, subject: String) -> () = kit.accounts()?.link(tx, &player, &method, &subject);
    /// Removes an identity, unless it is the last.
    "accounts.unlink"(player: Account, method: String) -> () = kit.accounts()?.unlink(tx, &player, &method);
    /// Revokes a device's refresh token.
    "accounts.revokeDevice"(player: Account, device: u32) -> () = kit.accounts()?.revoke_device(tx, &player, device);

    /// Schedules a player's erasure for the end of the grace period.
    "privacy.requestErasure"(player: Account) -> () = kit.privacy()?.request_erasure(tx, &player);
    /// Cancels a pending erasure.
    "privacy.cancelErasure"(player: Account) -> () = kit.privacy()?.cancel_erasure(tx, &player);
    /// Begins the erasure without a grace period. It cannot be undone.
    "privacy.eraseNow"(player: Account) -> () = kit.privacy()?.erase_now(tx, &player);

    /// Returns a player's slots.
    "saves.list"(player: Account) -> Vec<SaveSlot> = kit.saves()?.list(tx, &player, &player);
    /// Returns a slot with its data. `slot` is absent if it does not exist.
    "saves.read"(player: Account, name: String) -> Save = kit.saves()?.read(tx, &player, &player, &name);
    /// Writes a slot whatever its version, even if it is read-only. It runs no hook.
    "saves.write"(player: Account, name: String, data: Bytes) -> SaveSlot = kit.saves()?.force_write(tx, &player, &name, &data.0);
    /// Removes a slot in the same way, and returns whether it existed.
    "saves.remove"(player: Account, name: String) -> bool = kit.saves()?.force_remove(tx, &player, &name);
    /// Sets whether clients are refused when they write or remove a slot.
    "saves.setReadOnly"(player: Account, name: String, is_read_only: bool) -> () =
        kit.saves()?.set_read_only(tx, &player, &name, is_read_only);
    /// Sets who can read a slot: 0 is its owner, 1 also the friends, and 2 all players.
    "saves.setVisibility"(player: Account, name: String, visibility: SaveVisibility) -> () =
        kit.saves()?.set_visibility(tx, &player, &name, visibility);

    /// Records an event with an object of properties.
    "analytics.emit"(player: Account, name: String, properties: Json) -> () = kit.analytics()?.emit(tx, &player, &name, properties);
    /// Returns the `player` of an account's events.
    "analytics.playerId"(player: Account) -> Option<String> = kit.analytics()?.player_id(tx, &player);

    /// Notifies an offline player. It replaces an unsent notification with the same key.
    "push.send"(player: Account, key: String, notification: Notification) -> () = kit.push()?.send(tx, &player, &key, &notification);
    /// The same at a later time.
    "push.schedule"(player: Account, key: String, time: SystemTime, notification: Notification) -> () =
        kit.push()?.schedule(tx, &player, &key, time, &notification);
    /// Removes an unsent notification.
    "push.cancel"(player: Account, key: String) -> () = kit.push()?.cancel(tx, &player, &key);
    /// Returns a player's devices, without their tokens.
    "push.devices"(player: Account) -> PushDevices = kit.push()?.devices(tx, &player);
}
