#!/usr/bin/env bash
# test.sh BIN_DIR: lints the SDK, and runs its tests, its guide and the conformance suite on every supported Lua.
# BIN_DIR has `conformance`, `conformance-game`, `linkstead`, `cards`, `skirmish` and `tavern`.
# The generated modules stay in target/lua.
set -euo pipefail
bin=$(cd "${1:?usage: test.sh BIN_DIR}" && pwd)
cd "$(dirname "$0")"
root=$(cd ../.. && pwd)
out=${CARGO_TARGET_DIR:-$root/target}/lua
guide=$root/docs/guides/lua.md
mkdir -p "$out"
export LUA_PATH="$PWD/?.lua;$out/?.lua;;"

install_tools() {
    local packages=(luajit lua5.1 lua5.3 lua5.4 lua-socket lua-sec lua-cjson lua-check love openssl ca-certificates)
    if ! dpkg -s "${packages[@]}" &> /dev/null; then
        apt-get update -qq
        apt-get install -qq -y --no-install-recommends "${packages[@]}"
    fi
}

# Prints the guide's code blocks of one language, in a range of its lines.
blocks() {
    sed -n "$2p" "$guide" | awk -v fence="\`\`\`$1" '/^```/ { inside = $0 == fence; next } inside'
}

# Sets `data`. The calling subshell stops its servers and deletes the directory when it exits.
make_data() {
    data=$(mktemp -d)
    servers=()
    trap 'kill "${servers[@]}"; wait; rm -rf "$data"' EXIT
}

# start_server PREFIX COMMAND…: waits for PREFIX in the server's log, and sets `address` to the one after it.
start_server() {
    local deadline=$((SECONDS + 120)) log=$data/log-${#servers[@]}
    "${@:2}" > "$log" 2>&1 &
    servers+=($!)
    until address=$(grep -soP -m1 "$1\K[\d.:]*" "$log"); do
        if ! kill -0 $! || ((SECONDS > deadline)); then cat "$log" >&2 && exit 1; fi
        sleep 0.1
    done
}

start_game() {
    make_data
    start_server 'clients connect to ' "$bin/$1" dev --base-port 0 --controls 0 --web off --data-dir "$data/records"
}

run_guide() (
    cd "$out/my-game"
    start_game linkstead
    timeout 60 "$1" "$out/guide.lua" "$address" | diff - <(blocks text '1,$')
)

run_packet_example() (
    start_game conformance-game
    timeout 60 "$1" test/guide_packets.lua "$out/packet_example.lua" "$address" | diff - <(echo 'seat 0, channel 3: ping')
)

# The second run must reach the same account. Both load the types of the kit.
run_quick_start() (
    start_game cards
    timeout 60 "$1" test/data.lua "$address" | grep -x Ember
    cd "$data"
    timeout 60 "$1" -l cards "$out/guest.lua" "$address" | grep '^logged in as .' > first
    timeout 60 "$1" -l cards "$out/guest.lua" "$address" | diff - first
)

# The game is a directory with a copy of the SDK, as the guide describes it.
run_love_quick_start() (
    start_game cards
    mkdir "$data/game"
    cp -r linkstead.lua linkstead conformance/cards/conf.lua "$data/game"
    cp "$out/love_main.lua" "$data/game/main.lua"
    unset LUA_PATH
    export XDG_DATA_HOME=$data XDG_RUNTIME_DIR=$data
    timeout 60 love "$data/game" "$address" | grep '^logged in as .' > "$data/first"
    timeout 60 love "$data/game" "$address" | diff - "$data/first"
)

# `dev` serves only plaintext, so this starts the nodes one by one.
start_cards_with_tls() {
    local node=(--profile low-latency --set node.insecure=true --set node.ops=127.0.0.1:0 --set node.stop.propagation=0s)
    make_data
    "$bin/linkstead" cert init --dir "$data/certs" --cluster cards > /dev/null
    "$bin/linkstead" cert issue --dir "$data/certs" --role linkd --node gateway --name localhost > /dev/null
    start_server 'ready on ' "$bin/linkstead" service-manager "${node[@]}" --set service_manager.listen=127.0.0.1:0
    node+=(--set "node.service_manager=[\"$address\"]")
    start_server 'clients on ' "$bin/linkstead" linkd "${node[@]}" --set linkd.auth=module \
        --set linkd.listen=127.0.0.1:0 --set linkd.ws_listen=127.0.0.1:0 --set linkd.provider_listen=127.0.0.1:0 \
        --set "linkd.tls.cert=$data/certs/gateway.pem" --set "linkd.tls.key=$data/certs/gateway.key"
    url=tls://localhost:${address#*:}
    cd "$root/examples/cards"
    start_server 'cards-1 ready' "$bin/cards" run "${node[@]}" --set node.id=cards-1 --set provider.server_id=1 \
        --set provider.http.listen=127.0.0.1:0 --set provider.mesh.listen=127.0.0.1:0 \
        --set provider.records.backend=redb --set "provider.records.data_dir=$data/records"
}

# Two players must hear the same six lines and see the same six cards.
run_love_duel() (
    local game=$PWD/conformance/cards players=() name player
    start_cards_with_tls
    export XDG_DATA_HOME=$data XDG_RUNTIME_DIR=$data
    for name in ann bob; do
        love "$game" "$url" "ca=$data/certs/ca.pem" name=$name members=2 hear=6 > "$data/$name" &
        players+=($!)
    done
    for player in "${players[@]}"; do wait "$player"; done
    cat "$data/ann"
    for event in said saw; do
        diff <(grep "^$event " "$data/ann" | sort -s -k2,2) <(grep "^$event " "$data/bob" | sort -s -k2,2)
        [[ $(grep -c "^$event " "$data/ann") == 6 ]]
    done
    cut -d ' ' -f 3 <(grep -h '^ended ' "$data/ann" "$data/bob") | sort | xargs | grep -xE 'lost won|drew drew'
)

install_tools
"$bin/conformance-game" types lua > "$out/conformance_game.lua"
"$bin/tavern" types lua > "$out/tavern.lua"
"$bin/cards" types lua > "$out/cards.lua"
"$bin/skirmish" types lua > "$out/skirmish.lua"
rm -rf "$out/my-game"
"$bin/linkstead" new "$out/my-game" --language none > /dev/null
(cd "$out/my-game" && "$bin/linkstead" types lua --out "$out/game.lua")
blocks lua '1,/^### In LÖVE/' > "$out/guest.lua"
{ echo '-- luacheck: globals love' && blocks lua '/^### In LÖVE/,/^## A chat client/'; } > "$out/love_main.lua"
blocks lua '/^## A chat client/,/^## Packets/' > "$out/guide.lua"
{ echo 'local client, game, match_id = ...' && blocks lua '/^## Packets/,$'; } > "$out/packet_example.lua"
luacheck --quiet --no-color --config .luacheckrc . ../../bench/src/nakama ./*.rockspec "$out"/*.lua
for run in luajit:tls lua5.1:tcp lua5.3:tcp lua5.4:tls; do
    lua=${run%:*}
    timeout 300 "$lua" test/run.lua
    run_quick_start "$lua"
    run_guide "$lua"
    run_packet_example "$lua"
    "$bin/conformance" --row Lua --socket --transport "${run#*:}" -- "$(command -v "$lua")" "$PWD/conformance/driver.lua"
done
run_love_quick_start
run_love_duel
luajit bench.lua
