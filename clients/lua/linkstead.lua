-- The Linkstead client for LuaJIT and Lua 5.1, 5.3 and 5.4; see docs/guides/lua.md.

local Client = require("linkstead.client")
local integers = require("linkstead.integers")
local protobuf = require("linkstead.protobuf")
local resolve = require("linkstead.options")

local linkstead = { codes = require("linkstead.codes").by_name, encode = protobuf.encode, decode = protobuf.decode }
linkstead.file_storage = require("linkstead.file_storage")
linkstead.int64, linkstead.uint64 = integers.int64, integers.uint64

---Keeps a login only until the program ends, for a bot or a test.
---@return linkstead.Storage
function linkstead.memory_storage()
  local saved = ""
  return { load = function() return saved end, save = function(text) saved = text end }
end

---Creates a client, which dials at its first `poll`. Returns nil and a `bad_options` error for invalid options.
---@param options linkstead.Options
---@return linkstead.Client?
---@return linkstead.Error?
function linkstead.connect(options)
  local settings, err = resolve(options)
  return settings and Client.new(settings), err
end

return linkstead
