#!/usr/bin/env bash
# packages.sh BIN_DIR: installs the packages of release.sh outside the checkout, and runs their quick starts against
# `cards` of BIN_DIR. install.sh does so for the crates. The release lane prepares Wine for it. It names
# the other systems for which the release has no packages.
set -euo pipefail
source "$(dirname "$0")/../../clients/c/common.sh"

dist=$target/dist
host=$(rustc --print host-tuple)
windows=x86_64-pc-windows-gnu
arm=aarch64-unknown-linux-gnu
qemu=(qemu-aarch64 -L /usr/aarch64-linux-gnu)

# quick_start LANGUAGE PAGE: prints the page's first code block in a language.
quick_start() {
    awk -v fence="\`\`\`$1" '/^```/ { if (inside) exit; inside = $0 == fence; next } inside' "$2"
}

# Runs a quick start twice, and expects one account.
logs_in() {
    timeout 60 "$@" | grep '^logged in as .' | tee first
    timeout 60 "$@" | diff - first
}

# unpack NAME: unpacks an archive of programs here, and expects the notices of Rust code and of bundled C code.
unpack() {
    if [[ $1 == *-windows-* ]]; then
        unzip -q "$dist"/$1.zip && mv linkstead-*/* .
    else
        tar -xzf "$dist"/$1.tar.gz --strip-components 1
    fi
    grep -q '^tokio [0-9.]*: MIT' THIRD-PARTY-NOTICES.txt
    grep -q 'BoringSSL' THIRD-PARTY-NOTICES.txt
}

# serves_template SUFFIX RUNNER...: runs the template of the ready server with bots, from the programs here.
serves_template() (
    "${@:2}" "./linkstead$1" new ready-game --language none
    cd ready-game
    # An emulated debug build is slow, and must not refuse logins for that.
    export LINKSTEAD_PROVIDER__OVERLOAD__THRESHOLD=10s LINKSTEAD_PROVIDER__OVERLOAD__OVERLOAD=20s
    "${@:2}" "../linkstead$1" dev --base-port 0 --bots 4 --seconds 2
)

# npm_program_runs PLATFORM SUFFIX RUNNER...: runs the program of another system's package, which npm would not install.
npm_program_runs() {
    tar -xzOf "$dist"/npm/linkstead-server-[0-9]*.tgz package/package.json | grep -F "\"@linkstead/server-$1\""
    mkdir "$1"
    tar -xzf "$dist/npm/linkstead-server-$1"-*.tgz -C "$1" --strip-components 1
    ls "$1"/THIRD-PARTY-NOTICES.txt
    "${@:3}" "$1/linkstead$2" version
}

try_cli() {
    unpack "linkstead-[0-9]*-$host"
    ./linkstead new my-game --path "$root"
    serves_template ""
}

try_cli_windows() {
    unpack "linkstead-[0-9]*-$windows"
    serves_template .exe wine
    npm_program_runs win32-x64 .exe wine
}

try_cli_arm() {
    unpack "linkstead-[0-9]*-$arm"
    serves_template "" "${qemu[@]}"
    npm_program_runs linux-arm64 "" "${qemu[@]}"
}

# The stage `server` also tests the launcher's signals and errors.
try_npm_program() {
    local platform
    platform=$(node -p 'process.platform + "-" + process.arch')
    npm install --offline --ignore-scripts --no-progress --prefix . \
        "$dist"/npm/linkstead-server-[0-9]*.tgz "$dist/npm/linkstead-server-$platform"-*.tgz
    ln -s node_modules/.bin/linkstead linkstead
    serves_template ""
}

# Node has no page and no storage. The system lane runs this quick start in Chromium.
try_npm() {
    npm init --yes > /dev/null
    npm install --no-progress "$dist"/linkstead-*.tgz
    node -e 'process.exit(require("./node_modules/linkstead/package.json").private ? 1 : 0)'
    cat > guest.mjs << 'JS'
import fs from "node:fs";
globalThis.localStorage = { getItem: (key) => (fs.existsSync(key) ? fs.readFileSync(key, "utf8") : null), setItem: fs.writeFileSync };
globalThis.document = { body: { append: console.log } };
JS
    quick_start ts node_modules/linkstead/README.md | sed "s/127.0.0.1:7711/$websocket/" >> guest.mjs
    echo 'client.close();' >> guest.mjs
    logs_in node --no-warnings guest.mjs
}

# .NET stands in for Unity.
try_unity() {
    tar -xzf "$dist"/dev.linkstead.client-*.tgz
    ls package/LICENSE.md{,.meta}
    dotnet new console --no-restore --no-update-check -o game > /dev/null
    cp -r package/Runtime game
    quick_start csharp package/README.md | sed "s/127.0.0.1:7710/$address/" > game/Program.cs
    dotnet build game --disable-build-servers -v quiet -o built
    logs_in dotnet built/game.dll
}

try_nuget() {
    local -x NUGET_PACKAGES=$PWD/packages
    dotnet new console --no-restore --no-update-check -o game > /dev/null
    sed -i 's|</Project>|<ItemGroup><PackageReference Include="Linkstead" Version="*" /></ItemGroup>&|' game/game.csproj
    unzip -q "$dist"/Linkstead.*.nupkg README.md
    quick_start csharp README.md | sed "s/127.0.0.1:7710/$address/" > game/Program.cs
    dotnet build game --source "$dist" --disable-build-servers -v quiet -o built
    logs_in dotnet built/game.dll
}

# LuaSocket is Debian's.
try_rock() {
    luarocks install --lua-version 5.1 --tree rocks --deps-mode none "$dist"/*.rock
    quick_start lua "$(find rocks -name README.md)" > guest.lua
    LUA_PATH="rocks/share/lua/5.1/?.lua;;" logs_in lua5.1 guest.lua "$address"
}

try_c() {
    unpack "linkstead-c-*-$host"
    quick_start cpp "$root/docs/guides/c.md" > guest.cpp
    read -ra flags < <(PKG_CONFIG_PATH=lib/pkgconfig pkg-config --cflags --libs linkstead)
    g++ -std=c++17 -o guest guest.cpp "${flags[@]}"
    LD_LIBRARY_PATH=lib logs_in ./guest "tcp://$address"
}

# build_guests SYSTEM COMPILER FLAGS: builds the quick start with CMake, once for each kind of library.
build_guests() {
    quick_start cpp "$root/docs/guides/c.md" > guest.cpp
    cat > CMakeLists.txt << 'CMAKE'
cmake_minimum_required(VERSION 3.16)
project(guest CXX)
set(CMAKE_CXX_STANDARD 17)
find_package(linkstead REQUIRED)
foreach(kind shared static)
  add_executable(${kind} guest.cpp)
  target_link_libraries(${kind} linkstead::${kind})
endforeach()
CMAKE
    cmake -B built -DCMAKE_PREFIX_PATH="$PWD" -DCMAKE_SYSTEM_NAME="$1" -DCMAKE_CXX_COMPILER="$2" \
        -DCMAKE_EXE_LINKER_FLAGS="$3" > /dev/null
    cmake --build built > /dev/null
}

try_c_windows() {
    unpack "linkstead-c-*-$windows"
    build_guests Windows x86_64-w64-mingw32-g++-posix -static
    logs_in wine built/static.exe "tcp://$address"
    cp bin/linkstead_c.dll built
    logs_in wine built/shared.exe "tcp://$address"
}

try_c_arm() {
    unpack "linkstead-c-*-$arm"
    build_guests Linux aarch64-linux-gnu-g++ ""
    logs_in "${qemu[@]}" built/static "tcp://$address"
    logs_in "${qemu[@]}" built/shared "tcp://$address"
}

# The stage `helm` installs the chart's source on an API server, so the package must render the same objects.
try_chart() {
    local render=(helm template game --values "$root/deploy/helm/example-values.yaml")
    "${render[@]}" "$dist"/helm/*.tgz > objects.yaml
    "${render[@]}" "$root/deploy/helm/linkstead" | diff - objects.yaml
    grep -c '^kind: StatefulSet' objects.yaml
}

# add_system TARGET NAME COMPILER: also tries the packages for another system, if the release has them.
add_system() {
    if compgen -G "$dist/linkstead-[0-9]*-$1.*" > /dev/null; then
        packages+=("c_$2" "cli_$2")
        tools+=("$3")
    else
        left_out+=("$1")
    fi
}

export DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 DOTNET_SYSTEM_GLOBALIZATION_INVARIANT=1
packages=(npm npm_program unity nuget rock c chart cli)
tools=(g++ pkg-config unzip luarocks lua5.1 liblua5.1-0-dev lua-socket)
left_out=()
add_system "$windows" windows g++-mingw-w64-x86-64-posix
add_system "$arm" arm g++-aarch64-linux-gnu

install_packages "${tools[@]}"
(cd "$dist" && sha256sum --check --quiet SHA256SUMS)
cd "$scratch"
start_game cards
websocket=$(await_log cards.log ' ws +\K[\d.:]+')

for package in "${packages[@]}"; do
    echo "--- $package"
    mkdir "$scratch/$package"
    cd "$scratch/$package"
    "try_$package"
done
[[ ${#left_out[@]} -eq 0 ]] || echo "left out, because the release has no packages for them: ${left_out[*]}"
