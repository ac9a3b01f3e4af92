-- Install from this directory with `luarocks make`.
rockspec_format = "3.0"
package = "linkstead"
version = "0.2.0-1"
source = { url = "file://." }
description = { summary = "The client of Linkstead game servers", license = "Apache-2.0" }
dependencies = { "lua >= 5.1, < 5.5", "luasocket >= 3.0rc1" }
build = {
  type = "builtin",
  modules = {
    linkstead = "linkstead.lua",
    ["linkstead.ban"] = "linkstead/ban.lua",
    ["linkstead.client"] = "linkstead/client.lua",
    ["linkstead.codes"] = "linkstead/codes.lua",
    ["linkstead.compat"] = "linkstead/compat.lua",
    ["linkstead.connection"] = "linkstead/connection.lua",
    ["linkstead.delta"] = "linkstead/delta.lua",
    ["linkstead.errors"] = "linkstead/errors.lua",
    ["linkstead.events"] = "linkstead/events.lua",
    ["linkstead.file_storage"] = "linkstead/file_storage.lua",
    ["linkstead.fixed"] = "linkstead/fixed.lua",
    ["linkstead.frame"] = "linkstead/frame.lua",
    ["linkstead.future"] = "linkstead/future.lua",
    ["linkstead.host_name"] = "linkstead/host_name.lua",
    ["linkstead.integers"] = "linkstead/integers.lua",
    ["linkstead.joined_match"] = "linkstead/joined_match.lua",
    ["linkstead.keyring"] = "linkstead/keyring.lua",
    ["linkstead.login"] = "linkstead/login.lua",
    ["linkstead.loop"] = "linkstead/loop.lua",
    ["linkstead.luasec"] = "linkstead/luasec.lua",
    ["linkstead.luasocket"] = "linkstead/luasocket.lua",
    ["linkstead.match"] = "linkstead/match.lua",
    ["linkstead.match_protocols"] = "linkstead/match_protocols.lua",
    ["linkstead.move"] = "linkstead/move.lua",
    ["linkstead.once"] = "linkstead/once.lua",
    ["linkstead.options"] = "linkstead/options.lua",
    ["linkstead.packets"] = "linkstead/packets.lua",
    ["linkstead.prediction"] = "linkstead/prediction.lua",
    ["linkstead.probe"] = "linkstead/probe.lua",
    ["linkstead.protobuf"] = "linkstead/protobuf.lua",
    ["linkstead.protocols"] = "linkstead/protocols.lua",
    ["linkstead.reader"] = "linkstead/reader.lua",
    ["linkstead.reconnect"] = "linkstead/reconnect.lua",
    ["linkstead.scalars"] = "linkstead/scalars.lua",
    ["linkstead.session"] = "linkstead/session.lua",
    ["linkstead.state_decoder"] = "linkstead/state_decoder.lua",
    ["linkstead.subscription"] = "linkstead/subscription.lua",
    ["linkstead.tagged"] = "linkstead/tagged.lua",
    ["linkstead.zone_client"] = "linkstead/zone_client.lua",
  },
}
