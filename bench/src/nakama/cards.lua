-- The rules of `cards` that the benchmark uses, as a module for Nakama. Each change of a wallet adds a ledger row.
local nakama = require("nakama")

local BOARD = "packs"
local CARDS = { "Ember", "Tide", "Leaf", "Peak", "Moon", "Storm", "Star", "Crown" }

nakama.leaderboard_create(BOARD, true, "desc", "incr", "0 4 * * 1", {}, true)

local function post(context, reason, changes)
    nakama.wallet_update(context.user_id, changes, { reason = reason }, true)
end

local handlers = {}

function handlers.claim_coins(context)
    post(context, "mail", { coins = 200 })
end

function handlers.buy_card(context)
    post(context, "shop", { coins = -5, Ember = 1 })
    return "Ember"
end

function handlers.open_pack(context)
    local drawn = {}
    local changes = { coins = -1 }
    while #drawn < 3 do
        local card = CARDS[math.random(#CARDS)]
        table.insert(drawn, card)
        changes[card] = (changes[card] or 0) + 1
    end

    post(context, "packs", changes)
    nakama.leaderboard_record_write(BOARD, context.user_id, context.username, 1)
    return table.concat(drawn, ",")
end

for name, handler in pairs(handlers) do
    nakama.register_rpc(handler, name)
end
