#!/usr/bin/env bash
# packages.sh BIN_DIR: installs the packages of release.sh outside the checkout, and runs their quick starts against
# `cards` of BIN_DIR. install.sh does so for the crates.
set -euo pipefail
source "$(dirname "$0")/../../clients/c/common.sh"

dist=$target/dist

# quick_start LANGUAGE PAGE: prints the page's first code block in a language.
quick_start() {
    awk -v fence="\`\`\`$1" '/^```/ { if (inside) exit; inside = $0 == fence; next } inside' "$2"
}

# Runs a quick start twice, and expects one account.
logs_in() {
    timeout 60 "$@" | grep '^logged in as .' | tee first
    timeout 60 "$@" | diff - first
}

try_cli() {
    tar -xzf "$dist"/linkstead-[0-9]*.tar.gz --strip-components 1
    ./linkstead up --base-port 0 --bots 20 --seconds 2
    ./linkstead new my-game --path "$root"
}

# Node has no page and no storage. The system lane runs this quick start in Chromium.
try_npm() {
    npm init --yes > /dev/null
    npm install --no-progress "$dist"/linkstead-*.tgz
    cat > guest.mjs << 'JS'
import fs from "node:fs";
globalThis.localStorage = { getItem: (key) => (fs.existsSync(key) ? fs.readFileSync(key, "utf8") : null), setItem: fs.writeFileSync };
globalThis.document = { body: { append: console.log } };
JS
    quick_start ts node_modules/linkstead/README.md | sed "s/127.0.0.1:7711/$websocket/" >> guest.mjs
    echo 'client.close();' >> guest.mjs
    logs_in node --experimental-websocket --no-warnings guest.mjs
}

# .NET stands in for Unity.
try_unity() {
    export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1
    tar -xzf "$dist"/dev.linkstead.client-*.tgz
    dotnet new console --no-restore --no-update-check -o game > /dev/null
    cp -r package/Runtime game
    quick_start csharp package/README.md | sed "s/127.0.0.1:7710/$address/" > game/Program.cs
    dotnet build game --disable-build-servers -v quiet -o built
    logs_in dotnet built/game.dll
}

# LuaSocket is Debian's.
try_rock() {
    luarocks install --lua-version 5.1 --tree rocks --deps-mode none "$dist"/*.rock
    quick_start lua "$(find rocks -name README.md)" > guest.lua
    LUA_PATH="rocks/share/lua/5.1/?.lua;;" logs_in lua5.1 guest.lua "$address"
}

try_c() {
    tar -xzf "$dist"/linkstead-c-*.tar.gz --strip-components 1
    quick_start cpp "$root/docs/guides/c.md" > guest.cpp
    read -ra flags < <(PKG_CONFIG_PATH=lib/pkgconfig pkg-config --cflags --libs linkstead)
    g++ -std=c++17 -o guest guest.cpp "${flags[@]}"
    LD_LIBRARY_PATH=lib logs_in ./guest "tcp://$address"
}

# The stage `helm` installs the chart's source on an API server, so the package must render the same objects.
try_chart() {
    local render=(helm template game --values "$root/deploy/helm/example-values.yaml")
    "${render[@]}" "$dist"/helm/*.tgz > objects.yaml
    "${render[@]}" "$root/deploy/helm/linkstead" | diff - objects.yaml
    grep -c '^kind: StatefulSet' objects.yaml
}

install_packages g++ pkg-config luarocks lua5.1 liblua5.1-0-dev lua-socket
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
cd "$scratch"
start_game cards
websocket=$(await_log cards.log ' ws +\K[\d.:]+')

for package in npm unity rock c chart cli; do
    echo "--- $package"
    mkdir "$scratch/$package"
    cd "$scratch/$package"
    "try_$package"
done
