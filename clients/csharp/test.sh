#!/usr/bin/env bash
# test.sh BIN_DIR: builds and lints the SDK, and runs all its tests on .NET and Mono.
# It also builds the SDK as Unity does for WebGL, and runs that build with the .jslib in Node and Chromium.
# BIN_DIR has `conformance`, `conformance-game`, `cards`, `tavern` and `linkstead`. The programs stay in target/csharp.
set -euo pipefail
bin=$(cd "${1:?usage: test.sh BIN_DIR}" && pwd)
cd "$(dirname "$0")"
root=$(cd ../.. && pwd)
target=${CARGO_TARGET_DIR:-$root/target}
out=$target/csharp
mkdir -p "$out"
export WEBGL_DIR=$out/webgl
player=("$(command -v node)" --no-warnings "$PWD/Tests~/browser/player.js")
export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1

install_tools() {
    if ! command -v dotnet > /dev/null; then
        # The marker is written last, so that an interrupted installation is repeated.
        if [[ ! -f $target/dotnet/installed ]]; then
            rm -rf "$target/dotnet"
            micromamba create -q -y -p "$target/dotnet" -c conda-forge 'dotnet-sdk=10'
            touch "$target/dotnet/installed"
        fi
        export DOTNET_ROOT=$target/dotnet/lib/dotnet
        PATH=$DOTNET_ROOT:$PATH
    fi
    # mono-devel has the .NET Standard facade.
    if [[ ! -f /usr/lib/mono/4.5/Facades/netstandard.dll ]] || ! type emcc chromium > /dev/null 2>&1; then
        apt-get update -qq
        apt-get install -qq -y --no-install-recommends mono-devel emscripten chromium
    fi
    npm --prefix "$root/clients/js" ci --no-progress
    npm --prefix "$root/tests/lint" ci --no-progress
}

# Unity ignores an asset of an installed package that has no .meta file.
check_meta_files() {
    local asset
    while read -r asset; do
        [[ -f $asset.meta ]] || { echo "$asset has no .meta file; copy one, and give it a new guid" >&2 && return 1; }
    done < <(find . -mindepth 1 \( -name '*~' -o -name '.*' \) -prune -o ! -name '*.meta' -print)
    [[ -z $(grep -rh '^guid:' --include='*.meta' . | sort | uniq -d) ]] || { echo "two .meta files have one guid" >&2 && return 1; }
}

# The repository's lint skips a .jslib. The second run parses it as ECMAScript 5, which Unity requires.
lint_jslib() (
    jslib=$PWD/Runtime/Browser/Linkstead.jslib
    cd "$root"
    eslint=(tests/lint/node_modules/.bin/eslint --max-warnings 0 --stdin --stdin-filename Linkstead.cjs)
    "${eslint[@]}" --config tests/lint/eslint.config.js < "$jslib"
    "${eslint[@]}" --no-config-lookup --parser-options ecmaVersion:5 < "$jslib"
)

# build_for_both DIR: builds the SDK and the programs that run both natively and in WebGL.
build_for_both() {
    local sample
    sample=$(node -p 'require("./package.json").samples[0].path')
    LINT=1 ./build.sh "$1"
    LINT=1 ./build.sh "$1" Driver Tests~/{Libc,GameLoop,Driver/*}.cs "$out/Conformance.cs"
    LINT=1 ./build.sh "$1" Cards Tests~/{Libc,GameLoop,Cards/*}.cs "$out/Cards.cs"
    LINT=1 ./build.sh "$1" Sample Tests~/{Libc,GameLoop,UnityEngine,Sample/*}.cs "$sample"/*.cs
}

# Unity links a .jslib with Emscripten too. The link fails if an import of Jslib.cs is missing.
build_for_webgl() {
    local imports
    imports=$(grep -oP 'extern \w+ \K\w+' Runtime/Browser/Jslib.cs | paste -sd,)
    WEBGL=1 build_for_both "$WEBGL_DIR"
    WEBGL=1 LINT=1 ./build.sh "$WEBGL_DIR" Misuse Tests~/{Libc,GameLoop,browser/Misuse}.cs
    cc -shared -fPIC -O1 -Wall -Wextra -Werror -o "$WEBGL_DIR/lib__Internal.so" Tests~/browser/imports.c
    # Only Debian's own Node would find the modules of Debian's Emscripten by itself.
    NODE_PATH=/usr/share/nodejs emcc -O2 --no-entry -x c /dev/null --js-library Runtime/Browser/Linkstead.jslib -o "$WEBGL_DIR/jslib.js" \
        -sMODULARIZE -sEXPORT_NAME=createPlayer -sENVIRONMENT=web -sSINGLE_FILE -sALLOW_MEMORY_GROWTH \
        "-sDEFAULT_LIBRARY_FUNCS_TO_INCLUDE=$imports" "-sEXPORTED_FUNCTIONS=_malloc,_free,_${imports//,/,_}"
}

build() {
    "$bin/conformance-game" types csharp > "$out/Conformance.cs"
    "$bin/tavern" types csharp > "$out/Tavern.cs"
    "$bin/cards" types csharp > "$out/Cards.cs"
    rm -rf "$out"/Guide*.cs "$out/my-game"
    "$bin/linkstead" new "$out/my-game" --language none > /dev/null
    (cd "$out/my-game" && "$bin/linkstead" types csharp --out Game.cs)
    awk -v out="$out" '/^```/ { file = $0 == "```csharp" ? out (blocks++ ? "/Guide" NR : "/Guest") ".cs" : ""; next } file { print > file }' "$root/docs/guides/csharp.md"
    # This block needs the types of another game.
    mv "$(grep -l 'class PacketExample' "$out"/Guide*.cs)" "$out/PacketExample.cs"
    build_for_both "$out"
    LINT=1 ./build.sh "$out" Packets Tests~/{Libc,GameLoop,Packets/*}.cs "$out"/{PacketExample,Conformance}.cs
    LINT=1 ./build.sh "$out" Unit Tests~/{Libc,Unit/*}.cs Runtime/Transport/AddressRace.cs
    LINT=1 ./build.sh "$out" Chat Samples~/Chat/*.cs "$out/Tavern.cs"
    LINT=1 ./build.sh "$out" Guide -main:Tests.Engines Tests~/{Libc,UnityEngine,Guide/*}.cs "$out"/Guide*.cs "$out/my-game/Game.cs"
}

# start_game NAME ARGUMENT…: starts a game, and sets `data` and `port`. The calling subshell stops it when it exits.
start_game() {
    data=$(mktemp -d)
    touch "$data/log"
    "$bin/$1" dev --base-port 0 --controls 0 --web off --data-dir "$data/records" "${@:2}" > "$data/log" 2>&1 &
    game=$!
    trap 'kill $game; wait $game; rm -rf "$data"' EXIT
    local deadline=$((SECONDS + 60))
    until port=$(grep -oP 'clients connect to .*:\K\d+' "$data/log"); do
        kill -0 $game && ((SECONDS < deadline)) || { cat "$data/log" >&2 && exit 1; }
        sleep 0.1
    done
}

# The second run must reach the same account. The program includes the types of the kit.
run_quick_start() (
    start_game cards
    sed -i "s/:7710/:$port/" "$out/Guest.cs"
    LINT=1 ./build.sh "$out" Guest "$out"/{Guest,Cards}.cs
    cd "$data"
    timeout 60 dotnet "$out/Guest.exe" | grep '^logged in as .' > first
    timeout 60 dotnet "$out/Guest.exe" | diff - first
)

# Prints the tour's code blocks of one language.
tour_blocks() {
    awk -v fence="\`\`\`$1" '/^```/ { inside = $0 == fence; next } inside' "$root/docs/guides/csharp-tour.md"
}

# The project is made as the page describes. Current .NET annotates its API for nullability, unlike .NET Standard 2.0.
run_tour() (
    project=$out/tour
    rm -rf "$project"
    dotnet new console --no-restore --no-update-check -o "$project" > /dev/null
    cp -r Runtime "$out/Cards.cs" "$project"
    tour_blocks csharp > "$project/Program.cs"
    dotnet build "$project" --disable-build-servers -warnaserror -v quiet
    ./build.sh "$out" Tour "$project"/{Program,Cards}.cs
    start_game cards --set game.kit.purchases.sandbox=true
    timeout 120 dotnet run --no-build --project "$project" "tcp://127.0.0.1:$port" | diff - <(tour_blocks text)
    timeout 120 mono "$out/Tour.exe" "tcp://127.0.0.1:$port" | diff - <(tour_blocks text)
)

# The sample starts twice, and must reach one account.
expect_one_account() {
    timeout 120 "$@" | uniq -c | grep -E '^ *2 logged in as .'
}

run_cards() (
    start_game cards
    ws=ws://$(grep -m1 -oP ' ws +\K[\d.:]+' "$data/log")
    cd "$data"
    echo "a duel on dotnet without OpenSSL, on mono, and in Chromium"
    timeout 120 dotnet "$out/Cards.exe" "tcp://127.0.0.1:$port" without-openssl
    timeout 120 mono "$out/Cards.exe" "tcp://127.0.0.1:$port"
    timeout 120 "${player[@]}" chromium mono "$WEBGL_DIR/Cards.exe" "$ws"
    expect_one_account mono "$out/Sample.exe" "$ws"
    expect_one_account "${player[@]}" chromium mono "$WEBGL_DIR/Sample.exe" "$ws"
    GATEWAY=$ws timeout 300 node --test "$root/clients/csharp/Tests~/browser/jslib.test.js"
)

# The WebGL runs prove that the SDK needs no thread only if each kind of use ends the process, with the status 70.
check_webgl_limits() {
    local use status
    for use in thread pool delay timer; do
        status=0
        "${player[@]}" node "$1" "$WEBGL_DIR/Misuse.exe" $use 2> /dev/null || status=$?
        ((status == 70)) || { echo "the use of a $use went unnoticed on $1" >&2 && return 1; }
    done
    "${player[@]}" node "$1" "$WEBGL_DIR/Misuse.exe" tcp | grep 'a browser cannot connect'
}

run_guide() (
    cd "$out/my-game"
    start_game linkstead
    for runtime in dotnet mono; do
        for host in console unity godot; do
            timeout 60 $runtime "$out/Guide.exe" $host "tcp://127.0.0.1:$port" | diff - <(printf 'refused: join the room first\nreceived: hello\n')
        done
    done
)

run_chat_sample() (
    start_game tavern
    echo hello | timeout 60 dotnet "$out/Chat.exe" "tcp://127.0.0.1:$port" bob attic | grep -x 'sent hello'
)

run_packet_example() (
    start_game conformance-game
    timeout 60 "$1" "$out/Packets.exe" "tcp://127.0.0.1:$port" | diff - <(echo 'seat 0, channel 3: ping')
)

# The C# blocks of the manual's pages, each page against a ready server of its own.
run_manual() {
    LINKSTEAD_TEST_PROGRAMS=$bin LINKSTEAD_TEST_CSHARP=$out node --test --test-reporter=spec "$root/clients/js/release/blocks.test.js"
}

new_certificate() {
    openssl req -x509 -newkey rsa:2048 -nodes -days 2 -keyout "$out/$1.key" -out "$out/$1.pem" "${@:2}" 2> /dev/null
}

# Mono reads only the older ciphers of PKCS #12.
export_pfx() {
    openssl pkcs12 -export -in "$out/$1.pem" -inkey "$out/$2.key" -out "$out/$1.pfx" -passout pass:test \
        -keypbe PBE-SHA1-3DES -certpbe PBE-SHA1-3DES -macalg sha1
}

new_gateway_certificate() {
    new_certificate "$1" -subj /CN=localhost -CA "$out/$2.pem" -CAkey "$out/$2.key" \
        -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:false -addext "extendedKeyUsage=$3"
    export_pfx "$1" "$1"
}

# The second CA has the name of the first, but another key. The third is a system CA, for the unit tests only.
make_certificates() {
    new_certificate ca -subj /CN=ca
    new_certificate other -subj /CN=ca
    new_certificate system -subj /CN=system
    new_gateway_certificate gateway ca serverAuth
    new_gateway_certificate client ca clientAuth
    new_gateway_certificate public system serverAuth
    openssl req -new -key "$out/gateway.key" -subj /CN=localhost -addext subjectAltName=DNS:localhost |
        openssl x509 -req -copy_extensions copy -CA "$out/ca.pem" -CAkey "$out/ca.key" -days -1 -out "$out/expired.pem" 2> /dev/null
    export_pfx expired gateway
    rm -rf "$out/.mono"
    XDG_CONFIG_HOME=$out cert-sync --quiet --user "$out/system.pem"
}

install_tools
check_meta_files
lint_jslib
build
build_for_webgl
run_quick_start
run_tour
run_cards
run_guide
run_chat_sample
run_manual
make_certificates
for runtime in dotnet mono; do
    SSL_CERT_FILE=$out/system.pem XDG_CONFIG_HOME=$out $runtime "$out/Unit.exe" "$root/crates/wire/src/vectors.txt"
    run_packet_example $runtime
    for transport in tcp tls ws; do
        echo "conformance on $runtime over $transport"
        "$bin/conformance" --row "C#" --transport $transport -- "$(command -v $runtime)" "$out/Driver.exe"
    done
    check_webgl_limits $runtime
    echo "conformance on $runtime over the WebGL transport"
    "$bin/conformance" --row "C#" --transport ws -- "${player[@]}" node $runtime "$WEBGL_DIR/Driver.exe"
done
