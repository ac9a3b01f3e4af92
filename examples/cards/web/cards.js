// @ts-check
// Written by the game's own binary, `types js`, from its modules and its .proto files. Change those, not this.

/** @template T @typedef {import("./linkstead.js").MessageType<T>} MessageType */
/** @template Q, A @typedef {import("./linkstead.js").Rpc<Q, A>} Rpc */
/** @template Q @typedef {import("./linkstead.js").Notify<Q>} Notify */
/** @template T @typedef {import("./linkstead.js").Push<T>} Push */

/**
 * A kind of card.
 * @typedef {object} Card
 * @property {string} name
 * @property {number} rarity From 1, common, to 3, legendary.
 * @property {number} count The player's copies.
 * @property {number} strength
 */

/**
 * @typedef {object} Collection
 * @property {bigint} coins
 * @property {Card[]} cards Every kind, also those that the player lacks.
 * @property {bigint} packPrice
 * @property {bigint} guildPrice
 */

/**
 * The names of three cards. A name may repeat if the player has that many copies.
 * @typedef {object} Deck
 * @property {string[]} names
 */

/**
 * @typedef {object} DuelCard
 * @property {string} name
 * @property {number} strength
 */

/**
 * @typedef {object} DuelId
 * @property {bigint} matchId
 */

/**
 * @typedef {object} DuelList
 * @property {number} rating
 * @property {bigint} fee
 * @property {string} queue The queue in which the player waits, or empty.
 * @property {OpenDuel[]} duels
 * @property {string} lobbyCode The code of the player's lobby, or empty.
 */

/**
 * @typedef {object} DuelSide
 * @property {DuelCard[]} hand
 * @property {DuelCard[]} played
 * @property {number} tricks
 * @property {boolean} isComputer
 */

/**
 * The snapshot of a duel. Without the opponent's hand, it is also a player's only entity.
 * @typedef {object} DuelState
 * @property {DuelSide[]} sides By seat.
 * @property {number} turn The seat that plays next.
 * @property {number} turnSeconds
 * @property {bigint} deadlineMs The end of this turn, counted from the start of the duel.
 * @property {DuelSummary} [summary] Set once the duel is decided.
 */

/**
 * @typedef {object} DuelSummary
 * @property {number} [winner] The winning seat; absent after a draw.
 */

/**
 * @typedef {object} EnterQueue
 * @property {bigint} requestId
 * @property {string} queue "live" or "slow".
 * @property {Deck} [deck]
 */

/**
 * @typedef {object} JoinLobby
 * @property {bigint} requestId
 * @property {string} code
 * @property {Deck} [deck]
 */

/**
 * Also closes the player's lobby, or withdraws a request for a rematch.
 * @typedef {object} LeaveQueue
 */

/**
 * @typedef {object} OpenDuel
 * @property {bigint} matchId
 * @property {string} opponent Empty if the opponent is the computer, or has been erased.
 * @property {boolean} isOwnTurn
 * @property {string} mode "live", "slow", "friend", "rematch" or "computer". Only the first two are rated.
 */

/**
 * @typedef {object} OpenLobby
 * @property {bigint} requestId
 * @property {Deck} [deck]
 */

/**
 * Buys three random cards.
 * @typedef {object} OpenPack
 * @property {bigint} requestId
 * @property {bigint} price The `pack_price` that the player has seen. The purchase fails if it has changed. 0 accepts any.
 */

/**
 * @typedef {object} Pack
 * @property {string[]} names
 */

/**
 * @typedef {object} PlayCard
 * @property {string} name
 */

/**
 * @typedef {object} PlayComputer
 * @property {bigint} requestId
 * @property {Deck} [deck]
 */

/**
 * @typedef {object} RematchStatus
 * @property {boolean} isRequested The player waits for the opponent.
 * @property {boolean} isOffered The opponent waits for the player.
 */

/**
 * @typedef {object} RequestRematch
 * @property {bigint} requestId
 * @property {bigint} matchId An earlier duel of the player.
 * @property {Deck} [deck]
 */

/**
 * @typedef {object} DataCardsRow
 * @property {string} name
 * @property {string} rarity
 * @property {string} text
 */

/**
 * @typedef {object} DataFetch
 * @property {string} hash
 * @property {number} page
 */

/**
 * @typedef {object} DataPage
 * @property {DataCardsRow[]} cards
 */

/**
 * @typedef {object} DataVersion
 * @property {string} hash
 * @property {number} pages
 */

/**
 * @typedef {object} KitAccountDetails
 * @property {KitIdentity[]} identities
 * @property {KitDevice[]} devices
 * @property {KitPastLogin[]} logins Oldest first.
 * @property {string} newEmail The address of an unconfirmed `Passwords.change_email`.
 */

/**
 * @typedef {object} KitAccountToken
 * @property {string} token A UUID for StoreKit's `appAccountToken` and Google Play's `obfuscatedAccountId`.
 */

/**
 * @typedef {object} KitAssignRank
 * @property {string} account
 * @property {number} rank An index into the guild's ranks.
 * @property {number} rankId Unless it is 0, the rank's id replaces the index, which an edit of the ranks may have changed.
 */

/**
 * Goods that the game grants when the mail is claimed.
 * @typedef {object} KitAttachment
 * @property {string} kind A name that the game defines, such as "coins".
 * @property {bigint} amount
 * @property {string} data Further details in a format of the game.
 */

/**
 * @typedef {object} KitBoardName
 * @property {string} board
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
 * @typedef {object} KitBuyDraws
 * @property {bigint} requestId
 * @property {string} table
 * @property {number} count
 * @property {KitGoods[]} price The price of one draw and the revision that the player has seen. The purchase fails if either has changed.
 * @property {number} revision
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
 * @typedef {object} KitChangeEmail
 * @property {string} password
 * @property {string} email The new address, which receives a code for `Passwords.confirm_email`.
 */

/**
 * @typedef {object} KitChangePage
 * @property {KitChange[]} changes Newest first.
 * @property {string} next Empty after the last page.
 */

/**
 * @typedef {object} KitChangePassword
 * @property {string} oldPassword
 * @property {string} newPassword
 */

/**
 * @typedef {object} KitChatHistory
 * @property {KitChatLine[]} lines Oldest first.
 * @property {boolean} hasMore Whether more lines follow in the direction of the request.
 */

/**
 * @typedef {object} KitChatLine
 * @property {bigint} number The lines of a conversation are numbered 1, 2, 3 and so on, without gaps.
 * @property {string} account
 * @property {string} name
 * @property {string} text
 * @property {bigint} sentMs
 * @property {boolean} isDeleted A deleted line keeps only its number and time.
 */

/**
 * @typedef {object} KitClaimQuest
 * @property {bigint} requestId
 * @property {string} quest
 */

/**
 * @typedef {object} KitClaimed
 * @property {KitAttachment[]} attachments
 */

/**
 * @typedef {object} KitConfirmResult
 * @property {boolean} isCompleted False while the other player has not confirmed.
 */

/**
 * @typedef {object} KitConfirmTrade
 * @property {bigint} requestId
 * @property {bigint} id
 * @property {number} revision The revision that the player has seen.
 */

/**
 * @typedef {object} KitConversation
 * @property {number} kind
 * @property {string} id The room's name, or the other player's account ID. For a guild or party, empty means the player's own.
 */

/**
 * @typedef {object} KitConversationPage
 * @property {KitConversationSummary[]} conversations
 * @property {string} next Empty after the last page.
 */

/**
 * @typedef {object} KitConversationSummary
 * @property {KitConversation} [conversation]
 * @property {string} name The name of the room or of the other player.
 * @property {bigint} lastNumber
 * @property {bigint} readNumber
 * @property {number} unread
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
 * @typedef {object} KitDrawn
 * @property {KitGoods[]} drops The goods in the order in which they were drawn.
 * @property {KitPaid} [paid]
 */

/**
 * Changes the fields that are set.
 * @typedef {object} KitEditGuild
 * @property {string} [name]
 * @property {string} [description]
 * @property {number} [access]
 */

/**
 * A request without arguments.
 * @typedef {object} KitEmpty
 */

/**
 * A player's amount of one kind of energy.
 * @typedef {object} KitEnergyLevel
 * @property {string} id
 * @property {number} amount
 * @property {number} cap Regeneration stops here.
 * @property {bigint} nextMs The times of the next point and of reaching the cap; 0 at the cap or above it.
 * @property {bigint} fullMs
 * @property {number} refill The points that a refill adds; 0 if it fills to the cap.
 * @property {KitGoods[]} refillPrice Empty if no refill is sold.
 */

/**
 * @typedef {object} KitEnergyLevels
 * @property {KitEnergyLevel[]} levels Ordered by id.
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
 * @typedef {object} KitFoundGuild
 * @property {string} name
 * @property {string} description
 * @property {number} access
 */

/**
 * @typedef {object} KitFriend
 * @property {string} account
 * @property {string} name
 * @property {boolean} isOnline Always false unless the two are friends.
 * @property {bigint} sinceMs
 */

/**
 * @typedef {object} KitFriendAdded
 * @property {KitProfile} [player]
 */

/**
 * @typedef {object} KitFriendPage
 * @property {KitFriend[]} friends Ordered by account ID.
 * @property {string} next Empty after the last page.
 * @property {number} total
 */

/**
 * @typedef {object} KitFriendRequestResult
 * @property {boolean} isFriend True if the other player had already sent a request, or was a friend.
 */

/**
 * @typedef {object} KitFriendRequested
 * @property {KitProfile} [player]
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
 * @typedef {object} KitGuild
 * @property {bigint} id
 * @property {string} name
 * @property {string} description
 * @property {number} access
 * @property {string} leader The leader's account ID.
 * @property {number} memberCount
 * @property {number} membersMax
 * @property {KitGuildRank[]} ranks Lowest first. A new member has rank 0.
 * @property {string} data Set by the game.
 * @property {bigint} createdMs
 */

/**
 * @typedef {object} KitGuildId
 * @property {bigint} id
 */

/**
 * @typedef {object} KitGuildInvited
 * @property {KitGuild} [guild]
 * @property {KitProfile} [by]
 */

/**
 * @typedef {object} KitGuildMember
 * @property {string} account
 * @property {string} name
 * @property {number} rank
 * @property {bigint} sinceMs When the player joined, applied or was barred.
 */

/**
 * @typedef {object} KitGuildMemberPage
 * @property {KitGuildMember[]} members
 * @property {string} next Empty after the last page.
 */

/**
 * @typedef {object} KitGuildPage
 * @property {KitGuild[]} guilds
 * @property {string} next Empty after the last page.
 */

/**
 * A rank and its permissions. The leader has all permissions, and is above all ranks.
 * @typedef {object} KitGuildRank
 * @property {string} name
 * @property {boolean} canInvite Invites players, and approves or rejects applications.
 * @property {boolean} canKick Removes members of lower ranks, and bars players.
 * @property {boolean} canPromote Moves members between lower ranks.
 * @property {boolean} canEdit Changes the name, description and access.
 * @property {boolean} canModerate Deletes lines of the guild's chat.
 * @property {number} id Set by the server, and never reused in a guild. Keep it when editing the rank; 0 for a new rank.
 */

/**
 * Replaces the ranks. Members keep their rank wherever it moves; those of a removed rank get rank 0.
 * @typedef {object} KitGuildRanks
 * @property {KitGuildRank[]} ranks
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
 * @typedef {object} KitInbox
 * @property {KitLetter[]} letters Newest first.
 * @property {string} next Empty after the last page.
 * @property {number} unread Of all pages.
 */

/**
 * @typedef {object} KitJoinResult
 * @property {boolean} isMember False if the player has only applied.
 */

/**
 * Repeats the season and the fee that the player has seen.
 * @typedef {object} KitJoinSeason
 * @property {string} board
 * @property {bigint} season
 * @property {KitGoods[]} fee
 */

/**
 * @typedef {object} KitLetter
 * @property {bigint} id
 * @property {string} sender A name to display, such as "Support".
 * @property {string} subject
 * @property {string} body
 * @property {KitAttachment[]} attachments
 * @property {bigint} sentMs
 * @property {bigint} expiresMs
 * @property {boolean} isRead
 * @property {boolean} isClaimed
 */

/**
 * @typedef {object} KitLetterId
 * @property {bigint} id
 */

/**
 * @typedef {object} KitLineDeleted
 * @property {KitConversation} [conversation]
 * @property {bigint} number
 */

/**
 * @typedef {object} KitLineId
 * @property {KitConversation} [conversation]
 * @property {bigint} number
 */

/**
 * A new line. Pushes can be lost or reordered: after a gap in the numbers, read the history.
 * @typedef {object} KitLineSent
 * @property {KitConversation} [conversation]
 * @property {KitChatLine} [line]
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
 * @typedef {object} KitListFriends
 * @property {number} list
 * @property {KitPaging} [page]
 */

/**
 * @typedef {object} KitListQuests
 * @property {string} group Empty for all groups.
 * @property {KitPaging} [page]
 */

/**
 * @typedef {object} KitListSaves
 * @property {string} account Empty for the player's own slots.
 */

/**
 * @typedef {object} KitLoginMethod
 * @property {string} method
 */

/**
 * One entry of a table, or of a table inside it.
 * @typedef {object} KitLootChance
 * @property {string} path The ids of the entries that lead to it, and its own, such as "rare/moon".
 * @property {KitGoods[]} goods
 * @property {number} chance The probability from 0 to 1 that the player's next roll of each table on the path gives this entry.
 * @property {number} baseChance The same from the weights alone, without pity and earlier draws.
 * @property {number} weight 0 for an entry that its table gives in every draw.
 * @property {number} rolls The rolls of its table in one draw of that table.
 * @property {number} rollsUntilPity The entry is due at the latest in this many rolls of its table; 0 without pity.
 */

/**
 * @typedef {object} KitLootOdds
 * @property {KitLootChance[]} chances
 * @property {KitGoods[]} price The price of one draw; empty if clients cannot buy draws.
 * @property {number} revision Changes with the table's entries, weights and rules.
 * @property {bigint} untilMs The end of the sale; 0 for none.
 */

/**
 * @typedef {object} KitLootTableId
 * @property {string} table
 */

/**
 * The inbox has a new letter.
 * @typedef {object} KitMailArrived
 * @property {bigint} id
 */

/**
 * @typedef {object} KitMute
 * @property {bigint} untilMs 0 if the player is not muted.
 * @property {string} reason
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
 * @typedef {object} KitOwnGuild
 * @property {KitGuild} [guild] Absent if the player is in no guild.
 * @property {number} rank
 * @property {KitGuild[]} invitations
 * @property {KitGuild[]} applications
 */

/**
 * @typedef {object} KitOwnParty
 * @property {KitParty} [party] Absent if the player is in no party.
 * @property {KitPartyInvited[]} invitations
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
 * @typedef {object} KitPaid
 * @property {KitGoods[]} goods The goods that are now in the inventory. New unique items have their ids.
 * @property {KitGoods[]} mailed The goods that did not fit, and wait in letters.
 */

/**
 * @typedef {object} KitParty
 * @property {bigint} id
 * @property {string} leader The leader's account ID.
 * @property {KitPartyMember[]} members
 * @property {number} state
 * @property {string} queue The queue that the ready check named.
 * @property {bigint} checkUntilMs
 */

/**
 * @typedef {object} KitPartyId
 * @property {bigint} id
 */

/**
 * @typedef {object} KitPartyInvited
 * @property {bigint} id
 * @property {KitProfile} [leader]
 */

/**
 * @typedef {object} KitPartyMember
 * @property {string} account
 * @property {string} name
 * @property {boolean} isReady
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
 * @typedef {object} KitPurchase
 * @property {bigint} id The reference of its ledger entries.
 * @property {string} account
 * @property {string} store
 * @property {string} transaction The store's transaction or order ID.
 * @property {string} product
 * @property {number} quantity
 * @property {KitPurchasedGoods[]} goods
 * @property {boolean} isSandbox A test purchase, for which no money was paid.
 * @property {boolean} isRefunded Wholly or in part.
 * @property {bigint} paidMs The store's time of the payment; 0 if it is unknown.
 * @property {bigint} grantedMs
 */

/**
 * @typedef {object} KitPurchasePage
 * @property {KitPurchase[]} purchases Newest first.
 * @property {string} next Empty after the last page.
 */

/**
 * @typedef {object} KitPurchasedGoods
 * @property {string} asset
 * @property {bigint} amount
 * @property {bigint} item The id of a unique item; otherwise 0.
 * @property {bigint} refunded The part of `amount` that the store has refunded.
 * @property {bigint} takenBack The part of `refunded` that was taken back from the player.
 * @property {bigint} leftBehind The part of `amount` that an earlier account no longer had when the purchase was restored.
 */

/**
 * @typedef {object} KitPushDevice
 * @property {string} device
 * @property {bigint} registeredMs The time of its last registration, in Unix milliseconds.
 */

/**
 * @typedef {object} KitPushDeviceName
 * @property {string} device
 */

/**
 * @typedef {object} KitPushDevices
 * @property {KitPushDevice[]} devices The latest registration is last.
 */

/**
 * @typedef {object} KitPushRegistration
 * @property {string} device A name that this installation keeps, of 1 to 64 characters. Its new token replaces its old one.
 * @property {string} token The token from the push service.
 */

/**
 * Replaces the player's side of a trade.
 * @typedef {object} KitPutGoods
 * @property {bigint} id
 * @property {KitGoods[]} goods
 */

/**
 * A quest in its current period.
 * @typedef {object} KitQuest
 * @property {string} id
 * @property {string} group
 * @property {string} text The designers' text, such as a title or the key of a translation.
 * @property {bigint} progress At most `goal`.
 * @property {bigint} goal
 * @property {KitGoods[]} reward
 * @property {boolean} isClaimed
 * @property {boolean} isLocked The player must first claim another quest, or own certain goods.
 * @property {bigint} endsMs The next reset or the end of the quest; 0 for none.
 */

/**
 * @typedef {object} KitQuestPage
 * @property {KitQuest[]} quests Ordered by id.
 * @property {string} next Empty after the last page.
 */

/**
 * Selects a player's entry and its neighbours.
 * @typedef {object} KitReadAround
 * @property {string} board
 * @property {bigint} season The start time of a season; 0 for the latest, and for a board without seasons.
 * @property {string} account Empty for the sender.
 * @property {number} neighbours The most entries on each side; 0 for the player's rank alone.
 */

/**
 * Selects one page of a board.
 * @typedef {object} KitReadBoard
 * @property {string} board
 * @property {bigint} season The start time of a season; 0 for the latest, and for a board without seasons.
 * @property {number} bracket Only for `top`. 0 selects the player's own bracket, or else the first.
 * @property {KitPaging} [page]
 */

/**
 * Selects the lines that follow `after`; without it, the latest ones below `before`.
 * @typedef {object} KitReadHistory
 * @property {KitConversation} [conversation]
 * @property {bigint} [after]
 * @property {bigint} before 0 for the end of the conversation.
 * @property {number} count 0 for 50.
 */

/**
 * @typedef {object} KitReadSave
 * @property {string} account Empty for the player's own slot.
 * @property {string} name
 */

/**
 * @typedef {object} KitReadiness
 * @property {boolean} isReady False ends the ready check, and takes the party out of its queue.
 */

/**
 * Starts a ready check, in which the leader counts as ready.
 * @typedef {object} KitReadyCheck
 * @property {string} queue The matchmaking queue that the party enters once all members are ready; may be empty.
 */

/**
 * @typedef {object} KitReceipt
 * @property {string} store The name under which the game has added the store.
 * @property {string} product The store's product ID.
 * @property {string} proof StoreKit's `jwsRepresentation`, Google Play's purchase token, or another store's proof.
 * @property {boolean} restore Moves a non-consumable from another account, if the game allows it. Set it only when the player asks to restore.
 */

/**
 * @typedef {object} KitRedeemed
 * @property {KitPurchase} [purchase]
 * @property {boolean} isRepeated An earlier request has granted or reported the goods.
 * @property {boolean} isRestored This request has moved the purchase from another account.
 */

/**
 * @typedef {object} KitRefillEnergy
 * @property {bigint} requestId
 * @property {string} id
 * @property {number} refill The `refill` and `refill_price` that the player has seen. The purchase fails if either has changed.
 * @property {KitGoods[]} price
 */

/**
 * @typedef {object} KitRemoveSave
 * @property {string} name
 * @property {bigint} version The version that this device has last read or written.
 */

/**
 * @typedef {object} KitReportLine
 * @property {KitConversation} [conversation]
 * @property {bigint} number
 * @property {string} reason
 */

/**
 * @typedef {object} KitSave
 * @property {KitSaveSlot} [slot] Absent if the slot does not exist, or the player may not read it.
 * @property {Uint8Array} data
 */

/**
 * A slot without its data.
 * @typedef {object} KitSaveSlot
 * @property {string} name
 * @property {bigint} version Grows with each write, not always by 1. A slot that is removed and created again does not repeat one.
 * @property {number} visibility
 * @property {boolean} isReadOnly Whether only the server can write or remove it.
 * @property {number} sizeBytes
 * @property {bigint} writtenMs
 */

/**
 * @typedef {object} KitSaveSlots
 * @property {KitSaveSlot[]} slots Ordered by name.
 */

/**
 * A board's latest season, as one player sees it.
 * @typedef {object} KitSeasonInfo
 * @property {bigint} season 0 before the first season.
 * @property {bigint} endsMs
 * @property {boolean} isOpen
 * @property {bigint} previous The start of the season before; 0 if there is none.
 * @property {bigint} next The start of the next season; 0 if there is none.
 * @property {KitGoods[]} fee
 * @property {number} bracketSize 0 without brackets.
 * @property {KitSeasonReward[]} rewards
 * @property {boolean} hasJoined
 * @property {number} bracket The player's bracket, from 1; otherwise 0.
 */

/**
 * The letter for the ranks after those of the previous reward.
 * @typedef {object} KitSeasonReward
 * @property {bigint} lastRank
 * @property {string} subject Here and in the body, the winner's rank replaces `{rank}`.
 * @property {string} body
 * @property {KitAttachment[]} attachments
 */

/**
 * @typedef {object} KitSendLine
 * @property {bigint} requestId
 * @property {KitConversation} [conversation]
 * @property {string} text
 */

/**
 * @typedef {object} KitStanding
 * @property {bigint} rank From 1. Of equal points, the earlier ranks higher.
 * @property {string} account
 * @property {string} name
 * @property {bigint} points
 * @property {bigint} achievedMs
 */

/**
 * @typedef {object} KitStandings
 * @property {KitStanding[]} entries Consecutive, and best first.
 * @property {bigint} rankError The most by which these ranks differ from the true ones; 0 if they are exact.
 * @property {bigint} total The ranked players of all pages.
 * @property {string} next Empty after the last page. That of `around` continues with `top`.
 * @property {bigint} season
 * @property {number} bracket From 1; 0 without brackets.
 */

/**
 * @typedef {object} KitTrade
 * @property {bigint} id
 * @property {KitTradeSide[]} sides Two sides, the first of which has opened the trade.
 * @property {number} revision Grows with each change of the goods.
 * @property {bigint} expiresMs
 */

/**
 * @typedef {object} KitTradeEnded
 * @property {bigint} id
 * @property {boolean} isCompleted False if it was cancelled or has expired.
 */

/**
 * @typedef {object} KitTradeId
 * @property {bigint} id
 */

/**
 * @typedef {object} KitTradePage
 * @property {KitTrade[]} trades
 * @property {string} next Empty after the last page.
 */

/**
 * @typedef {object} KitTradeSide
 * @property {string} account
 * @property {KitGoods[]} goods Held in escrow.
 * @property {boolean} isConfirmed
 */

/**
 * @typedef {object} KitVerificationCode
 * @property {string} code
 */

/**
 * @typedef {object} KitWriteSave
 * @property {bigint} requestId
 * @property {string} name 1 to 64 ASCII letters, digits, underscores and hyphens.
 * @property {bigint} version The version that this device has last read or written; 0 creates the slot.
 * @property {Uint8Array} data
 * @property {number} [visibility] Without it, a slot keeps its visibility, and a new one is for its owner only.
 */

/** Names of numbers. */
export const enums = Object.freeze({
  KitChatKind: Object.freeze({ ROOM: 0, DIRECT: 1, GUILD: 2, PARTY: 3 }),
  KitFriendList: Object.freeze({ FRIENDS: 0, INCOMING: 1, OUTGOING: 2, BLOCKED: 3 }),
  KitGuildAccess: Object.freeze({ OPEN: 0, BY_APPLICATION: 1, BY_INVITATION: 2 }),
  KitPartyState: Object.freeze({ IDLE: 0, CHECKING: 1, READY: 2, QUEUED: 3 }),
  /** The players who can read a slot. */
  KitSaveVisibility: Object.freeze({ OWNER_ONLY: 0, OWNER_AND_FRIENDS: 1, ALL_PLAYERS: 2 }),
});

/**
 * The shapes of the messages.
 * @type {Readonly<{
 *   Card: MessageType<Card>,
 *   Collection: MessageType<Collection>,
 *   Deck: MessageType<Deck>,
 *   DuelCard: MessageType<DuelCard>,
 *   DuelId: MessageType<DuelId>,
 *   DuelList: MessageType<DuelList>,
 *   DuelSide: MessageType<DuelSide>,
 *   DuelState: MessageType<DuelState>,
 *   DuelSummary: MessageType<DuelSummary>,
 *   EnterQueue: MessageType<EnterQueue>,
 *   JoinLobby: MessageType<JoinLobby>,
 *   LeaveQueue: MessageType<LeaveQueue>,
 *   OpenDuel: MessageType<OpenDuel>,
 *   OpenLobby: MessageType<OpenLobby>,
 *   OpenPack: MessageType<OpenPack>,
 *   Pack: MessageType<Pack>,
 *   PlayCard: MessageType<PlayCard>,
 *   PlayComputer: MessageType<PlayComputer>,
 *   RematchStatus: MessageType<RematchStatus>,
 *   RequestRematch: MessageType<RequestRematch>,
 *   DataCardsRow: MessageType<DataCardsRow>,
 *   DataFetch: MessageType<DataFetch>,
 *   DataPage: MessageType<DataPage>,
 *   DataVersion: MessageType<DataVersion>,
 *   KitAccountDetails: MessageType<KitAccountDetails>,
 *   KitAccountToken: MessageType<KitAccountToken>,
 *   KitAssignRank: MessageType<KitAssignRank>,
 *   KitAttachment: MessageType<KitAttachment>,
 *   KitBoardName: MessageType<KitBoardName>,
 *   KitBought: MessageType<KitBought>,
 *   KitBuy: MessageType<KitBuy>,
 *   KitBuyDraws: MessageType<KitBuyDraws>,
 *   KitChange: MessageType<KitChange>,
 *   KitChangeEmail: MessageType<KitChangeEmail>,
 *   KitChangePage: MessageType<KitChangePage>,
 *   KitChangePassword: MessageType<KitChangePassword>,
 *   KitChatHistory: MessageType<KitChatHistory>,
 *   KitChatLine: MessageType<KitChatLine>,
 *   KitClaimQuest: MessageType<KitClaimQuest>,
 *   KitClaimed: MessageType<KitClaimed>,
 *   KitConfirmResult: MessageType<KitConfirmResult>,
 *   KitConfirmTrade: MessageType<KitConfirmTrade>,
 *   KitConversation: MessageType<KitConversation>,
 *   KitConversationPage: MessageType<KitConversationPage>,
 *   KitConversationSummary: MessageType<KitConversationSummary>,
 *   KitDevice: MessageType<KitDevice>,
 *   KitDeviceId: MessageType<KitDeviceId>,
 *   KitDisplayName: MessageType<KitDisplayName>,
 *   KitDrawn: MessageType<KitDrawn>,
 *   KitEditGuild: MessageType<KitEditGuild>,
 *   KitEmpty: MessageType<KitEmpty>,
 *   KitEnergyLevel: MessageType<KitEnergyLevel>,
 *   KitEnergyLevels: MessageType<KitEnergyLevels>,
 *   KitExportOffset: MessageType<KitExportOffset>,
 *   KitExportPiece: MessageType<KitExportPiece>,
 *   KitFoundGuild: MessageType<KitFoundGuild>,
 *   KitFriend: MessageType<KitFriend>,
 *   KitFriendAdded: MessageType<KitFriendAdded>,
 *   KitFriendPage: MessageType<KitFriendPage>,
 *   KitFriendRequestResult: MessageType<KitFriendRequestResult>,
 *   KitFriendRequested: MessageType<KitFriendRequested>,
 *   KitGoods: MessageType<KitGoods>,
 *   KitGoodsPage: MessageType<KitGoodsPage>,
 *   KitGuild: MessageType<KitGuild>,
 *   KitGuildId: MessageType<KitGuildId>,
 *   KitGuildInvited: MessageType<KitGuildInvited>,
 *   KitGuildMember: MessageType<KitGuildMember>,
 *   KitGuildMemberPage: MessageType<KitGuildMemberPage>,
 *   KitGuildPage: MessageType<KitGuildPage>,
 *   KitGuildRank: MessageType<KitGuildRank>,
 *   KitGuildRanks: MessageType<KitGuildRanks>,
 *   KitIdentity: MessageType<KitIdentity>,
 *   KitIdentityProof: MessageType<KitIdentityProof>,
 *   KitInbox: MessageType<KitInbox>,
 *   KitJoinResult: MessageType<KitJoinResult>,
 *   KitJoinSeason: MessageType<KitJoinSeason>,
 *   KitLetter: MessageType<KitLetter>,
 *   KitLetterId: MessageType<KitLetterId>,
 *   KitLineDeleted: MessageType<KitLineDeleted>,
 *   KitLineId: MessageType<KitLineId>,
 *   KitLineSent: MessageType<KitLineSent>,
 *   KitLinkIdentity: MessageType<KitLinkIdentity>,
 *   KitListFriends: MessageType<KitListFriends>,
 *   KitListQuests: MessageType<KitListQuests>,
 *   KitListSaves: MessageType<KitListSaves>,
 *   KitLoginMethod: MessageType<KitLoginMethod>,
 *   KitLootChance: MessageType<KitLootChance>,
 *   KitLootOdds: MessageType<KitLootOdds>,
 *   KitLootTableId: MessageType<KitLootTableId>,
 *   KitMailArrived: MessageType<KitMailArrived>,
 *   KitMute: MessageType<KitMute>,
 *   KitNameSearch: MessageType<KitNameSearch>,
 *   KitOffer: MessageType<KitOffer>,
 *   KitOfferPage: MessageType<KitOfferPage>,
 *   KitOwnGuild: MessageType<KitOwnGuild>,
 *   KitOwnParty: MessageType<KitOwnParty>,
 *   KitOwnProfile: MessageType<KitOwnProfile>,
 *   KitPaging: MessageType<KitPaging>,
 *   KitPaid: MessageType<KitPaid>,
 *   KitParty: MessageType<KitParty>,
 *   KitPartyId: MessageType<KitPartyId>,
 *   KitPartyInvited: MessageType<KitPartyInvited>,
 *   KitPartyMember: MessageType<KitPartyMember>,
 *   KitPastLogin: MessageType<KitPastLogin>,
 *   KitPlayerId: MessageType<KitPlayerId>,
 *   KitProfile: MessageType<KitProfile>,
 *   KitProfilePage: MessageType<KitProfilePage>,
 *   KitPurchase: MessageType<KitPurchase>,
 *   KitPurchasePage: MessageType<KitPurchasePage>,
 *   KitPurchasedGoods: MessageType<KitPurchasedGoods>,
 *   KitPushDevice: MessageType<KitPushDevice>,
 *   KitPushDeviceName: MessageType<KitPushDeviceName>,
 *   KitPushDevices: MessageType<KitPushDevices>,
 *   KitPushRegistration: MessageType<KitPushRegistration>,
 *   KitPutGoods: MessageType<KitPutGoods>,
 *   KitQuest: MessageType<KitQuest>,
 *   KitQuestPage: MessageType<KitQuestPage>,
 *   KitReadAround: MessageType<KitReadAround>,
 *   KitReadBoard: MessageType<KitReadBoard>,
 *   KitReadHistory: MessageType<KitReadHistory>,
 *   KitReadSave: MessageType<KitReadSave>,
 *   KitReadiness: MessageType<KitReadiness>,
 *   KitReadyCheck: MessageType<KitReadyCheck>,
 *   KitReceipt: MessageType<KitReceipt>,
 *   KitRedeemed: MessageType<KitRedeemed>,
 *   KitRefillEnergy: MessageType<KitRefillEnergy>,
 *   KitRemoveSave: MessageType<KitRemoveSave>,
 *   KitReportLine: MessageType<KitReportLine>,
 *   KitSave: MessageType<KitSave>,
 *   KitSaveSlot: MessageType<KitSaveSlot>,
 *   KitSaveSlots: MessageType<KitSaveSlots>,
 *   KitSeasonInfo: MessageType<KitSeasonInfo>,
 *   KitSeasonReward: MessageType<KitSeasonReward>,
 *   KitSendLine: MessageType<KitSendLine>,
 *   KitStanding: MessageType<KitStanding>,
 *   KitStandings: MessageType<KitStandings>,
 *   KitTrade: MessageType<KitTrade>,
 *   KitTradeEnded: MessageType<KitTradeEnded>,
 *   KitTradeId: MessageType<KitTradeId>,
 *   KitTradePage: MessageType<KitTradePage>,
 *   KitTradeSide: MessageType<KitTradeSide>,
 *   KitVerificationCode: MessageType<KitVerificationCode>,
 *   KitWriteSave: MessageType<KitWriteSave>,
 * }>}
 */
export const messages = Object.freeze({
  Card: { name: "cards.Card", fields: [
    { tag: 1, name: "name", kind: "string" },
    { tag: 2, name: "rarity", kind: "uint32" },
    { tag: 3, name: "count", kind: "uint32" },
    { tag: 4, name: "strength", kind: "uint32" },
  ] },
  Collection: { name: "cards.Collection", fields: [
    { tag: 1, name: "coins", kind: "uint64" },
    { tag: 2, name: "cards", kind: "message", type: () => messages.Card, repeated: true },
    { tag: 3, name: "packPrice", kind: "uint64" },
    { tag: 4, name: "guildPrice", kind: "uint64" },
  ] },
  Deck: { name: "cards.Deck", fields: [
    { tag: 1, name: "names", kind: "string", repeated: true },
  ] },
  DuelCard: { name: "cards.DuelCard", fields: [
    { tag: 1, name: "name", kind: "string" },
    { tag: 2, name: "strength", kind: "uint32" },
  ] },
  DuelId: { name: "cards.DuelId", fields: [
    { tag: 1, name: "matchId", kind: "uint64" },
  ] },
  DuelList: { name: "cards.DuelList", fields: [
    { tag: 1, name: "rating", kind: "int32" },
    { tag: 2, name: "fee", kind: "uint64" },
    { tag: 3, name: "queue", kind: "string" },
    { tag: 4, name: "duels", kind: "message", type: () => messages.OpenDuel, repeated: true },
    { tag: 5, name: "lobbyCode", kind: "string" },
  ] },
  DuelSide: { name: "cards.DuelSide", fields: [
    { tag: 1, name: "hand", kind: "message", type: () => messages.DuelCard, repeated: true },
    { tag: 2, name: "played", kind: "message", type: () => messages.DuelCard, repeated: true },
    { tag: 3, name: "tricks", kind: "uint32" },
    { tag: 4, name: "isComputer", kind: "bool" },
  ] },
  DuelState: { name: "cards.DuelState", fields: [
    { tag: 1, name: "sides", kind: "message", type: () => messages.DuelSide, repeated: true },
    { tag: 2, name: "turn", kind: "uint32" },
    { tag: 3, name: "turnSeconds", kind: "uint32" },
    { tag: 4, name: "deadlineMs", kind: "uint64" },
    { tag: 5, name: "summary", kind: "message", type: () => messages.DuelSummary },
  ] },
  DuelSummary: { name: "cards.DuelSummary", fields: [
    { tag: 1, name: "winner", kind: "uint32", optional: true },
  ] },
  EnterQueue: { name: "cards.EnterQueue", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "queue", kind: "string" },
    { tag: 3, name: "deck", kind: "message", type: () => messages.Deck },
  ] },
  JoinLobby: { name: "cards.JoinLobby", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "code", kind: "string" },
    { tag: 3, name: "deck", kind: "message", type: () => messages.Deck },
  ] },
  LeaveQueue: { name: "cards.LeaveQueue", fields: [] },
  OpenDuel: { name: "cards.OpenDuel", fields: [
    { tag: 1, name: "matchId", kind: "uint64" },
    { tag: 2, name: "opponent", kind: "string" },
    { tag: 3, name: "isOwnTurn", kind: "bool" },
    { tag: 4, name: "mode", kind: "string" },
  ] },
  OpenLobby: { name: "cards.OpenLobby", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "deck", kind: "message", type: () => messages.Deck },
  ] },
  OpenPack: { name: "cards.OpenPack", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "price", kind: "uint64" },
  ] },
  Pack: { name: "cards.Pack", fields: [
    { tag: 1, name: "names", kind: "string", repeated: true },
  ] },
  PlayCard: { name: "cards.PlayCard", fields: [
    { tag: 1, name: "name", kind: "string" },
  ] },
  PlayComputer: { name: "cards.PlayComputer", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "deck", kind: "message", type: () => messages.Deck },
  ] },
  RematchStatus: { name: "cards.RematchStatus", fields: [
    { tag: 1, name: "isRequested", kind: "bool" },
    { tag: 2, name: "isOffered", kind: "bool" },
  ] },
  RequestRematch: { name: "cards.RequestRematch", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "matchId", kind: "uint64" },
    { tag: 3, name: "deck", kind: "message", type: () => messages.Deck },
  ] },
  DataCardsRow: { name: "linkstead.data.CardsRow", fields: [
    { tag: 5992658, name: "name", kind: "string" },
    { tag: 26200743, name: "rarity", kind: "string" },
    { tag: 30845836, name: "text", kind: "string" },
  ] },
  DataFetch: { name: "linkstead.data.Fetch", fields: [
    { tag: 1, name: "hash", kind: "string" },
    { tag: 2, name: "page", kind: "uint32" },
  ] },
  DataPage: { name: "linkstead.data.Page", fields: [
    { tag: 10946545, name: "cards", kind: "message", type: () => messages.DataCardsRow, repeated: true },
  ] },
  DataVersion: { name: "linkstead.data.Version", fields: [
    { tag: 1, name: "hash", kind: "string" },
    { tag: 2, name: "pages", kind: "uint32" },
  ] },
  KitAccountDetails: { name: "linkstead.kit.AccountDetails", fields: [
    { tag: 1, name: "identities", kind: "message", type: () => messages.KitIdentity, repeated: true },
    { tag: 2, name: "devices", kind: "message", type: () => messages.KitDevice, repeated: true },
    { tag: 3, name: "logins", kind: "message", type: () => messages.KitPastLogin, repeated: true },
    { tag: 4, name: "newEmail", kind: "string" },
  ] },
  KitAccountToken: { name: "linkstead.kit.AccountToken", fields: [
    { tag: 1, name: "token", kind: "string" },
  ] },
  KitAssignRank: { name: "linkstead.kit.AssignRank", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "rank", kind: "uint32" },
    { tag: 3, name: "rankId", kind: "uint32" },
  ] },
  KitAttachment: { name: "linkstead.kit.Attachment", fields: [
    { tag: 1, name: "kind", kind: "string" },
    { tag: 2, name: "amount", kind: "uint64" },
    { tag: 3, name: "data", kind: "string" },
  ] },
  KitBoardName: { name: "linkstead.kit.BoardName", fields: [
    { tag: 1, name: "board", kind: "string" },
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
  KitBuyDraws: { name: "linkstead.kit.BuyDraws", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "table", kind: "string" },
    { tag: 3, name: "count", kind: "uint32" },
    { tag: 4, name: "price", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 5, name: "revision", kind: "uint32" },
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
  KitChangeEmail: { name: "linkstead.kit.ChangeEmail", fields: [
    { tag: 1, name: "password", kind: "string" },
    { tag: 2, name: "email", kind: "string" },
  ] },
  KitChangePage: { name: "linkstead.kit.ChangePage", fields: [
    { tag: 1, name: "changes", kind: "message", type: () => messages.KitChange, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitChangePassword: { name: "linkstead.kit.ChangePassword", fields: [
    { tag: 1, name: "oldPassword", kind: "string" },
    { tag: 2, name: "newPassword", kind: "string" },
  ] },
  KitChatHistory: { name: "linkstead.kit.ChatHistory", fields: [
    { tag: 1, name: "lines", kind: "message", type: () => messages.KitChatLine, repeated: true },
    { tag: 2, name: "hasMore", kind: "bool" },
  ] },
  KitChatLine: { name: "linkstead.kit.ChatLine", fields: [
    { tag: 1, name: "number", kind: "uint64" },
    { tag: 2, name: "account", kind: "string" },
    { tag: 3, name: "name", kind: "string" },
    { tag: 4, name: "text", kind: "string" },
    { tag: 5, name: "sentMs", kind: "uint64" },
    { tag: 6, name: "isDeleted", kind: "bool" },
  ] },
  KitClaimQuest: { name: "linkstead.kit.ClaimQuest", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "quest", kind: "string" },
  ] },
  KitClaimed: { name: "linkstead.kit.Claimed", fields: [
    { tag: 1, name: "attachments", kind: "message", type: () => messages.KitAttachment, repeated: true },
  ] },
  KitConfirmResult: { name: "linkstead.kit.ConfirmResult", fields: [
    { tag: 1, name: "isCompleted", kind: "bool" },
  ] },
  KitConfirmTrade: { name: "linkstead.kit.ConfirmTrade", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "id", kind: "uint64" },
    { tag: 3, name: "revision", kind: "uint32" },
  ] },
  KitConversation: { name: "linkstead.kit.Conversation", fields: [
    { tag: 1, name: "kind", kind: "enum" },
    { tag: 2, name: "id", kind: "string" },
  ] },
  KitConversationPage: { name: "linkstead.kit.ConversationPage", fields: [
    { tag: 1, name: "conversations", kind: "message", type: () => messages.KitConversationSummary, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitConversationSummary: { name: "linkstead.kit.ConversationSummary", fields: [
    { tag: 1, name: "conversation", kind: "message", type: () => messages.KitConversation },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "lastNumber", kind: "uint64" },
    { tag: 4, name: "readNumber", kind: "uint64" },
    { tag: 5, name: "unread", kind: "uint32" },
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
  KitDrawn: { name: "linkstead.kit.Drawn", fields: [
    { tag: 1, name: "drops", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 2, name: "paid", kind: "message", type: () => messages.KitPaid },
  ] },
  KitEditGuild: { name: "linkstead.kit.EditGuild", fields: [
    { tag: 1, name: "name", kind: "string", optional: true },
    { tag: 2, name: "description", kind: "string", optional: true },
    { tag: 3, name: "access", kind: "enum", optional: true },
  ] },
  KitEmpty: { name: "linkstead.kit.Empty", fields: [] },
  KitEnergyLevel: { name: "linkstead.kit.EnergyLevel", fields: [
    { tag: 1, name: "id", kind: "string" },
    { tag: 2, name: "amount", kind: "uint32" },
    { tag: 3, name: "cap", kind: "uint32" },
    { tag: 4, name: "nextMs", kind: "uint64" },
    { tag: 5, name: "fullMs", kind: "uint64" },
    { tag: 6, name: "refill", kind: "uint32" },
    { tag: 7, name: "refillPrice", kind: "message", type: () => messages.KitGoods, repeated: true },
  ] },
  KitEnergyLevels: { name: "linkstead.kit.EnergyLevels", fields: [
    { tag: 1, name: "levels", kind: "message", type: () => messages.KitEnergyLevel, repeated: true },
  ] },
  KitExportOffset: { name: "linkstead.kit.ExportOffset", fields: [
    { tag: 1, name: "offset", kind: "uint32" },
  ] },
  KitExportPiece: { name: "linkstead.kit.ExportPiece", fields: [
    { tag: 1, name: "json", kind: "string" },
    { tag: 2, name: "next", kind: "uint32" },
  ] },
  KitFoundGuild: { name: "linkstead.kit.FoundGuild", fields: [
    { tag: 1, name: "name", kind: "string" },
    { tag: 2, name: "description", kind: "string" },
    { tag: 3, name: "access", kind: "enum" },
  ] },
  KitFriend: { name: "linkstead.kit.Friend", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "isOnline", kind: "bool" },
    { tag: 4, name: "sinceMs", kind: "uint64" },
  ] },
  KitFriendAdded: { name: "linkstead.kit.FriendAdded", fields: [
    { tag: 1, name: "player", kind: "message", type: () => messages.KitProfile },
  ] },
  KitFriendPage: { name: "linkstead.kit.FriendPage", fields: [
    { tag: 1, name: "friends", kind: "message", type: () => messages.KitFriend, repeated: true },
    { tag: 2, name: "next", kind: "string" },
    { tag: 3, name: "total", kind: "uint32" },
  ] },
  KitFriendRequestResult: { name: "linkstead.kit.FriendRequestResult", fields: [
    { tag: 1, name: "isFriend", kind: "bool" },
  ] },
  KitFriendRequested: { name: "linkstead.kit.FriendRequested", fields: [
    { tag: 1, name: "player", kind: "message", type: () => messages.KitProfile },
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
  KitGuild: { name: "linkstead.kit.Guild", fields: [
    { tag: 1, name: "id", kind: "uint64" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "description", kind: "string" },
    { tag: 4, name: "access", kind: "enum" },
    { tag: 5, name: "leader", kind: "string" },
    { tag: 6, name: "memberCount", kind: "uint32" },
    { tag: 7, name: "membersMax", kind: "uint32" },
    { tag: 8, name: "ranks", kind: "message", type: () => messages.KitGuildRank, repeated: true },
    { tag: 9, name: "data", kind: "string" },
    { tag: 10, name: "createdMs", kind: "uint64" },
  ] },
  KitGuildId: { name: "linkstead.kit.GuildId", fields: [
    { tag: 1, name: "id", kind: "uint64" },
  ] },
  KitGuildInvited: { name: "linkstead.kit.GuildInvited", fields: [
    { tag: 1, name: "guild", kind: "message", type: () => messages.KitGuild },
    { tag: 2, name: "by", kind: "message", type: () => messages.KitProfile },
  ] },
  KitGuildMember: { name: "linkstead.kit.GuildMember", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "rank", kind: "uint32" },
    { tag: 4, name: "sinceMs", kind: "uint64" },
  ] },
  KitGuildMemberPage: { name: "linkstead.kit.GuildMemberPage", fields: [
    { tag: 1, name: "members", kind: "message", type: () => messages.KitGuildMember, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitGuildPage: { name: "linkstead.kit.GuildPage", fields: [
    { tag: 1, name: "guilds", kind: "message", type: () => messages.KitGuild, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitGuildRank: { name: "linkstead.kit.GuildRank", fields: [
    { tag: 1, name: "name", kind: "string" },
    { tag: 2, name: "canInvite", kind: "bool" },
    { tag: 3, name: "canKick", kind: "bool" },
    { tag: 4, name: "canPromote", kind: "bool" },
    { tag: 5, name: "canEdit", kind: "bool" },
    { tag: 6, name: "canModerate", kind: "bool" },
    { tag: 7, name: "id", kind: "uint32" },
  ] },
  KitGuildRanks: { name: "linkstead.kit.GuildRanks", fields: [
    { tag: 1, name: "ranks", kind: "message", type: () => messages.KitGuildRank, repeated: true },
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
  KitInbox: { name: "linkstead.kit.Inbox", fields: [
    { tag: 1, name: "letters", kind: "message", type: () => messages.KitLetter, repeated: true },
    { tag: 2, name: "next", kind: "string" },
    { tag: 3, name: "unread", kind: "uint32" },
  ] },
  KitJoinResult: { name: "linkstead.kit.JoinResult", fields: [
    { tag: 1, name: "isMember", kind: "bool" },
  ] },
  KitJoinSeason: { name: "linkstead.kit.JoinSeason", fields: [
    { tag: 1, name: "board", kind: "string" },
    { tag: 2, name: "season", kind: "uint64" },
    { tag: 3, name: "fee", kind: "message", type: () => messages.KitGoods, repeated: true },
  ] },
  KitLetter: { name: "linkstead.kit.Letter", fields: [
    { tag: 1, name: "id", kind: "uint64" },
    { tag: 2, name: "sender", kind: "string" },
    { tag: 3, name: "subject", kind: "string" },
    { tag: 4, name: "body", kind: "string" },
    { tag: 5, name: "attachments", kind: "message", type: () => messages.KitAttachment, repeated: true },
    { tag: 6, name: "sentMs", kind: "uint64" },
    { tag: 7, name: "expiresMs", kind: "uint64" },
    { tag: 8, name: "isRead", kind: "bool" },
    { tag: 9, name: "isClaimed", kind: "bool" },
  ] },
  KitLetterId: { name: "linkstead.kit.LetterId", fields: [
    { tag: 1, name: "id", kind: "uint64" },
  ] },
  KitLineDeleted: { name: "linkstead.kit.LineDeleted", fields: [
    { tag: 1, name: "conversation", kind: "message", type: () => messages.KitConversation },
    { tag: 2, name: "number", kind: "uint64" },
  ] },
  KitLineId: { name: "linkstead.kit.LineId", fields: [
    { tag: 1, name: "conversation", kind: "message", type: () => messages.KitConversation },
    { tag: 2, name: "number", kind: "uint64" },
  ] },
  KitLineSent: { name: "linkstead.kit.LineSent", fields: [
    { tag: 1, name: "conversation", kind: "message", type: () => messages.KitConversation },
    { tag: 2, name: "line", kind: "message", type: () => messages.KitChatLine },
  ] },
  KitLinkIdentity: { name: "linkstead.kit.LinkIdentity", fields: [
    { tag: 1, name: "method", kind: "string" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "secret", kind: "string" },
    { tag: 4, name: "code", kind: "string" },
  ] },
  KitListFriends: { name: "linkstead.kit.ListFriends", fields: [
    { tag: 1, name: "list", kind: "enum" },
    { tag: 2, name: "page", kind: "message", type: () => messages.KitPaging },
  ] },
  KitListQuests: { name: "linkstead.kit.ListQuests", fields: [
    { tag: 1, name: "group", kind: "string" },
    { tag: 2, name: "page", kind: "message", type: () => messages.KitPaging },
  ] },
  KitListSaves: { name: "linkstead.kit.ListSaves", fields: [
    { tag: 1, name: "account", kind: "string" },
  ] },
  KitLoginMethod: { name: "linkstead.kit.LoginMethod", fields: [
    { tag: 1, name: "method", kind: "string" },
  ] },
  KitLootChance: { name: "linkstead.kit.LootChance", fields: [
    { tag: 1, name: "path", kind: "string" },
    { tag: 2, name: "goods", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 3, name: "chance", kind: "double" },
    { tag: 4, name: "baseChance", kind: "double" },
    { tag: 5, name: "weight", kind: "uint32" },
    { tag: 6, name: "rolls", kind: "uint32" },
    { tag: 7, name: "rollsUntilPity", kind: "uint32" },
  ] },
  KitLootOdds: { name: "linkstead.kit.LootOdds", fields: [
    { tag: 1, name: "chances", kind: "message", type: () => messages.KitLootChance, repeated: true },
    { tag: 2, name: "price", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 3, name: "revision", kind: "uint32" },
    { tag: 4, name: "untilMs", kind: "uint64" },
  ] },
  KitLootTableId: { name: "linkstead.kit.LootTableId", fields: [
    { tag: 1, name: "table", kind: "string" },
  ] },
  KitMailArrived: { name: "linkstead.kit.MailArrived", fields: [
    { tag: 1, name: "id", kind: "uint64" },
  ] },
  KitMute: { name: "linkstead.kit.Mute", fields: [
    { tag: 1, name: "untilMs", kind: "uint64" },
    { tag: 2, name: "reason", kind: "string" },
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
  KitOwnGuild: { name: "linkstead.kit.OwnGuild", fields: [
    { tag: 1, name: "guild", kind: "message", type: () => messages.KitGuild },
    { tag: 2, name: "rank", kind: "uint32" },
    { tag: 3, name: "invitations", kind: "message", type: () => messages.KitGuild, repeated: true },
    { tag: 4, name: "applications", kind: "message", type: () => messages.KitGuild, repeated: true },
  ] },
  KitOwnParty: { name: "linkstead.kit.OwnParty", fields: [
    { tag: 1, name: "party", kind: "message", type: () => messages.KitParty },
    { tag: 2, name: "invitations", kind: "message", type: () => messages.KitPartyInvited, repeated: true },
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
  KitPaid: { name: "linkstead.kit.Paid", fields: [
    { tag: 1, name: "goods", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 2, name: "mailed", kind: "message", type: () => messages.KitGoods, repeated: true },
  ] },
  KitParty: { name: "linkstead.kit.Party", fields: [
    { tag: 1, name: "id", kind: "uint64" },
    { tag: 2, name: "leader", kind: "string" },
    { tag: 3, name: "members", kind: "message", type: () => messages.KitPartyMember, repeated: true },
    { tag: 4, name: "state", kind: "enum" },
    { tag: 5, name: "queue", kind: "string" },
    { tag: 6, name: "checkUntilMs", kind: "uint64" },
  ] },
  KitPartyId: { name: "linkstead.kit.PartyId", fields: [
    { tag: 1, name: "id", kind: "uint64" },
  ] },
  KitPartyInvited: { name: "linkstead.kit.PartyInvited", fields: [
    { tag: 1, name: "id", kind: "uint64" },
    { tag: 2, name: "leader", kind: "message", type: () => messages.KitProfile },
  ] },
  KitPartyMember: { name: "linkstead.kit.PartyMember", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "isReady", kind: "bool" },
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
  KitPurchase: { name: "linkstead.kit.Purchase", fields: [
    { tag: 1, name: "id", kind: "uint64" },
    { tag: 2, name: "account", kind: "string" },
    { tag: 3, name: "store", kind: "string" },
    { tag: 4, name: "transaction", kind: "string" },
    { tag: 5, name: "product", kind: "string" },
    { tag: 6, name: "quantity", kind: "uint32" },
    { tag: 7, name: "goods", kind: "message", type: () => messages.KitPurchasedGoods, repeated: true },
    { tag: 8, name: "isSandbox", kind: "bool" },
    { tag: 9, name: "isRefunded", kind: "bool" },
    { tag: 10, name: "paidMs", kind: "uint64" },
    { tag: 11, name: "grantedMs", kind: "uint64" },
  ] },
  KitPurchasePage: { name: "linkstead.kit.PurchasePage", fields: [
    { tag: 1, name: "purchases", kind: "message", type: () => messages.KitPurchase, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitPurchasedGoods: { name: "linkstead.kit.PurchasedGoods", fields: [
    { tag: 1, name: "asset", kind: "string" },
    { tag: 2, name: "amount", kind: "uint64" },
    { tag: 3, name: "item", kind: "uint64" },
    { tag: 4, name: "refunded", kind: "uint64" },
    { tag: 5, name: "takenBack", kind: "uint64" },
    { tag: 6, name: "leftBehind", kind: "uint64" },
  ] },
  KitPushDevice: { name: "linkstead.kit.PushDevice", fields: [
    { tag: 1, name: "device", kind: "string" },
    { tag: 2, name: "registeredMs", kind: "uint64" },
  ] },
  KitPushDeviceName: { name: "linkstead.kit.PushDeviceName", fields: [
    { tag: 1, name: "device", kind: "string" },
  ] },
  KitPushDevices: { name: "linkstead.kit.PushDevices", fields: [
    { tag: 1, name: "devices", kind: "message", type: () => messages.KitPushDevice, repeated: true },
  ] },
  KitPushRegistration: { name: "linkstead.kit.PushRegistration", fields: [
    { tag: 1, name: "device", kind: "string" },
    { tag: 2, name: "token", kind: "string" },
  ] },
  KitPutGoods: { name: "linkstead.kit.PutGoods", fields: [
    { tag: 1, name: "id", kind: "uint64" },
    { tag: 2, name: "goods", kind: "message", type: () => messages.KitGoods, repeated: true },
  ] },
  KitQuest: { name: "linkstead.kit.Quest", fields: [
    { tag: 1, name: "id", kind: "string" },
    { tag: 2, name: "group", kind: "string" },
    { tag: 3, name: "text", kind: "string" },
    { tag: 4, name: "progress", kind: "uint64" },
    { tag: 5, name: "goal", kind: "uint64" },
    { tag: 6, name: "reward", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 7, name: "isClaimed", kind: "bool" },
    { tag: 8, name: "isLocked", kind: "bool" },
    { tag: 9, name: "endsMs", kind: "uint64" },
  ] },
  KitQuestPage: { name: "linkstead.kit.QuestPage", fields: [
    { tag: 1, name: "quests", kind: "message", type: () => messages.KitQuest, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitReadAround: { name: "linkstead.kit.ReadAround", fields: [
    { tag: 1, name: "board", kind: "string" },
    { tag: 2, name: "season", kind: "uint64" },
    { tag: 3, name: "account", kind: "string" },
    { tag: 4, name: "neighbours", kind: "uint32" },
  ] },
  KitReadBoard: { name: "linkstead.kit.ReadBoard", fields: [
    { tag: 1, name: "board", kind: "string" },
    { tag: 2, name: "season", kind: "uint64" },
    { tag: 3, name: "bracket", kind: "uint32" },
    { tag: 4, name: "page", kind: "message", type: () => messages.KitPaging },
  ] },
  KitReadHistory: { name: "linkstead.kit.ReadHistory", fields: [
    { tag: 1, name: "conversation", kind: "message", type: () => messages.KitConversation },
    { tag: 2, name: "after", kind: "uint64", optional: true },
    { tag: 3, name: "before", kind: "uint64" },
    { tag: 4, name: "count", kind: "uint32" },
  ] },
  KitReadSave: { name: "linkstead.kit.ReadSave", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "name", kind: "string" },
  ] },
  KitReadiness: { name: "linkstead.kit.Readiness", fields: [
    { tag: 1, name: "isReady", kind: "bool" },
  ] },
  KitReadyCheck: { name: "linkstead.kit.ReadyCheck", fields: [
    { tag: 1, name: "queue", kind: "string" },
  ] },
  KitReceipt: { name: "linkstead.kit.Receipt", fields: [
    { tag: 1, name: "store", kind: "string" },
    { tag: 2, name: "product", kind: "string" },
    { tag: 3, name: "proof", kind: "string" },
    { tag: 4, name: "restore", kind: "bool" },
  ] },
  KitRedeemed: { name: "linkstead.kit.Redeemed", fields: [
    { tag: 1, name: "purchase", kind: "message", type: () => messages.KitPurchase },
    { tag: 2, name: "isRepeated", kind: "bool" },
    { tag: 3, name: "isRestored", kind: "bool" },
  ] },
  KitRefillEnergy: { name: "linkstead.kit.RefillEnergy", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "id", kind: "string" },
    { tag: 3, name: "refill", kind: "uint32" },
    { tag: 4, name: "price", kind: "message", type: () => messages.KitGoods, repeated: true },
  ] },
  KitRemoveSave: { name: "linkstead.kit.RemoveSave", fields: [
    { tag: 1, name: "name", kind: "string" },
    { tag: 2, name: "version", kind: "uint64" },
  ] },
  KitReportLine: { name: "linkstead.kit.ReportLine", fields: [
    { tag: 1, name: "conversation", kind: "message", type: () => messages.KitConversation },
    { tag: 2, name: "number", kind: "uint64" },
    { tag: 3, name: "reason", kind: "string" },
  ] },
  KitSave: { name: "linkstead.kit.Save", fields: [
    { tag: 1, name: "slot", kind: "message", type: () => messages.KitSaveSlot },
    { tag: 2, name: "data", kind: "bytes" },
  ] },
  KitSaveSlot: { name: "linkstead.kit.SaveSlot", fields: [
    { tag: 1, name: "name", kind: "string" },
    { tag: 2, name: "version", kind: "uint64" },
    { tag: 3, name: "visibility", kind: "enum" },
    { tag: 4, name: "isReadOnly", kind: "bool" },
    { tag: 5, name: "sizeBytes", kind: "uint32" },
    { tag: 6, name: "writtenMs", kind: "uint64" },
  ] },
  KitSaveSlots: { name: "linkstead.kit.SaveSlots", fields: [
    { tag: 1, name: "slots", kind: "message", type: () => messages.KitSaveSlot, repeated: true },
  ] },
  KitSeasonInfo: { name: "linkstead.kit.SeasonInfo", fields: [
    { tag: 1, name: "season", kind: "uint64" },
    { tag: 2, name: "endsMs", kind: "uint64" },
    { tag: 3, name: "isOpen", kind: "bool" },
    { tag: 4, name: "previous", kind: "uint64" },
    { tag: 5, name: "next", kind: "uint64" },
    { tag: 6, name: "fee", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 7, name: "bracketSize", kind: "uint32" },
    { tag: 8, name: "rewards", kind: "message", type: () => messages.KitSeasonReward, repeated: true },
    { tag: 9, name: "hasJoined", kind: "bool" },
    { tag: 10, name: "bracket", kind: "uint32" },
  ] },
  KitSeasonReward: { name: "linkstead.kit.SeasonReward", fields: [
    { tag: 1, name: "lastRank", kind: "uint64" },
    { tag: 2, name: "subject", kind: "string" },
    { tag: 3, name: "body", kind: "string" },
    { tag: 4, name: "attachments", kind: "message", type: () => messages.KitAttachment, repeated: true },
  ] },
  KitSendLine: { name: "linkstead.kit.SendLine", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "conversation", kind: "message", type: () => messages.KitConversation },
    { tag: 3, name: "text", kind: "string" },
  ] },
  KitStanding: { name: "linkstead.kit.Standing", fields: [
    { tag: 1, name: "rank", kind: "uint64" },
    { tag: 2, name: "account", kind: "string" },
    { tag: 3, name: "name", kind: "string" },
    { tag: 4, name: "points", kind: "sint64" },
    { tag: 5, name: "achievedMs", kind: "uint64" },
  ] },
  KitStandings: { name: "linkstead.kit.Standings", fields: [
    { tag: 1, name: "entries", kind: "message", type: () => messages.KitStanding, repeated: true },
    { tag: 2, name: "rankError", kind: "uint64" },
    { tag: 3, name: "total", kind: "uint64" },
    { tag: 4, name: "next", kind: "string" },
    { tag: 5, name: "season", kind: "uint64" },
    { tag: 6, name: "bracket", kind: "uint32" },
  ] },
  KitTrade: { name: "linkstead.kit.Trade", fields: [
    { tag: 1, name: "id", kind: "uint64" },
    { tag: 2, name: "sides", kind: "message", type: () => messages.KitTradeSide, repeated: true },
    { tag: 3, name: "revision", kind: "uint32" },
    { tag: 4, name: "expiresMs", kind: "uint64" },
  ] },
  KitTradeEnded: { name: "linkstead.kit.TradeEnded", fields: [
    { tag: 1, name: "id", kind: "uint64" },
    { tag: 2, name: "isCompleted", kind: "bool" },
  ] },
  KitTradeId: { name: "linkstead.kit.TradeId", fields: [
    { tag: 1, name: "id", kind: "uint64" },
  ] },
  KitTradePage: { name: "linkstead.kit.TradePage", fields: [
    { tag: 1, name: "trades", kind: "message", type: () => messages.KitTrade, repeated: true },
    { tag: 2, name: "next", kind: "string" },
  ] },
  KitTradeSide: { name: "linkstead.kit.TradeSide", fields: [
    { tag: 1, name: "account", kind: "string" },
    { tag: 2, name: "goods", kind: "message", type: () => messages.KitGoods, repeated: true },
    { tag: 3, name: "isConfirmed", kind: "bool" },
  ] },
  KitVerificationCode: { name: "linkstead.kit.VerificationCode", fields: [
    { tag: 1, name: "code", kind: "string" },
  ] },
  KitWriteSave: { name: "linkstead.kit.WriteSave", fields: [
    { tag: 1, name: "requestId", kind: "uint64" },
    { tag: 2, name: "name", kind: "string" },
    { tag: 3, name: "version", kind: "uint64" },
    { tag: 4, name: "data", kind: "bytes" },
    { tag: 5, name: "visibility", kind: "enum", optional: true },
  ] },
});

/** Which modules there are, and how a gateway picks a provider for them. */
export const modules = Object.freeze([
  { id: 11280, name: "GameData", choice: "hash_account", dynamic: false },
  { id: 1, name: "Cards", choice: "hash_account", dynamic: false },
  { id: 11200, name: "Profiles", choice: "hash_account", dynamic: false },
  { id: 11201, name: "Privacy", choice: "hash_account", dynamic: false },
  { id: 11202, name: "Accounts", choice: "hash_account", dynamic: false },
  { id: 11203, name: "Passwords", choice: "hash_account", dynamic: false },
  { id: 11210, name: "Friends", choice: "hash_account", dynamic: false },
  { id: 11220, name: "Guilds", choice: "hash_account", dynamic: false },
  { id: 11230, name: "Parties", choice: "hash_account", dynamic: false },
  { id: 11240, name: "Chat", choice: "hash_account", dynamic: false },
  { id: 11250, name: "Mail", choice: "hash_account", dynamic: false },
  { id: 11273, name: "Saves", choice: "hash_account", dynamic: false },
  { id: 11270, name: "Leaderboards", choice: "hash_account", dynamic: false },
  { id: 11265, name: "Quests", choice: "hash_account", dynamic: false },
  { id: 11266, name: "Loot", choice: "hash_account", dynamic: false },
  { id: 11267, name: "Energy", choice: "hash_account", dynamic: false },
  { id: 11274, name: "Notifications", choice: "hash_account", dynamic: false },
  { id: 11260, name: "Wallet", choice: "hash_account", dynamic: false },
  { id: 11261, name: "Shop", choice: "hash_account", dynamic: false },
  { id: 11262, name: "Trades", choice: "hash_account", dynamic: false },
  { id: 11263, name: "Purchases", choice: "hash_account", dynamic: false },
  { id: 11271, name: "Seasons", choice: "hash_account", dynamic: false },
  { id: 3, name: "Duel", choice: "request", dynamic: true },
  { id: 2, name: "Duels", choice: "hash_account", dynamic: false },
]);

/** The protocols of module `GameData`. */
export const GameData = Object.freeze({
  /** @type {import("./view.js").View<object, DataVersion>} */
  current: { name: "GameData.current", module: 11280, protocol: 978225201, request: { name: "()", fields: [] }, reply: messages.DataVersion, view: true },
  /** @type {Rpc<DataFetch, DataPage>} */
  fetch: { name: "GameData.fetch", module: 11280, protocol: -1140410270, request: messages.DataFetch, reply: messages.DataPage },
});

/** The protocols of module `Cards`. */
export const Cards = Object.freeze({
  /** @type {import("./view.js").View<object, Collection>} */
  collection: { name: "Cards.collection", module: 1, protocol: -662427650, request: { name: "()", fields: [] }, reply: messages.Collection, view: true },
  /** @type {Rpc<OpenPack, Pack>} */
  open_pack: { name: "Cards.open_pack", module: 1, protocol: 1368236232, request: messages.OpenPack, reply: messages.Pack, once: 1 },
});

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

/** The protocols of module `Passwords`. */
export const Passwords = Object.freeze({
  /** @type {Rpc<KitChangePassword, void>} */
  change: { name: "Passwords.change", module: 11203, protocol: 1558801384, request: messages.KitChangePassword, reply: null },
  /** @type {Rpc<KitEmpty, void>} */
  send_verification: { name: "Passwords.send_verification", module: 11203, protocol: -48633245, request: messages.KitEmpty, reply: null },
  /** @type {Rpc<KitVerificationCode, void>} */
  verify_email: { name: "Passwords.verify_email", module: 11203, protocol: 2084244710, request: messages.KitVerificationCode, reply: null },
  /** @type {Rpc<KitChangeEmail, void>} */
  change_email: { name: "Passwords.change_email", module: 11203, protocol: 958706319, request: messages.KitChangeEmail, reply: null },
  /** @type {Rpc<KitVerificationCode, void>} */
  confirm_email: { name: "Passwords.confirm_email", module: 11203, protocol: -230761180, request: messages.KitVerificationCode, reply: null },
});

/** The protocols of module `Friends`. */
export const Friends = Object.freeze({
  /** @type {import("./view.js").View<KitListFriends, KitFriendPage>} */
  list: { name: "Friends.list", module: 11210, protocol: -2092067648, request: messages.KitListFriends, reply: messages.KitFriendPage, view: true },
  /** @type {Rpc<KitPlayerId, KitFriendRequestResult>} */
  request: { name: "Friends.request", module: 11210, protocol: -115689541, request: messages.KitPlayerId, reply: messages.KitFriendRequestResult },
  /** @type {Rpc<KitPlayerId, void>} */
  accept: { name: "Friends.accept", module: 11210, protocol: -570854787, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  decline: { name: "Friends.decline", module: 11210, protocol: -346244202, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  remove: { name: "Friends.remove", module: 11210, protocol: -774884131, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  block: { name: "Friends.block", module: 11210, protocol: -1619094611, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  unblock: { name: "Friends.unblock", module: 11210, protocol: -880385897, request: messages.KitPlayerId, reply: null },
  /** @type {Push<KitFriendRequested>} */
  FriendRequested: { name: "Friends.FriendRequested", module: 11210, protocol: -1397863056, push: messages.KitFriendRequested },
  /** @type {Push<KitFriendAdded>} */
  FriendAdded: { name: "Friends.FriendAdded", module: 11210, protocol: 732300084, push: messages.KitFriendAdded },
});

/** The protocols of module `Guilds`. */
export const Guilds = Object.freeze({
  /** @type {import("./view.js").View<KitEmpty, KitOwnGuild>} */
  mine: { name: "Guilds.mine", module: 11220, protocol: -1157444325, request: messages.KitEmpty, reply: messages.KitOwnGuild, view: true },
  /** @type {import("./view.js").View<KitGuildId, KitGuild>} */
  get: { name: "Guilds.get", module: 11220, protocol: -1595547465, request: messages.KitGuildId, reply: messages.KitGuild, view: true },
  /** @type {import("./view.js").View<KitPaging, KitGuildMemberPage>} */
  members: { name: "Guilds.members", module: 11220, protocol: 966173201, request: messages.KitPaging, reply: messages.KitGuildMemberPage, view: true },
  /** @type {import("./view.js").View<KitPaging, KitGuildMemberPage>} */
  applicants: { name: "Guilds.applicants", module: 11220, protocol: 282025179, request: messages.KitPaging, reply: messages.KitGuildMemberPage, view: true },
  /** @type {import("./view.js").View<KitPaging, KitGuildMemberPage>} */
  barred: { name: "Guilds.barred", module: 11220, protocol: 1697535432, request: messages.KitPaging, reply: messages.KitGuildMemberPage, view: true },
  /** @type {Rpc<KitNameSearch, KitGuildPage>} */
  search: { name: "Guilds.search", module: 11220, protocol: -1151822870, request: messages.KitNameSearch, reply: messages.KitGuildPage },
  /** @type {Rpc<KitFoundGuild, KitGuild>} */
  found: { name: "Guilds.found", module: 11220, protocol: 261557044, request: messages.KitFoundGuild, reply: messages.KitGuild },
  /** @type {Rpc<KitEditGuild, KitGuild>} */
  edit: { name: "Guilds.edit", module: 11220, protocol: -1839430052, request: messages.KitEditGuild, reply: messages.KitGuild },
  /** @type {Rpc<KitGuildRanks, void>} */
  set_ranks: { name: "Guilds.set_ranks", module: 11220, protocol: 183425202, request: messages.KitGuildRanks, reply: null },
  /** @type {Rpc<KitGuildId, KitJoinResult>} */
  join: { name: "Guilds.join", module: 11220, protocol: -1973769314, request: messages.KitGuildId, reply: messages.KitJoinResult },
  /** @type {Rpc<KitGuildId, void>} */
  decline: { name: "Guilds.decline", module: 11220, protocol: 1278816843, request: messages.KitGuildId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  invite: { name: "Guilds.invite", module: 11220, protocol: -1622220993, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  approve: { name: "Guilds.approve", module: 11220, protocol: 1676013301, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  reject: { name: "Guilds.reject", module: 11220, protocol: -1996727775, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  kick: { name: "Guilds.kick", module: 11220, protocol: 2075417410, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  bar: { name: "Guilds.bar", module: 11220, protocol: 1121511216, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  unbar: { name: "Guilds.unbar", module: 11220, protocol: 1043099606, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  transfer: { name: "Guilds.transfer", module: 11220, protocol: 1891326218, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitAssignRank, void>} */
  assign_rank: { name: "Guilds.assign_rank", module: 11220, protocol: 1495582073, request: messages.KitAssignRank, reply: null },
  /** @type {Rpc<KitEmpty, void>} */
  leave: { name: "Guilds.leave", module: 11220, protocol: -84334906, request: messages.KitEmpty, reply: null },
  /** @type {Rpc<KitEmpty, void>} */
  disband: { name: "Guilds.disband", module: 11220, protocol: -1984427136, request: messages.KitEmpty, reply: null },
  /** @type {Push<KitGuildInvited>} */
  GuildInvited: { name: "Guilds.GuildInvited", module: 11220, protocol: -593175244, push: messages.KitGuildInvited },
});

/** The protocols of module `Parties`. */
export const Parties = Object.freeze({
  /** @type {import("./view.js").View<KitEmpty, KitOwnParty>} */
  mine: { name: "Parties.mine", module: 11230, protocol: -1939677450, request: messages.KitEmpty, reply: messages.KitOwnParty, view: true },
  /** @type {Rpc<KitEmpty, KitPartyId>} */
  create: { name: "Parties.create", module: 11230, protocol: -799625992, request: messages.KitEmpty, reply: messages.KitPartyId },
  /** @type {Rpc<KitPlayerId, void>} */
  invite: { name: "Parties.invite", module: 11230, protocol: 767790299, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  kick: { name: "Parties.kick", module: 11230, protocol: 721146327, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPlayerId, void>} */
  transfer: { name: "Parties.transfer", module: 11230, protocol: -558631610, request: messages.KitPlayerId, reply: null },
  /** @type {Rpc<KitPartyId, void>} */
  join: { name: "Parties.join", module: 11230, protocol: -425103093, request: messages.KitPartyId, reply: null },
  /** @type {Rpc<KitPartyId, void>} */
  decline: { name: "Parties.decline", module: 11230, protocol: -1714814145, request: messages.KitPartyId, reply: null },
  /** @type {Rpc<KitEmpty, void>} */
  leave: { name: "Parties.leave", module: 11230, protocol: 3205916, request: messages.KitEmpty, reply: null },
  /** @type {Rpc<KitReadyCheck, void>} */
  start_check: { name: "Parties.start_check", module: 11230, protocol: -718590762, request: messages.KitReadyCheck, reply: null },
  /** @type {Rpc<KitReadiness, void>} */
  set_ready: { name: "Parties.set_ready", module: 11230, protocol: -977411116, request: messages.KitReadiness, reply: null },
  /** @type {Push<KitPartyInvited>} */
  PartyInvited: { name: "Parties.PartyInvited", module: 11230, protocol: 294076459, push: messages.KitPartyInvited },
});

/** The protocols of module `Chat`. */
export const Chat = Object.freeze({
  /** @type {import("./view.js").View<KitPaging, KitConversationPage>} */
  conversations: { name: "Chat.conversations", module: 11240, protocol: 1600090012, request: messages.KitPaging, reply: messages.KitConversationPage, view: true },
  /** @type {import("./view.js").View<KitReadHistory, KitChatHistory>} */
  history: { name: "Chat.history", module: 11240, protocol: 718386235, request: messages.KitReadHistory, reply: messages.KitChatHistory, view: true },
  /** @type {import("./view.js").View<KitEmpty, KitMute>} */
  muted: { name: "Chat.muted", module: 11240, protocol: -582602711, request: messages.KitEmpty, reply: messages.KitMute, view: true },
  /** @type {Rpc<KitSendLine, KitLineId>} */
  send: { name: "Chat.send", module: 11240, protocol: -2014865075, request: messages.KitSendLine, reply: messages.KitLineId, once: 1 },
  /** @type {Rpc<KitLineId, void>} */
  mark_read: { name: "Chat.mark_read", module: 11240, protocol: -504799304, request: messages.KitLineId, reply: null },
  /** @type {Rpc<KitDisplayName, KitConversation>} */
  join_room: { name: "Chat.join_room", module: 11240, protocol: 1454333644, request: messages.KitDisplayName, reply: messages.KitConversation },
  /** @type {Rpc<KitConversation, void>} */
  leave: { name: "Chat.leave", module: 11240, protocol: 2084467707, request: messages.KitConversation, reply: null },
  /** @type {Rpc<KitLineId, void>} */
  delete_line: { name: "Chat.delete_line", module: 11240, protocol: -130999975, request: messages.KitLineId, reply: null },
  /** @type {Rpc<KitReportLine, void>} */
  report: { name: "Chat.report", module: 11240, protocol: 1850782543, request: messages.KitReportLine, reply: null },
  /** @type {Push<KitLineSent>} */
  LineSent: { name: "Chat.LineSent", module: 11240, protocol: 1403497270, push: messages.KitLineSent },
  /** @type {Push<KitLineDeleted>} */
  LineDeleted: { name: "Chat.LineDeleted", module: 11240, protocol: -240223663, push: messages.KitLineDeleted },
});

/** The protocols of module `Mail`. */
export const Mail = Object.freeze({
  /** @type {import("./view.js").View<KitPaging, KitInbox>} */
  inbox: { name: "Mail.inbox", module: 11250, protocol: -1828315009, request: messages.KitPaging, reply: messages.KitInbox, view: true },
  /** @type {Rpc<KitLetterId, void>} */
  mark_read: { name: "Mail.mark_read", module: 11250, protocol: 1617281237, request: messages.KitLetterId, reply: null },
  /** @type {Rpc<KitLetterId, KitClaimed>} */
  claim: { name: "Mail.claim", module: 11250, protocol: 1930760422, request: messages.KitLetterId, reply: messages.KitClaimed },
  /** @type {Rpc<KitLetterId, void>} */
  remove: { name: "Mail.remove", module: 11250, protocol: -1825700964, request: messages.KitLetterId, reply: null },
  /** @type {Push<KitMailArrived>} */
  MailArrived: { name: "Mail.MailArrived", module: 11250, protocol: -1454331343, push: messages.KitMailArrived },
});

/** The protocols of module `Saves`. */
export const Saves = Object.freeze({
  /** @type {import("./view.js").View<KitListSaves, KitSaveSlots>} */
  list: { name: "Saves.list", module: 11273, protocol: -454741703, request: messages.KitListSaves, reply: messages.KitSaveSlots, view: true },
  /** @type {import("./view.js").View<KitReadSave, KitSave>} */
  read: { name: "Saves.read", module: 11273, protocol: 266468011, request: messages.KitReadSave, reply: messages.KitSave, view: true },
  /** @type {Rpc<KitWriteSave, KitSaveSlot>} */
  write: { name: "Saves.write", module: 11273, protocol: 178523832, request: messages.KitWriteSave, reply: messages.KitSaveSlot, once: 1 },
  /** @type {Rpc<KitRemoveSave, void>} */
  remove: { name: "Saves.remove", module: 11273, protocol: 1904335875, request: messages.KitRemoveSave, reply: null },
});

/** The protocols of module `Leaderboards`. */
export const Leaderboards = Object.freeze({
  /** @type {Rpc<KitReadBoard, KitStandings>} */
  top: { name: "Leaderboards.top", module: 11270, protocol: 161843528, request: messages.KitReadBoard, reply: messages.KitStandings },
  /** @type {Rpc<KitReadAround, KitStandings>} */
  around: { name: "Leaderboards.around", module: 11270, protocol: -924557394, request: messages.KitReadAround, reply: messages.KitStandings },
  /** @type {Rpc<KitReadBoard, KitStandings>} */
  friends: { name: "Leaderboards.friends", module: 11270, protocol: 1707174804, request: messages.KitReadBoard, reply: messages.KitStandings },
  /** @type {Rpc<KitReadBoard, KitStandings>} */
  guild: { name: "Leaderboards.guild", module: 11270, protocol: 467171758, request: messages.KitReadBoard, reply: messages.KitStandings },
});

/** The protocols of module `Quests`. */
export const Quests = Object.freeze({
  /** @type {import("./view.js").View<KitListQuests, KitQuestPage>} */
  list: { name: "Quests.list", module: 11265, protocol: -753449636, request: messages.KitListQuests, reply: messages.KitQuestPage, view: true },
  /** @type {Rpc<KitClaimQuest, KitPaid>} */
  claim: { name: "Quests.claim", module: 11265, protocol: 1608773126, request: messages.KitClaimQuest, reply: messages.KitPaid, once: 1 },
  /** @type {Rpc<KitEmpty, void>} */
  check_in: { name: "Quests.check_in", module: 11265, protocol: -130113855, request: messages.KitEmpty, reply: null },
});

/** The protocols of module `Loot`. */
export const Loot = Object.freeze({
  /** @type {Rpc<KitLootTableId, KitLootOdds>} */
  odds: { name: "Loot.odds", module: 11266, protocol: -1883608455, request: messages.KitLootTableId, reply: messages.KitLootOdds },
  /** @type {Rpc<KitBuyDraws, KitDrawn>} */
  buy: { name: "Loot.buy", module: 11266, protocol: 833639917, request: messages.KitBuyDraws, reply: messages.KitDrawn, once: 1 },
});

/** The protocols of module `Energy`. */
export const Energy = Object.freeze({
  /** @type {import("./view.js").View<KitEmpty, KitEnergyLevels>} */
  levels: { name: "Energy.levels", module: 11267, protocol: -294164109, request: messages.KitEmpty, reply: messages.KitEnergyLevels, view: true },
  /** @type {Rpc<KitRefillEnergy, KitEnergyLevel>} */
  refill: { name: "Energy.refill", module: 11267, protocol: 680443645, request: messages.KitRefillEnergy, reply: messages.KitEnergyLevel, once: 1 },
});

/** The protocols of module `Notifications`. */
export const Notifications = Object.freeze({
  /** @type {import("./view.js").View<KitEmpty, KitPushDevices>} */
  devices: { name: "Notifications.devices", module: 11274, protocol: 324112836, request: messages.KitEmpty, reply: messages.KitPushDevices, view: true },
  /** @type {Rpc<KitPushRegistration, void>} */
  register: { name: "Notifications.register", module: 11274, protocol: 1539209303, request: messages.KitPushRegistration, reply: null },
  /** @type {Rpc<KitPushDeviceName, void>} */
  unregister: { name: "Notifications.unregister", module: 11274, protocol: 1238974502, request: messages.KitPushDeviceName, reply: null },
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

/** The protocols of module `Trades`. */
export const Trades = Object.freeze({
  /** @type {import("./view.js").View<KitPaging, KitTradePage>} */
  list: { name: "Trades.list", module: 11262, protocol: -790993552, request: messages.KitPaging, reply: messages.KitTradePage, view: true },
  /** @type {Rpc<KitPlayerId, KitTrade>} */
  begin: { name: "Trades.begin", module: 11262, protocol: -1546699059, request: messages.KitPlayerId, reply: messages.KitTrade },
  /** @type {Rpc<KitPutGoods, KitTrade>} */
  put: { name: "Trades.put", module: 11262, protocol: 270789815, request: messages.KitPutGoods, reply: messages.KitTrade },
  /** @type {Rpc<KitConfirmTrade, KitConfirmResult>} */
  confirm: { name: "Trades.confirm", module: 11262, protocol: -1785734866, request: messages.KitConfirmTrade, reply: messages.KitConfirmResult, once: 1 },
  /** @type {Rpc<KitTradeId, void>} */
  cancel: { name: "Trades.cancel", module: 11262, protocol: -109053417, request: messages.KitTradeId, reply: null },
  /** @type {Push<KitTradeEnded>} */
  TradeEnded: { name: "Trades.TradeEnded", module: 11262, protocol: -2033115951, push: messages.KitTradeEnded },
});

/** The protocols of module `Purchases`. */
export const Purchases = Object.freeze({
  /** @type {Rpc<KitEmpty, KitAccountToken>} */
  account_token: { name: "Purchases.account_token", module: 11263, protocol: 1728678528, request: messages.KitEmpty, reply: messages.KitAccountToken },
  /** @type {Rpc<KitReceipt, KitRedeemed>} */
  redeem: { name: "Purchases.redeem", module: 11263, protocol: 300846818, request: messages.KitReceipt, reply: messages.KitRedeemed },
  /** @type {import("./view.js").View<KitPaging, KitPurchasePage>} */
  list: { name: "Purchases.list", module: 11263, protocol: 97723048, request: messages.KitPaging, reply: messages.KitPurchasePage, view: true },
});

/** The protocols of module `Seasons`. */
export const Seasons = Object.freeze({
  /** @type {Rpc<KitBoardName, KitSeasonInfo>} */
  latest: { name: "Seasons.latest", module: 11271, protocol: 1847034696, request: messages.KitBoardName, reply: messages.KitSeasonInfo },
  /** @type {Rpc<KitJoinSeason, KitSeasonInfo>} */
  join: { name: "Seasons.join", module: 11271, protocol: 1311484669, request: messages.KitJoinSeason, reply: messages.KitSeasonInfo },
});

/** The protocols of module `Duels`. */
export const Duels = Object.freeze({
  /** @type {import("./view.js").View<object, DuelList>} */
  list: { name: "Duels.list", module: 2, protocol: -1151661083, request: { name: "()", fields: [] }, reply: messages.DuelList, view: true },
  /** @type {Rpc<EnterQueue, void>} */
  enqueue: { name: "Duels.enqueue", module: 2, protocol: 1482597764, request: messages.EnterQueue, reply: null, once: 1 },
  /** @type {Rpc<LeaveQueue, void>} */
  dequeue: { name: "Duels.dequeue", module: 2, protocol: 398180612, request: messages.LeaveQueue, reply: null },
  /** @type {Rpc<PlayComputer, void>} */
  play_computer: { name: "Duels.play_computer", module: 2, protocol: 1600130204, request: messages.PlayComputer, reply: null, once: 1 },
  /** @type {Rpc<OpenLobby, void>} */
  open_lobby: { name: "Duels.open_lobby", module: 2, protocol: -841647068, request: messages.OpenLobby, reply: null, once: 1 },
  /** @type {Rpc<JoinLobby, void>} */
  join_lobby: { name: "Duels.join_lobby", module: 2, protocol: -1569165831, request: messages.JoinLobby, reply: null, once: 1 },
  /** @type {Rpc<RequestRematch, void>} */
  request_rematch: { name: "Duels.request_rematch", module: 2, protocol: -415364585, request: messages.RequestRematch, reply: null, once: 1 },
  /** @type {import("./view.js").View<DuelId, RematchStatus>} */
  rematch: { name: "Duels.rematch", module: 2, protocol: 1287421207, request: messages.DuelId, reply: messages.RematchStatus, view: true },
});

/** The match types, for `joinMatch` of match.js. */
export const matches = Object.freeze({
  /** @type {import("./match.js").MatchType<PlayCard, object, DuelState, DuelSummary>} */
  "Duel": {
    name: "Duel",
    module: 3,
    input: messages.PlayCard,
    reply: null,
    entity: messages.DuelState,
    summary: messages.DuelSummary,
  },
});

/** The `code` of a rejected input, by match type. */
export const rejections = Object.freeze({
  "Duel": Object.freeze({
    "NOT_YOUR_TURN": 10,
    "NOT_IN_HAND": 11,
  }),
});

/** The error codes of each module, for `error.is(…)`. */
export const errors = Object.freeze({
  GameData: Object.freeze({
    "OUTDATED": { module: 11280, code: 1128001, name: "OUTDATED", text: "The data has changed; request `current` again." },
    "INVALID": { module: 11280, code: 1128002, name: "INVALID", text: "The request is invalid." },
    "REFUSED": { module: 11280, code: 1128003, name: "REFUSED", text: "A provider has refused the bundle." },
  }),
  Cards: Object.freeze({
    "NOT_ENOUGH_COINS": { module: 1, code: 1, name: "NOT_ENOUGH_COINS", text: "You have too few coins." },
    "INVALID_DECK": { module: 1, code: 2, name: "INVALID_DECK", text: "A deck has three cards that you own." },
    "PRICE_CHANGED": { module: 1, code: 3, name: "PRICE_CHANGED", text: "The price of a pack has changed." },
    "OPPONENT_UNAVAILABLE": { module: 1, code: 4, name: "OPPONENT_UNAVAILABLE", text: "This opponent is not available." },
    "TOO_MANY_UNRATED_DUELS": { module: 1, code: 5, name: "TOO_MANY_UNRATED_DUELS", text: "You have started many unrated duels. Wait a minute." },
  }),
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
  Friends: Object.freeze({
    "NO_REQUEST": { module: 11210, code: 1121001, name: "NO_REQUEST", text: "This player has sent no friend request." },
    "TOO_MANY_FRIENDS": { module: 11210, code: 1121002, name: "TOO_MANY_FRIENDS", text: "The sender's friends list is full." },
    "TOO_MANY_REQUESTS": { module: 11210, code: 1121003, name: "TOO_MANY_REQUESTS", text: "The sender has too many open friend requests." },
    "OTHER_LIST_FULL": { module: 11210, code: 1121004, name: "OTHER_LIST_FULL", text: "The other player's list of friends or requests is full." },
    "TOO_MANY_BLOCKED": { module: 11210, code: 1121005, name: "TOO_MANY_BLOCKED", text: "The sender has blocked too many players." },
  }),
  Guilds: Object.freeze({
    "NO_SUCH_GUILD": { module: 11220, code: 1122001, name: "NO_SUCH_GUILD", text: "The guild does not exist." },
    "NOT_IN_GUILD": { module: 11220, code: 1122002, name: "NOT_IN_GUILD", text: "The player is not a member of the guild." },
    "ALREADY_IN_GUILD": { module: 11220, code: 1122003, name: "ALREADY_IN_GUILD", text: "The player is already in a guild." },
    "GUILD_FULL": { module: 11220, code: 1122004, name: "GUILD_FULL", text: "The guild has reached its member limit." },
    "NO_APPLICATION": { module: 11220, code: 1122005, name: "NO_APPLICATION", text: "The player has not applied to this guild." },
    "TOO_MANY_APPLICATIONS": { module: 11220, code: 1122006, name: "TOO_MANY_APPLICATIONS", text: "The player has too many open applications." },
    "TOO_MANY_APPLICANTS": { module: 11220, code: 1122007, name: "TOO_MANY_APPLICANTS", text: "The guild has too many open applications." },
    "NO_SUCH_RANK": { module: 11220, code: 1122008, name: "NO_SUCH_RANK", text: "The guild has no such rank." },
    "INVALID_RANK_COUNT": { module: 11220, code: 1122009, name: "INVALID_RANK_COUNT", text: "The list of ranks is empty or too long." },
    "INVALID_MEMBER_LIMIT": { module: 11220, code: 1122010, name: "INVALID_MEMBER_LIMIT", text: "A member limit must be 1 to 1,000." },
    "RANK_IN_USE": { module: 11220, code: 1122011, name: "RANK_IN_USE", text: "The edit could give the members of a removed rank a wrong one; assign them another rank first." },
    "BARRED": { module: 11220, code: 1122012, name: "BARRED", text: "The guild has barred this player." },
    "TOO_MANY_BARRED": { module: 11220, code: 1122013, name: "TOO_MANY_BARRED", text: "The guild has barred too many players; lift a bar first." },
  }),
  Parties: Object.freeze({
    "NO_SUCH_PARTY": { module: 11230, code: 1123001, name: "NO_SUCH_PARTY", text: "The party no longer exists." },
    "NOT_IN_PARTY": { module: 11230, code: 1123002, name: "NOT_IN_PARTY", text: "The player is not a member of the party." },
    "ALREADY_IN_PARTY": { module: 11230, code: 1123003, name: "ALREADY_IN_PARTY", text: "The player is already in a party." },
    "PARTY_FULL": { module: 11230, code: 1123004, name: "PARTY_FULL", text: "The party has reached its member limit." },
    "NO_READY_CHECK": { module: 11230, code: 1123005, name: "NO_READY_CHECK", text: "No ready check is running." },
    "NO_SUCH_QUEUE": { module: 11230, code: 1123006, name: "NO_SUCH_QUEUE", text: "The game has no such queue for parties." },
    "NOT_LOGGED_IN": { module: 11230, code: 1123007, name: "NOT_LOGGED_IN", text: "Only a logged-in player can be in a party." },
  }),
  Chat: Object.freeze({
    "NOT_IN_CONVERSATION": { module: 11240, code: 1124001, name: "NOT_IN_CONVERSATION", text: "The player is not in this room, guild or party." },
    "MUTED": { module: 11240, code: 1124002, name: "MUTED", text: "The player is muted; the view `muted` has the reason and the end." },
    "NO_SUCH_LINE": { module: 11240, code: 1124003, name: "NO_SUCH_LINE", text: "The line does not exist, has expired or is deleted." },
    "TOO_MANY_ROOMS": { module: 11240, code: 1124004, name: "TOO_MANY_ROOMS", text: "The player is in too many rooms; leave one first." },
    "NO_SUCH_REPORT": { module: 11240, code: 1124005, name: "NO_SUCH_REPORT", text: "The report does not exist or has expired." },
  }),
  Mail: Object.freeze({
    "NO_SUCH_LETTER": { module: 11250, code: 1125001, name: "NO_SUCH_LETTER", text: "The inbox has no such letter; it may have expired." },
    "ALREADY_CLAIMED": { module: 11250, code: 1125002, name: "ALREADY_CLAIMED", text: "The attachments have already been granted." },
    "UNCLAIMED": { module: 11250, code: 1125003, name: "UNCLAIMED", text: "The letter has unclaimed attachments; claim them first." },
    "UNKNOWN_ATTACHMENT": { module: 11250, code: 1125004, name: "UNKNOWN_ATTACHMENT", text: "The game no longer has the goods of this attachment, or cannot grant them." },
    "INBOX_FULL": { module: 11250, code: 1125005, name: "INBOX_FULL", text: "An inbox is full of letters with unclaimed attachments." },
    "INVALID_RECIPIENT_COUNT": { module: 11250, code: 1125006, name: "INVALID_RECIPIENT_COUNT", text: "The list of recipients is empty or too long." },
    "TOO_MANY_ATTACHMENTS": { module: 11250, code: 1125007, name: "TOO_MANY_ATTACHMENTS", text: "The letter has too many attachments." },
    "TOO_MANY_BROADCASTS": { module: 11250, code: 1125008, name: "TOO_MANY_BROADCASTS", text: "Too many letters to everyone have not expired yet." },
    "INVALID_EXPIRY": { module: 11250, code: 1125009, name: "INVALID_EXPIRY", text: "The letter would expire at once, or later than the game allows." },
  }),
  Saves: Object.freeze({
    "SAVE_CONFLICT": { module: 11273, code: 1127301, name: "SAVE_CONFLICT", text: "The slot has another version; read it, and then merge or choose." },
    "SAVE_READ_ONLY": { module: 11273, code: 1127302, name: "SAVE_READ_ONLY", text: "Only the server can change this slot." },
    "SAVE_TOO_LARGE": { module: 11273, code: 1127303, name: "SAVE_TOO_LARGE", text: "The data is larger than the game allows." },
    "TOO_MANY_SAVES": { module: 11273, code: 1127304, name: "TOO_MANY_SAVES", text: "The player has too many slots." },
    "INVALID_SAVE_NAME": { module: 11273, code: 1127305, name: "INVALID_SAVE_NAME", text: "A slot's name has 1 to 64 ASCII letters, digits, underscores and hyphens." },
    "NO_SUCH_SAVE": { module: 11273, code: 1127306, name: "NO_SUCH_SAVE", text: "The player has no slot of this name." },
  }),
  Leaderboards: Object.freeze({
    "NO_SUCH_BOARD": { module: 11270, code: 1127001, name: "NO_SUCH_BOARD", text: "The game has no board of this name." },
    "NO_SEASONS": { module: 11270, code: 1127002, name: "NO_SEASONS", text: "This board has no seasons." },
    "NO_ENTRY": { module: 11270, code: 1127003, name: "NO_ENTRY", text: "The player has no entry on this board or in this season." },
    "TOO_MANY_ENTRIES": { module: 11270, code: 1127004, name: "TOO_MANY_ENTRIES", text: "The player has entries on too many boards and seasons." },
    "POINTS_OVERFLOW": { module: 11270, code: 1127005, name: "POINTS_OVERFLOW", text: "The points would not fit a signed 64-bit number." },
    "TOO_MANY_PLAYERS": { module: 11270, code: 1127006, name: "TOO_MANY_PLAYERS", text: "Too many players are to be ranked against each other." },
  }),
  Quests: Object.freeze({
    "NO_SUCH_QUEST": { module: 11265, code: 1126501, name: "NO_SUCH_QUEST", text: "The quest does not exist, or is not open to this player now." },
    "NOT_FINISHED": { module: 11265, code: 1126502, name: "NOT_FINISHED", text: "The goal has not been reached in this period." },
    "ALREADY_CLAIMED": { module: 11265, code: 1126503, name: "ALREADY_CLAIMED", text: "The reward has already been claimed in this period." },
    "LOCKED": { module: 11265, code: 1126504, name: "LOCKED", text: "The player must first claim another quest, or own certain goods." },
  }),
  Loot: Object.freeze({
    "NO_SUCH_TABLE": { module: 11266, code: 1126601, name: "NO_SUCH_TABLE", text: "The loot table does not exist, or is not open to this player now." },
    "NOT_FOR_SALE": { module: 11266, code: 1126602, name: "NOT_FOR_SALE", text: "The table has no price, so only the game draws from it." },
    "ODDS_CHANGED": { module: 11266, code: 1126603, name: "ODDS_CHANGED", text: "The price or the odds differ from those in the request; fetch the odds again." },
    "INVALID_COUNT": { module: 11266, code: 1126604, name: "INVALID_COUNT", text: "The number of draws is 0, or too large for one request." },
  }),
  Energy: Object.freeze({
    "NO_SUCH_ENERGY": { module: 11267, code: 1126701, name: "NO_SUCH_ENERGY", text: "The game has no such kind of energy." },
    "NOT_ENOUGH_ENERGY": { module: 11267, code: 1126702, name: "NOT_ENOUGH_ENERGY", text: "The player has too little energy." },
    "ENERGY_FULL": { module: 11267, code: 1126703, name: "ENERGY_FULL", text: "The player has no room for this much energy." },
    "REFILL_CHANGED": { module: 11267, code: 1126704, name: "REFILL_CHANGED", text: "No refill is sold at the price and size in the request; read the levels again." },
  }),
  Notifications: Object.freeze({
    "INVALID_PUSH_TOKEN": { module: 11274, code: 1127401, name: "INVALID_PUSH_TOKEN", text: "A push token has 1 to 4,096 visible ASCII characters." },
    "INVALID_NOTIFICATION_KEY": { module: 11274, code: 1127402, name: "INVALID_NOTIFICATION_KEY", text: "The key of a notification has 1 to 80 bytes, and lacks the prefix `kit.`." },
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
  Trades: Object.freeze({
    "NO_SUCH_TRADE": { module: 11262, code: 1126201, name: "NO_SUCH_TRADE", text: "The player has no such trade; it may have ended or expired." },
    "TRADE_CHANGED": { module: 11262, code: 1126202, name: "TRADE_CHANGED", text: "The goods have changed since this revision; show them again." },
    "TOO_MANY_TRADES": { module: 11262, code: 1126203, name: "TOO_MANY_TRADES", text: "One of the two players has too many open trades." },
    "TOO_MANY_GOODS": { module: 11262, code: 1126204, name: "TOO_MANY_GOODS", text: "One side has too many goods." },
    "EMPTY_TRADE": { module: 11262, code: 1126205, name: "EMPTY_TRADE", text: "Neither side has any goods." },
    "NOT_TRADABLE": { module: 11262, code: 1126206, name: "NOT_TRADABLE", text: "The game does not let players trade this asset." },
  }),
  Purchases: Object.freeze({
    "UNKNOWN_STORE": { module: 11263, code: 1126301, name: "UNKNOWN_STORE", text: "The game has no store of this name." },
    "INVALID_RECEIPT": { module: 11263, code: 1126302, name: "INVALID_RECEIPT", text: "The receipt is malformed, not authentic, for another app or product, or from StoreKit 1 or Xcode's local testing." },
    "STORE_UNAVAILABLE": { module: 11263, code: 1126303, name: "STORE_UNAVAILABLE", text: "The store cannot be reached; send the receipt again later." },
    "PAYMENT_PENDING": { module: 11263, code: 1126304, name: "PAYMENT_PENDING", text: "The payment is not complete; send the receipt again later." },
    "UNKNOWN_PRODUCT": { module: 11263, code: 1126305, name: "UNKNOWN_PRODUCT", text: "The game does not sell this product." },
    "SANDBOX_REFUSED": { module: 11263, code: 1126306, name: "SANDBOX_REFUSED", text: "This account may not redeem test purchases." },
    "OTHER_ACCOUNT": { module: 11263, code: 1126307, name: "OTHER_ACCOUNT", text: "The purchase belongs to another account." },
    "REFUNDED": { module: 11263, code: 1126308, name: "REFUNDED", text: "The store has refunded or cancelled the purchase." },
    "TOO_MANY_RESTORES": { module: 11263, code: 1126309, name: "TOO_MANY_RESTORES", text: "This purchase has been restored too often; try again tomorrow." },
    "NOT_RESTORABLE": { module: 11263, code: 1126310, name: "NOT_RESTORABLE", text: "The catalog does not have this product as a non-consumable." },
  }),
  Seasons: Object.freeze({
    "NOT_OPEN": { module: 11271, code: 1127101, name: "NOT_OPEN", text: "This season has ended or has not begun." },
    "FEE_CHANGED": { module: 11271, code: 1127102, name: "FEE_CHANGED", text: "The fee differs from the one in the request; read the season again." },
  }),
  Duels: Object.freeze({
    "NOT_ENOUGH_COINS": { module: 2, code: 1, name: "NOT_ENOUGH_COINS", text: "You have too few coins." },
    "INVALID_DECK": { module: 2, code: 2, name: "INVALID_DECK", text: "A deck has three cards that you own." },
    "PRICE_CHANGED": { module: 2, code: 3, name: "PRICE_CHANGED", text: "The price of a pack has changed." },
    "OPPONENT_UNAVAILABLE": { module: 2, code: 4, name: "OPPONENT_UNAVAILABLE", text: "This opponent is not available." },
    "TOO_MANY_UNRATED_DUELS": { module: 2, code: 5, name: "TOO_MANY_UNRATED_DUELS", text: "You have started many unrated duels. Wait a minute." },
    "NO_MATCH": { module: 2, code: 9001, name: "NO_MATCH", text: "the match does not exist, or the account is not in it" },
    "QUEUED": { module: 2, code: 9002, name: "QUEUED", text: "the account is still waiting in a matchmaking queue; retry" },
    "STARTING": { module: 2, code: 9003, name: "STARTING", text: "the match is not ready yet; retry" },
    "RECOVERING": { module: 2, code: 9004, name: "RECOVERING", text: "the match is changing its owner; join again after a short delay" },
    "ENDED": { module: 2, code: 9005, name: "ENDED", text: "the match has ended; request its result" },
    "NO_RESULT": { module: 2, code: 9006, name: "NO_RESULT", text: "the match has no result for this account yet" },
    "JOIN_TICKET_INVALID": { module: 2, code: 9010, name: "JOIN_TICKET_INVALID", text: "the ticket is for another account, match or generation, or is forged" },
    "JOIN_TICKET_EXPIRED": { module: 2, code: 9011, name: "JOIN_TICKET_EXPIRED", text: "the ticket has expired; request a new one" },
    "JOIN_TICKET_REPLAYED": { module: 2, code: 9012, name: "JOIN_TICKET_REPLAYED", text: "another client has used the ticket; request a new one" },
    "MATCH_FULL": { module: 2, code: 9013, name: "MATCH_FULL", text: "every seat or spectator place is taken" },
    "NOT_JOINED": { module: 2, code: 9020, name: "NOT_JOINED", text: "this connection has not joined the match at its current owner; join again" },
    "SESSION_CLOSED": { module: 2, code: 9021, name: "SESSION_CLOSED", text: "a newer join replaced this input session, or the player has left" },
    "INPUT_QUEUE_FULL": { module: 2, code: 9022, name: "INPUT_QUEUE_FULL", text: "too many inputs are waiting for a tick; resend after a delay" },
    "INPUT_OUT_OF_ORDER": { module: 2, code: 9023, name: "INPUT_OUT_OF_ORDER", text: "an earlier input is missing; resend all unanswered inputs" },
    "INPUT_CONFLICT": { module: 2, code: 9024, name: "INPUT_CONFLICT", text: "the id was already used with a different payload" },
    "INPUT_TOO_OLD": { module: 2, code: 9025, name: "INPUT_TOO_OLD", text: "the input was applied, but its reply has left the dedup window; use the current state" },
    "INPUT_INVALID": { module: 2, code: 9026, name: "INPUT_INVALID", text: "the input is too large or cannot be decoded" },
    "NO_CAPACITY": { module: 2, code: 9030, name: "NO_CAPACITY", text: "no healthy host of this region and build has capacity; retry later" },
    "REQUEST_CONFLICT": { module: 2, code: 9031, name: "REQUEST_CONFLICT", text: "the request id was already used for a different request" },
    "REQUEST_INVALID": { module: 2, code: 9032, name: "REQUEST_INVALID", text: "the request exceeds a limit or names something unknown" },
    "PLAYER_BUSY": { module: 2, code: 9033, name: "PLAYER_BUSY", text: "a player is already in a match or a queue of this match type" },
    "ENTRY_REFUSED": { module: 2, code: 9034, name: "ENTRY_REFUSED", text: "the game has refused a player's entry, such as its deck or fee" },
    "NO_LOBBY": { module: 2, code: 9035, name: "NO_LOBBY", text: "no open lobby has this code, or the account does not lead one" },
  }),
});
