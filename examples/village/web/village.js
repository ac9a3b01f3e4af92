// @ts-check
// Written by the game's own binary, `types js`, from its modules and its .proto files. Change those, not this.

/** @template T @typedef {import("./linkstead.js").MessageType<T>} MessageType */
/** @template Q, A @typedef {import("./linkstead.js").Rpc<Q, A>} Rpc */
/** @template Q @typedef {import("./linkstead.js").Notify<Q>} Notify */
/** @template T @typedef {import("./linkstead.js").Push<T>} Push */

/**
 * @typedef {object} KitAccountDetails
 * @property {KitIdentity[]} identities
 * @property {KitDevice[]} devices
 * @property {KitPastLogin[]} logins Oldest first.
 * @property {string} newEmail The address of an unconfirmed `Passwords.change_email`.
 */

/**
 * @typedef {object} KitBought
 * @property {KitGoods[]} goods New unique items have their ids.
 */

/**
 * @typedef {object} KitBuy
 * @property {bigint} requestId
 * @property {string} offer
 * @property {KitGoods[]} price The price that the player has seen. The purchase fails if it has changed.
 * @property {KitGoods[]} goods The goods that the player has seen, with their data. The purchase fails if they have changed. Empty accepts any.
 */

/**
 * One change of one balance.
 * @typedef {object} KitChange
 * @property {bigint} number A holder's changes are numbered 1, 2, 3 and so on.
 * @property {bigint} entry The same for all changes of one ledger entry.
 * @property {string} asset
 * @property {bigint} item
 * @property {bigint} amount Negative if the holder has paid.
 * @property {bigint} balance The balance after the change.
 * @property {string} counterpart The other holder, such as "source:quests" or "player:" and an account ID.
 * @property {string} reason
 * @property {string} reference
 * @property {bigint} atMs
 */

/**
 * @typedef {object} KitChangePage
 * @property {KitChange[]} changes Newest first.
 * @property {string} next Empty after the last page.
 */

/**
 * A client that holds a refresh token.
 * @typedef {object} KitDevice
 * @property {number} id
 * @property {string} label
 * @property {string} method The method of its first login.
 * @property {bigint} usedMs
 */

/**
 * @typedef {object} KitDeviceId
 * @property {number} id
 */

/**
 * @typedef {object} KitDisplayName
 * @property {string} name
 */

/**
 * A request without arguments.
 * @typedef {object} KitEmpty
 */

/**
 * Selects a further piece of this connection's last export.
 * @typedef {object} KitExportOffset
 * @property {number} offset The `next` of the previous piece, or the offset of that piece to get it again.
 */

/**
 * A piece of the player's data. All pieces together are one JSON document.
 * @typedef {object} KitExportPiece
 * @property {string} json
 * @property {number} next The offset for `export_more`; 0 after the last piece.
 */

/**
 * An amount of a currency or stackable item, or one unique item.
 * @typedef {object} KitGoods
 * @property {string} asset A name from the game's catalog, such as "coins".
 * @property {bigint} amount
 * @property {bigint} item The id of an existing unique item; otherwise 0.
 * @property {string} data A unique item's custom data. A client's request never sets it.
 */

/**
 * @typedef {object} KitGoodsPage
 * @property {KitGoods[]} goods
 * @property {string} next Empty after the last page.
 */

/**
 * One way to log in to an account.
 * @typedef {object} KitIdentity
 * @property {string} method "guest", "password" or the name of a verifier, such as "google".
 * @property {string} subject The login name, the email address or the verifier's user ID; empty for a guest.
 * @property {boolean} isVerified Whether the player has proven that the email address is theirs.
 */

/**
 * A fresh credential for one of the account's identities.
 * @typedef {object} KitIdentityProof
 * @property {string} method "password" or the name of a verifier.
 * @property {string} secret The password, or the verifier's token.
 * @property {string} code The nonce of an ID token.
 * @property {string} authorizationCode Only for `Accounts.revoke_authorization`: the authorization code that came with the ID token.
 * @property {string} name Only for `Accounts.prove`: the credential's name, if the verifier reads one.
 */

/**
 * Adds a way to log in. An account has at most one identity per method.
 * @typedef {object} KitLinkIdentity
 * @property {string} method "password" or the name of a verifier.
 * @property {string} name For a password: the login name or email address.
 * @property {string} secret The password, or the verifier's token.
 * @property {string} code The nonce of an ID token.
 */

/**
 * @typedef {object} KitLoginMethod
 * @property {string} method
 */

/**
 * Selects the names that begin with a text, in any case.
 * @typedef {object} KitNameSearch
 * @property {string} prefix
 * @property {KitPaging} [page]
 */

/**
 * @typedef {object} KitOffer
 * @property {string} id
 * @property {KitGoods[]} goods
 * @property {KitGoods[]} price Currencies and stackable items; empty for a gift.
 * @property {bigint} fromMs The start of the sale. A later start resets the players' counts.
 * @property {bigint} untilMs The end of the sale; 0 for none.
 * @property {number} limit Purchases per player; 0 for no limit.
 * @property {number} bought The player's purchases so far, if there is a limit.
 * @property {string} audience The segment or the EXPERIMENT/VARIANT that gets the offer; empty for all. Clients do not receive it.
 */

/**
 * @typedef {object} KitOfferPage
 * @property {KitOffer[]} offers Ordered by id.
 * @property {string} next Empty after the last page.
 */

/**
 * The player's own profile.
 * @typedef {object} KitOwnProfile
 * @property {string} account
 * @property {string} name
 * @property {string} data
 * @property {bigint} createdMs
 * @property {bigint} erasureMs When the account will be erased; 0 if no erasure is pending.
 */

/**
 * Selects one page of a list.
 * @typedef {object} KitPaging
 * @property {string} after The `next` of the previous page; empty for the first.
 * @property {number} count The most entries to return; 0 for 50.
 */

/**
 * @typedef {object} KitPastLogin
 * @property {bigint} atMs
 * @property {string} method
 * @property {string} address
 * @property {string} clientVersion
 */

/**
 * Selects one player.
 * @typedef {object} KitPlayerId
 * @property {string} account The player's account ID.
 */

/**
 * The data of a player that all players can see.
 * @typedef {object} KitProfile
 * @property {string} account
 * @property {string} name
 * @property {string} data Set by the game, for example to JSON with an avatar and a level.
 */

/**
 * @typedef {object} KitProfilePage
 * @property {KitProfile[]} profiles
 * @property {string} next Empty after the last page.
 */

/**
 * @typedef {object} Furniture
 * @property {number} tile
 * @property {string} kind
 */

/**
 * The summary of a garden. Its record has the zone's name as its key.
 * @typedef {object} Garden
 * @property {number} growing
 * @property {number} ripe
 */

/**
 * @typedef {object} Input
 * @property {number} [step] Steps onto a neighbouring tile. That gathers a ripe bush or pumpkin, and passes through a door.
 * @property {string} [chat] Shows a line to the players nearby.
 * @property {Furniture} [place] Puts furniture on a tile of the own house. An empty kind clears the tile.
 * @property {number} [sow] Pays a seed, and sows it on this plot if that is free and within reach.
 */

/**
 * The player after an input.
 * @typedef {object} Reply
 * @property {number} tile
 * @property {number} berries
 * @property {boolean} hasGathered
 */

/**
 * @typedef {object} RipeGarden
 * @property {string} name The owner's display name.
 * @property {number} ripe
 */

/**
 * @typedef {object} RipeGardens
 * @property {RipeGarden[]} gardens The fullest first.
 */

/**
 * An entity. A player's id is its seat.
 * @typedef {object} Sprite
 * @property {string} kind "map", "villager", "hen", "berries", "sprout", "pumpkin" or a kind of furniture.
 * @property {number} tile
 * @property {string} name
 * @property {string} text A villager's chat line, or the rows of the map.
 */

/**
 * @typedef {object} VisitHouse
 * @property {string} name The owner's display name.
 * @property {boolean} toGarden Leads to the owner's garden instead.
 */

/**
 * The shapes of the messages.
 * @type {Readonly<{
 *   KitAccountDetails: MessageType<KitAccountDetails>,
 *   KitBought: MessageType<KitBought>,
 *   KitBuy: MessageType<KitBuy>,
 *   KitChange: MessageType<KitChange>,
 *   KitChangePage: MessageType<KitChangePage>,
 *   KitDevice: MessageType<KitDevice>,
 *   KitDeviceId: MessageType<KitDeviceId>,
 *   KitDisplayName: MessageType<KitDisplayName>,
 *   KitEmpty: MessageType<KitEmpty>,
 *   KitExportOffset: MessageType<KitExportOffset>,
 *   KitExportPiece: MessageType<KitExportPiece>,
 *   KitGoods: MessageType<KitGoods>,
 *   KitGoodsPage: MessageType<KitGoodsPage>,
 *   KitIdentity: MessageType<KitIdentity>,
 *   KitIdentityProof: MessageType<KitIdentityProof>,
 *   KitLinkIdentity: MessageType<KitLinkIdentity>,
 *   KitLoginMethod: MessageType<KitLoginMethod>,
 *   KitNameSearch: MessageType<KitNameSearch>,
 *   KitOffer: MessageType<KitOffer>,
 *   KitOfferPage: MessageType<KitOfferPage>,
 *   KitOwnProfile: MessageType<KitOwnProfile>,
 *   KitPaging: MessageType<KitPaging>,
 *   KitPastLogin: MessageType<KitPastLogin>,
 *   KitPlayerId: MessageType<KitPlayerId>,
 *   KitProfile: MessageType<KitProfile>,
 *   KitProfilePage: MessageType<KitProfilePage>,
 *   Furniture: MessageType<Furniture>,
 *   Garden: MessageType<Garden>,
 *   Input: MessageType<Input>,
 *   Reply: MessageType<Reply>,
 *   RipeGarden: MessageType<RipeGarden>,
 *   RipeGardens: MessageType<RipeGardens>,
 *   Sprite: MessageType<Sprite>,
 *   VisitHouse: MessageType<VisitHouse>,
 * }>}
 */
export const messages = Object.freeze({
  KitAccountDetails: { name: "linkstead.kit.AccountDetails", fields: [
    { tag: 1, name: "identities", kind: "message", type: () => messages.KitIdentity, repeated: true },
    { tag: 2, name: "devices", kind: "message", type: () => messages.KitDevice, repeated: true },
    { tag: 3, name: "logins", kind: "message", type: () => messages.KitPastLogin, repeated: true },
    { tag: 4, name: "newEmail", kind: "string" },
  ] },
  KitBought: { name: "linkstead.kit.Bought", fields: [
    { tag: 1, name: "goods", kind: "message", type: () => messages.KitGoods, repeated: true },
  ] },
  KitBuy: { name: "linkstead.kit.Buy", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "offer", kind: "string" },
    { tag: 3, name: "price", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 4, name: "goods", kind: "message", type: () => messages.KitGoods, repeated: true },
  ] },
  KitChange: { name: "linkstead.kit.Change", fields: [
    { tag: 1, name: "number", kind: "uint64" },
    { tag: 2, name: "entry", kind: "uint64" },
    { tag: 3, name: "asset", kind: "string" },
    { tag: 4, name: "item", kind: "uint64" },
    { tag: 5, name: "amount", kind: "sint64" },
    { tag: 6, name: "balance", kind: "sint64" },
    { tag: 7, name: "counterpart", kind: "string" },
    { tag: 8, name: "reason", kind: "string" },
    { tag: 9, name: "reference", kind: "string" },
    { tag: 10, name: "atMs", kind: "uint64" },
  ] },
  KitChangePage: { name: "linkstead.kit.ChangePage", fields: [
    { tag: 1, name: "changes", kind: "message", type: () => messages.KitChange, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitDevice: { name: "linkstead.kit.Device", fields: [
    { tag: 1, name: "id", kind: "uint32" },
    { tag: 2, name: "label", kind: "string" },
    { tag: 3, name: "method", kind: "string" },
    { tag: 4, name: "usedMs", kind: "uint64" },
  ] },
  KitDeviceId: { name: "linkstead.kit.DeviceId", fields: [
    { tag: 1, name: "id", kind: "uint32" },
  ] },
  KitDisplayName: { name: "linkstead.kit.DisplayName", fields: [
    { tag: 1, name: "name", kind: "string" },
  ] },
  KitEmpty: { name: "linkstead.kit.Empty", fields: [] },
  KitExportOffset: { name: "linkstead.kit.ExportOffset", fields: [
    { tag: 1, name: "offset", kind: "uint32" },
  ] },
  KitExportPiece: { name: "linkstead.kit.ExportPiece", fields: [
    { tag: 1, name: "json", kind: "string" },
    { tag: 2, name: "next", kind: "uint32" },
  ] },
  KitGoods: { name: "linkstead.kit.Goods", fields: [
    { tag: 1, name: "asset", kind: "string" },
    { tag: 2, name: "amount", kind: "uint64" },
    { tag: 3, name: "item", kind: "uint64" },
    { tag: 4, name: "data", kind: "string" },
  ] },
  KitGoodsPage: { name: "linkstead.kit.GoodsPage", fields: [
    { tag: 1, name: "goods", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitIdentity: { name: "linkstead.kit.Identity", fields: [
    { tag: 1, name: "method", kind: "string" },
    { tag: 2, name: "subject", kind: "string" },
    { tag: 3, name: "isVerified", kind: "bool" },
  ] },
  KitIdentityProof: { name: "linkstead.kit.IdentityProof", fields: [
    { tag: 1, name: "method", kind: "string" },
    { tag: 2, name: "secret", kind: "string" },
    { tag: 3, name: "code", kind: "string" },
    { tag: 4, name: "authorizationCode", kind: "string" },
    { tag: 5, name: "name", kind: "string" },
  ] },
  KitLinkIdentity: { name: "linkstead.kit.LinkIdentity", fields: [
    { tag: 1, name: "method", kind: "string" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "secret", kind: "string" },
    { tag: 4, name: "code", kind: "string" },
  ] },
  KitLoginMethod: { name: "linkstead.kit.LoginMethod", fields: [
    { tag: 1, name: "method", kind: "string" },
  ] },
  KitNameSearch: { name: "linkstead.kit.NameSearch", fields: [
    { tag: 1, name: "prefix", kind: "string" },
    { tag: 2, name: "page", kind: "message", type: () => messages.KitPaging },
  ] },
  KitOffer: { name: "linkstead.kit.Offer", fields: [
    { tag: 1, name: "id", kind: "string" },
    { tag: 2, name: "goods", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 3, name: "price", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 4, name: "fromMs", kind: "uint64" },
    { tag: 5, name: "untilMs", kind: "uint64" },
    { tag: 6, name: "limit", kind: "uint32" },
    { tag: 7, name: "bought", kind: "uint32" },
    { tag: 8, name: "audience", kind: "string" },
  ] },
  KitOfferPage: { name: "linkstead.kit.OfferPage", fields: [
    { tag: 1, name: "offers", kind: "message", type: () => messages.KitOffer, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitOwnProfile: { name: "linkstead.kit.OwnProfile", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "data", kind: "string" },
    { tag: 4, name: "createdMs", kind: "uint64" },
    { tag: 5, name: "erasureMs", kind: "uint64" },
  ] },
  KitPaging: { name: "linkstead.kit.Paging", fields: [
    { tag: 1, name: "after", kind: "string" },
    { tag: 2, name: "count", kind: "uint32" },
  ] },
  KitPastLogin: { name: "linkstead.kit.PastLogin", fields: [
    { tag: 1, name: "atMs", kind: "uint64" },
    { tag: 2, name: "method", kind: "string" },
    { tag: 3, name: "address", kind: "string" },
    { tag: 4, name: "clientVersion", kind: "string" },
  ] },
  KitPlayerId: { name: "linkstead.kit.PlayerId", fields: [
    { tag: 1, name: "account", kind: "string" },
  ] },
  KitProfile: { name: "linkstead.kit.Profile", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "data", kind: "string" },
  ] },
  KitProfilePage: { name: "linkstead.kit.ProfilePage", fields: [
    { tag: 1, name: "profiles", kind: "message", type: () => messages.KitProfile, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  Furniture: { name: "village.Furniture", fields: [
    { tag: 1, name: "tile", kind: "uint32" },
    { tag: 2, name: "kind", kind: "string" },
  ] },
  Garden: { name: "village.Garden", fields: [
    { tag: 1, name: "growing", kind: "uint32" },
    { tag: 2, name: "ripe", kind: "uint32" },
  ] },
  Input: { name: "village.Input", fields: [
    { tag: 1, name: "step", kind: "uint32", optional: true, oneof: "action" },
    { tag: 2, name: "chat", kind: "string", optional: true, oneof: "action" },
    { tag: 3, name: "place", kind: "message", type: () => messages.Furniture, optional: true, oneof: "action" },
    { tag: 4, name: "sow", kind: "uint32", optional: true, oneof: "action" },
  ] },
  Reply: { name: "village.Reply", fields: [
    { tag: 1, name: "tile", kind: "uint32" },
    { tag: 2, name: "berries", kind: "uint32" },
    { tag: 3, name: "hasGathered", kind: "bool" },
  ] },
  RipeGarden: { name: "village.RipeGarden", fields: [
    { tag: 1, name: "name", kind: "string" },
    { tag: 2, name: "ripe", kind: "uint32" },
  ] },
  RipeGardens: { name: "village.RipeGardens", fields: [
    { tag: 1, name: "gardens", kind: "message", type: () => messages.RipeGarden, repeated: true },
  ] },
  Sprite: { name: "village.Sprite", fields: [
    { tag: 1, name: "kind", kind: "string" },
    { tag: 2, name: "tile", kind: "uint32" },
    { tag: 3, name: "name", kind: "string" },
    { tag: 4, name: "text", kind: "string" },
  ] },
  VisitHouse: { name: "village.VisitHouse", fields: [
    { tag: 1, name: "name", kind: "string" },
    { tag: 2, name: "toGarden", kind: "bool" },
  ] },
});

/** Which modules there are, and how a gateway picks a provider for them. */
export const modules = Object.freeze([
  { id: 11200, name: "Profiles", choice: "hash_account", dynamic: false },
  { id: 11201, name: "Privacy", choice: "hash_account", dynamic: false },
  { id: 11202, name: "Accounts", choice: "hash_account", dynamic: false },
  { id: 11260, name: "Wallet", choice: "hash_account", dynamic: false },
  { id: 11261, name: "Shop", choice: "hash_account", dynamic: false },
  { id: 2, name: "Village", choice: "request", dynamic: true },
  { id: 1, name: "World", choice: "hash_account", dynamic: false },
  { id: 3, name: "Gardens", choice: "hash_account", dynamic: false },
]);

/** The protocols of module `Profiles`. */
export const Profiles = Object.freeze({
  /** @type {import("./view.js").View<KitEmpty, KitOwnProfile>} */
  mine: { name: "Profiles.mine", module: 11200, protocol: -734437913, request: messages.KitEmpty, reply: messages.KitOwnProfile, view: true },
  /** @type {import("./view.js").View<KitPlayerId, KitProfile>} */
  get: { name: "Profiles.get", module: 11200, protocol: -83926103, request: messages.KitPlayerId, reply: messages.KitProfile, view: true },
  /** @type {Rpc<KitDisplayName, KitProfile>} */
  find: { name: "Profiles.find", module: 11200, protocol: 72326494, request: messages.KitDisplayName, reply: messages.KitProfile },
  /** @type {Rpc<KitNameSearch, KitProfilePage>} */
  search: { name: "Profiles.search", module: 11200, protocol: -358500717, request: messages.KitNameSearch, reply: messages.KitProfilePage },
  /** @type {Rpc<KitDisplayName, KitProfile>} */
  rename: { name: "Profiles.rename", module: 11200, protocol: -1328465087, request: messages.KitDisplayName, reply: messages.KitProfile },
});

/** The protocols of module `Privacy`. */
export const Privacy = Object.freeze({
  /** @type {Rpc<KitEmpty, KitExportPiece>} */
  export_data: { name: "Privacy.export_data", module: 11201, protocol: -138893091, request: messages.KitEmpty, reply: messages.KitExportPiece },
  /** @type {Rpc<KitExportOffset, KitExportPiece>} */
  export_more: { name: "Privacy.export_more", module: 11201, protocol: 1259054588, request: messages.KitExportOffset, reply: messages.KitExportPiece },
  /** @type {Rpc<KitEmpty, KitOwnProfile>} */
  request_erasure: { name: "Privacy.request_erasure", module: 11201, protocol: -406073712, request: messages.KitEmpty, reply: messages.KitOwnProfile },
  /** @type {Rpc<KitEmpty, void>} */
  cancel_erasure: { name: "Privacy.cancel_erasure", module: 11201, protocol: 1622218305, request: messages.KitEmpty, reply: null },
});

/** The protocols of module `Accounts`. */
export const Accounts = Object.freeze({
  /** @type {import("./view.js").View<KitEmpty, KitAccountDetails>} */
  mine: { name: "Accounts.mine", module: 11202, protocol: 478066693, request: messages.KitEmpty, reply: messages.KitAccountDetails, view: true },
  /** @type {Rpc<KitLinkIdentity, void>} */
  link: { name: "Accounts.link", module: 11202, protocol: -1275005754, request: messages.KitLinkIdentity, reply: null },
  /** @type {Rpc<KitLoginMethod, void>} */
  unlink: { name: "Accounts.unlink", module: 11202, protocol: 550762274, request: messages.KitLoginMethod, reply: null },
  /** @type {Rpc<KitDeviceId, void>} */
  revoke_device: { name: "Accounts.revoke_device", module: 11202, protocol: 1314976297, request: messages.KitDeviceId, reply: null },
  /** @type {Rpc<KitIdentityProof, void>} */
  prove: { name: "Accounts.prove", module: 11202, protocol: 567800222, request: messages.KitIdentityProof, reply: null },
  /** @type {Rpc<KitIdentityProof, void>} */
  revoke_authorization: { name: "Accounts.revoke_authorization", module: 11202, protocol: -339878923, request: messages.KitIdentityProof, reply: null },
});

/** The protocols of module `Wallet`. */
export const Wallet = Object.freeze({
  /** @type {import("./view.js").View<KitPaging, KitGoodsPage>} */
  balances: { name: "Wallet.balances", module: 11260, protocol: 541121242, request: messages.KitPaging, reply: messages.KitGoodsPage, view: true },
  /** @type {import("./view.js").View<KitPaging, KitGoodsPage>} */
  items: { name: "Wallet.items", module: 11260, protocol: 1363477959, request: messages.KitPaging, reply: messages.KitGoodsPage, view: true },
  /** @type {import("./view.js").View<KitPaging, KitChangePage>} */
  history: { name: "Wallet.history", module: 11260, protocol: 1162896052, request: messages.KitPaging, reply: messages.KitChangePage, view: true },
});

/** The protocols of module `Shop`. */
export const Shop = Object.freeze({
  /** @type {import("./view.js").View<KitPaging, KitOfferPage>} */
  live_offers: { name: "Shop.live_offers", module: 11261, protocol: -4026812, request: messages.KitPaging, reply: messages.KitOfferPage, view: true },
  /** @type {Rpc<KitPaging, KitOfferPage>} */
  offers: { name: "Shop.offers", module: 11261, protocol: 377318311, request: messages.KitPaging, reply: messages.KitOfferPage },
  /** @type {Rpc<KitBuy, KitBought>} */
  buy: { name: "Shop.buy", module: 11261, protocol: -1499576533, request: messages.KitBuy, reply: messages.KitBought, once: 1 },
});

/** The protocols of module `World`. */
export const World = Object.freeze({
  /** @type {Rpc<VisitHouse, void>} */
  visit: { name: "World.visit", module: 1, protocol: 933069503, request: messages.VisitHouse, reply: null },
});

/** The protocols of module `Gardens`. */
export const Gardens = Object.freeze({
  /** @type {import("./view.js").View<object, Garden>} */
  own: { name: "Gardens.own", module: 3, protocol: -1952599496, request: { name: "()", fields: [] }, reply: messages.Garden, view: true },
  /** @type {import("./view.js").View<object, RipeGardens>} */
  ripe: { name: "Gardens.ripe", module: 3, protocol: -2116779674, request: { name: "()", fields: [] }, reply: messages.RipeGardens, view: true },
});

/** The match types, for `joinMatch` of match.js. */
export const matches = Object.freeze({
  /** @type {import("./match.js").MatchType<Input, Reply, Sprite, object>} */
  "Village": {
    name: "Village",
    module: 2,
    input: messages.Input,
    reply: messages.Reply,
    entity: messages.Sprite,
    summary: null,
  },
});

/** The `code` of a rejected input, by match type. */
export const rejections = Object.freeze({
  "Village": Object.freeze({
    "BAD_TILE": 1,
    "TOO_FAST": 2,
    "NOT_AT_HOME": 3,
    "BAD_INPUT": 4,
    "PLOT_TAKEN": 5,
    "NO_SEED": 6,
  }),
});

/** The error codes of each module, for `error.is(…)`. */
export const errors = Object.freeze({
  Profiles: Object.freeze({
    "DISABLED": { module: 11200, code: 1120001, name: "DISABLED", text: "The game has switched this request off." },
    "RATE_LIMITED": { module: 11200, code: 1120002, name: "RATE_LIMITED", text: "Too many requests of this kind; try again later." },
    "NO_SUCH_PLAYER": { module: 11200, code: 1120003, name: "NO_SUCH_PLAYER", text: "No player has this account ID or name." },
    "SAME_PLAYER": { module: 11200, code: 1120004, name: "SAME_PLAYER", text: "The request needs a player other than its sender." },
    "NAME_TAKEN": { module: 11200, code: 1120005, name: "NAME_TAKEN", text: "The name is in use, possibly in another case or Unicode form." },
    "TEXT_TOO_SHORT": { module: 11200, code: 1120006, name: "TEXT_TOO_SHORT", text: "The name or text is empty or too short." },
    "TEXT_TOO_LONG": { module: 11200, code: 1120007, name: "TEXT_TOO_LONG", text: "The name or text is too long." },
    "INVALID_CHARACTER": { module: 11200, code: 1120008, name: "INVALID_CHARACTER", text: "The name or text has a character that is not allowed." },
    "DATA_TOO_LARGE": { module: 11200, code: 1120009, name: "DATA_TOO_LARGE", text: "The game's custom data is too large." },
    "PAGE_TOO_LARGE": { module: 11200, code: 1120010, name: "PAGE_TOO_LARGE", text: "The page is larger than the game allows." },
    "INVALID_CURSOR": { module: 11200, code: 1120011, name: "INVALID_CURSOR", text: "The cursor or offset is not one that this list has returned." },
    "UNKNOWN_VALUE": { module: 11200, code: 1120012, name: "UNKNOWN_VALUE", text: "A field has a value that this server does not know." },
    "TOO_MANY_INVITATIONS": { module: 11200, code: 1120013, name: "TOO_MANY_INVITATIONS", text: "The other player has too many open invitations." },
    "NOT_INVITED": { module: 11200, code: 1120014, name: "NOT_INVITED", text: "The player has no such invitation, or it has expired." },
    "PLAYER_BLOCKED": { module: 11200, code: 1120015, name: "PLAYER_BLOCKED", text: "The sender has blocked this player; unblock them first." },
    "NOT_PERMITTED": { module: 11200, code: 1120016, name: "NOT_PERMITTED", text: "The player lacks the permission for this action." },
    "BEING_ERASED": { module: 11200, code: 1120017, name: "BEING_ERASED", text: "The account is being erased." },
    "PLAYER_BANNED": { module: 11200, code: 1120018, name: "PLAYER_BANNED", text: "The player is banned." },
    "NAME_LOCKED": { module: 11200, code: 1120019, name: "NAME_LOCKED", text: "Support staff have locked the name." },
    "MIXED_SCRIPTS": { module: 11200, code: 1120025, name: "MIXED_SCRIPTS", text: "A word of the name has letters of several scripts, or a letter has too many marks." },
    "INVALID_COUNTER": { module: 11200, code: 1120026, name: "INVALID_COUNTER", text: "The counter's name is malformed or reserved, or the player has too many counters." },
  }),
  Accounts: Object.freeze({
    "WRONG_CREDENTIAL": { module: 11202, code: 1120201, name: "WRONG_CREDENTIAL", text: "The name, password, device secret or token is wrong." },
    "REFRESH_REFUSED": { module: 11202, code: 1120202, name: "REFRESH_REFUSED", text: "The refresh token is revoked, replaced or expired; log in with another method." },
    "UNKNOWN_METHOD": { module: 11202, code: 1120203, name: "UNKNOWN_METHOD", text: "The game does not offer this login method." },
    "VERIFIER_UNAVAILABLE": { module: 11202, code: 1120204, name: "VERIFIER_UNAVAILABLE", text: "The service that validates the credential is unavailable; try again later." },
    "IDENTITY_TAKEN": { module: 11202, code: 1120205, name: "IDENTITY_TAKEN", text: "The identity belongs to another account." },
    "ALREADY_LINKED": { module: 11202, code: 1120206, name: "ALREADY_LINKED", text: "The account already has an identity of this method; unlink it first." },
    "NOT_LINKED": { module: 11202, code: 1120207, name: "NOT_LINKED", text: "The account has no identity of this method." },
    "LAST_IDENTITY": { module: 11202, code: 1120208, name: "LAST_IDENTITY", text: "This is the account's only way to log in; link another first." },
    "NO_SUCH_DEVICE": { module: 11202, code: 1120209, name: "NO_SUCH_DEVICE", text: "The account has no such device." },
    "PASSWORD_TOO_SHORT": { module: 11202, code: 1120210, name: "PASSWORD_TOO_SHORT", text: "The password is too short." },
    "PASSWORD_TOO_LONG": { module: 11202, code: 1120211, name: "PASSWORD_TOO_LONG", text: "The password is too long." },
    "INVALID_EMAIL": { module: 11202, code: 1120212, name: "INVALID_EMAIL", text: "The login name is not an email address." },
    "CODE_SENT": { module: 11202, code: 1120213, name: "CODE_SENT", text: "If the email address is known and verified, a reset code has been sent to it." },
    "WRONG_CODE": { module: 11202, code: 1120214, name: "WRONG_CODE", text: "The code is wrong, used or expired." },
    "CODES_UNSUPPORTED": { module: 11202, code: 1120215, name: "CODES_UNSUPPORTED", text: "The game has no `deliver_code` hook." },
    "ALREADY_VERIFIED": { module: 11202, code: 1120216, name: "ALREADY_VERIFIED", text: "The email address is already verified." },
    "PROOF_REQUIRED": { module: 11202, code: 1120217, name: "PROOF_REQUIRED", text: "This change needs a recent `Accounts.prove` on the same connection." },
    "NONCE_MISSING": { module: 11202, code: 1120218, name: "NONCE_MISSING", text: "The ID token or the credential has no nonce; if the sign-in SDK cannot set one, the game needs `Nonce::Unchecked`." },
    "REVOCATION_UNSUPPORTED": { module: 11202, code: 1120219, name: "REVOCATION_UNSUPPORTED", text: "The game has not set this method up to revoke authorizations." },
  }),
  Wallet: Object.freeze({
    "INSUFFICIENT_FUNDS": { module: 11260, code: 1126001, name: "INSUFFICIENT_FUNDS", text: "The payer has too little of this asset." },
    "OVERFLOW": { module: 11260, code: 1126002, name: "OVERFLOW", text: "A balance would exceed 2^63 - 1." },
    "UNKNOWN_ASSET": { module: 11260, code: 1126003, name: "UNKNOWN_ASSET", text: "The game's catalog has no such asset." },
    "INVALID_GOODS": { module: 11260, code: 1126004, name: "INVALID_GOODS", text: "The amount is 0, or a unique item is not given by its id and the amount 1." },
    "ITEM_NOT_OWNED": { module: 11260, code: 1126005, name: "ITEM_NOT_OWNED", text: "The payer does not have this item." },
    "INVENTORY_FULL": { module: 11260, code: 1126006, name: "INVENTORY_FULL", text: "The recipient has too many different assets or unique items." },
    "INVALID_HOLDER": { module: 11260, code: 1126007, name: "INVALID_HOLDER", text: "The holder is malformed, or cannot be on this side of a move." },
    "INVALID_MOVE_COUNT": { module: 11260, code: 1126008, name: "INVALID_MOVE_COUNT", text: "The entry has no moves or too many." },
    "NOT_FOUND": { module: 11260, code: 1126009, name: "NOT_FOUND", text: "The posting or item does not exist, or is no longer kept." },
    "ALREADY_REVERSED": { module: 11260, code: 1126010, name: "ALREADY_REVERSED", text: "The entry has already been reversed." },
    "IN_ESCROW": { module: 11260, code: 1126011, name: "IN_ESCROW", text: "The entry or item involves an escrow, which only its owner may change." },
    "ASSET_KIND_CHANGED": { module: 11260, code: 1126012, name: "ASSET_KIND_CHANGED", text: "The catalog has changed this asset to or from unique; change it back, and add an asset with a new name." },
    "STORE_PURCHASE": { module: 11260, code: 1126013, name: "STORE_PURCHASE", text: "The entry is a store purchase; revoke the purchase instead." },
  }),
  Shop: Object.freeze({
    "NOT_ON_SALE": { module: 11261, code: 1126101, name: "NOT_ON_SALE", text: "The offer does not exist, or is not on sale now." },
    "PRICE_CHANGED": { module: 11261, code: 1126102, name: "PRICE_CHANGED", text: "The price differs from the one in the request; list the offers again." },
    "LIMIT_REACHED": { module: 11261, code: 1126103, name: "LIMIT_REACHED", text: "The player has reached the offer's limit." },
    "GOODS_CHANGED": { module: 11261, code: 1126104, name: "GOODS_CHANGED", text: "The goods differ from those in the request; list the offers again." },
  }),
  World: Object.freeze({
    "NO_MATCH": { module: 1, code: 9001, name: "NO_MATCH", text: "the match does not exist, or the account is not in it" },
    "QUEUED": { module: 1, code: 9002, name: "QUEUED", text: "the account is still waiting in a matchmaking queue; retry" },
    "STARTING": { module: 1, code: 9003, name: "STARTING", text: "the match is not ready yet; retry" },
    "RECOVERING": { module: 1, code: 9004, name: "RECOVERING", text: "the match is changing its owner; join again after a short delay" },
    "ENDED": { module: 1, code: 9005, name: "ENDED", text: "the match has ended; request its result" },
    "NO_RESULT": { module: 1, code: 9006, name: "NO_RESULT", text: "the match has no result for this account yet" },
    "JOIN_TICKET_INVALID": { module: 1, code: 9010, name: "JOIN_TICKET_INVALID", text: "the ticket is for another account, match or generation, or is forged" },
    "JOIN_TICKET_EXPIRED": { module: 1, code: 9011, name: "JOIN_TICKET_EXPIRED", text: "the ticket has expired; request a new one" },
    "JOIN_TICKET_REPLAYED": { module: 1, code: 9012, name: "JOIN_TICKET_REPLAYED", text: "another client has used the ticket; request a new one" },
    "MATCH_FULL": { module: 1, code: 9013, name: "MATCH_FULL", text: "every seat or spectator place is taken" },
    "NOT_JOINED": { module: 1, code: 9020, name: "NOT_JOINED", text: "this connection has not joined the match at its current owner; join again" },
    "SESSION_CLOSED": { module: 1, code: 9021, name: "SESSION_CLOSED", text: "a newer join replaced this input session, or the player has left" },
    "INPUT_QUEUE_FULL": { module: 1, code: 9022, name: "INPUT_QUEUE_FULL", text: "too many inputs are waiting for a tick; resend after a delay" },
    "INPUT_OUT_OF_ORDER": { module: 1, code: 9023, name: "INPUT_OUT_OF_ORDER", text: "an earlier input is missing; resend all unanswered inputs" },
    "INPUT_CONFLICT": { module: 1, code: 9024, name: "INPUT_CONFLICT", text: "the id was already used with a different payload" },
    "INPUT_TOO_OLD": { module: 1, code: 9025, name: "INPUT_TOO_OLD", text: "the input was applied, but its reply has left the dedup window; use the current state" },
    "INPUT_INVALID": { module: 1, code: 9026, name: "INPUT_INVALID", text: "the input is too large or cannot be decoded" },
    "NO_CAPACITY": { module: 1, code: 9030, name: "NO_CAPACITY", text: "no healthy host of this region and build has capacity; retry later" },
    "REQUEST_CONFLICT": { module: 1, code: 9031, name: "REQUEST_CONFLICT", text: "the request id was already used for a different request" },
    "REQUEST_INVALID": { module: 1, code: 9032, name: "REQUEST_INVALID", text: "the request exceeds a limit or names something unknown" },
    "PLAYER_BUSY": { module: 1, code: 9033, name: "PLAYER_BUSY", text: "a player is already in a match or a queue of this match type" },
    "ENTRY_REFUSED": { module: 1, code: 9034, name: "ENTRY_REFUSED", text: "the game has refused a player's entry, such as its deck or fee" },
    "NO_LOBBY": { module: 1, code: 9035, name: "NO_LOBBY", text: "no open lobby has this code, or the account does not lead one" },
  }),
});
