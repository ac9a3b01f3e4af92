#!/usr/bin/env bash
# Builds the packages of a release. It publishes nothing. See CONTRIBUTING.md.
# `--programs` also runs on macOS, with bash 3.2 and without GNU tools.

set -euo pipefail
cd "$(dirname "$0")"

usage="usage: ./release.sh [--draft | --programs]

Writes the packages and their SHA256SUMS to target/dist. The program and the C library are built for this
machine, for Arm Linux and for Windows.

  --draft      accepts uncommitted changes and an unreleased changelog. It then also takes the built program from
               LINKSTEAD_CLI, the C libraries from the directory LINKSTEAD_C_LIBRARIES, and the
               debug builds for the other systems from the target directory LINKSTEAD_CROSS_BUILDS. If it is set,
               LINKSTEAD_OTHER_PLATFORMS lists those systems' targets, and may be empty
  --programs   writes a draft of only this machine's program to target/programs: the archive and the npm packages.
               On a Mac, this makes the packages for macOS"

# manifest_value KEY FILE: prints the first value of a key.
manifest_value() {
    awk -F '"' -v start="$1 = " '$1 == start { print $2; exit }' "$2"
}

mkdir -p "${CARGO_TARGET_DIR:-target}"
target=$(CDPATH= cd "${CARGO_TARGET_DIR:-target}" && pwd -P)
version=$(manifest_value version Cargo.toml)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# It moves to the target directory only when it is complete.
dist=$scratch/dist

fail() {
    echo "failed to build release $version: $1" >&2
    exit 1
}

check_tools() {
    local tool
    for tool in "$@"; do
        command -v $tool > /dev/null || fail "$tool is missing; install it"
    done
}

# Prints the C compiler for a platform, which is also its linker.
compiler_for() {
    case $1 in
        "$host") echo cc ;;
        *-windows-gnu) echo x86_64-w64-mingw32-gcc ;;
        *) echo "${1%%-*}-linux-gnu-gcc" ;;
    esac
}

check_platforms() {
    local platform
    for platform in "${platforms[@]}"; do
        command -v "$(compiler_for "$platform")" > /dev/null || fail "$(compiler_for "$platform") is missing; install it"
        [[ -n ${LINKSTEAD_CROSS_BUILDS:-} || -d $(rustc --print target-libdir --target "$platform") ]] ||
            fail "Rust has no library for $platform; run \`rustup target add $platform\`"
    done
}

check_versions() {
    local key file
    for key in version appVersion; do
        grep -qxF "$key: $version" deploy/helm/linkstead/Chart.yaml || fail "Chart.yaml has another $key; set it"
    done

    for file in clients/{csharp,js}/package.json clients/lua/*.rockspec; do
        grep -qxF -e "  \"version\": \"$version\"," -e "version = \"$version-1\"" "$file" ||
            fail "$file has another version; run \`UPDATE_EXPECT=1 ./test.sh static\`"
    done

    for file in crates/{kit,script}/Cargo.toml; do
        grep -q "^linkstead-provider = .*version = \"$version\"" "$file" ||
            fail "$file depends on another version of linkstead-provider; set it"
    done
}

check_changelog() {
    local heading
    heading=$(grep -m 1 '^## ' CHANGELOG.md)
    [[ $is_draft == false ]] || heading=${heading% (unreleased)}
    [[ $heading == "## $version" ]] || fail "CHANGELOG.md begins with \"$heading\"; change that to \"## $version\""

    awk '/^## / { section++ } section == 1 && /^- / { found = 1 } END { exit !found }' CHANGELOG.md ||
        fail "CHANGELOG.md lists no change for it; add them"
}

# archive DIRECTORY FILE: packs a directory of $scratch.
archive() {
    local options=(--sort=name --owner=0 --group=0)
    # The tar of macOS would add each file's extended attributes, also as a file `._NAME`.
    [[ $(tar --version) != bsdtar* ]] || options=(--uid 0 --gid 0 --no-xattrs)
    COPYFILE_DISABLE=1 tar -czf "$dist/$2" -C "$scratch" "${options[@]}" "$1"
}

# archive_programs DIRECTORY SELECTION...: packs a directory of $scratch with the licences, as is usual on $platform.
archive_programs() {
    cp LICENSE "$scratch/$1"
    deploy/notices.py "${@:2}" --target "$platform" > "$scratch/$1/THIRD-PARTY-NOTICES.txt"

    if [[ $platform == *-windows-* ]]; then
        (cd "$scratch" && zip -qrX "$dist/$1.zip" "$1")
    else
        archive "$1" "$1.tar.gz"
    fi
}

# compile PROFILE SELECTION...: builds for $platform, and sets `built` to the directory of the result.
compile() {
    if [[ $platform == "$host" ]]; then
        cargo build --locked --profile "$@"
        built=$target/$1
    elif [[ -n ${LINKSTEAD_CROSS_BUILDS:-} ]]; then
        built=$LINKSTEAD_CROSS_BUILDS/$platform/debug
    else
        cargo build --locked --profile "$@" --target "$platform" \
            --config "target.$platform.linker='$(compiler_for "$platform")'"
        built=$target/$platform/$1
    fi
}

build_programs() {
    local name=linkstead-$version-$platform built suffix= cli=${LINKSTEAD_CLI:-}
    local selection=(-p linkstead-cli --features=linkstead-cli/{mongodb,otlp,quic})
    [[ $platform == "$host" ]] || cli=
    [[ $platform != *-windows-* ]] || suffix=.exe
    [[ -n $cli ]] || compile release "${selection[@]}"

    mkdir "$scratch/$name"
    install "${cli:-$built/linkstead$suffix}" "$scratch/$name/linkstead$suffix"
    [[ $platform != "$host" || "$("$scratch/$name/linkstead" version) " == *" $version "* ]] ||
        fail "linkstead reports another version; rebuild it"

    cp README.md CHANGELOG.md "$scratch/$name"
    archive_programs "$name" "${selection[@]}"
    pack_programs "$scratch/$name"
}

# Prints a platform as Node names it, such as linux-x64.
node_platform() {
    local system=linux processor=${1%%-*}
    [[ $1 != *-windows-* ]] || system=win32
    [[ $1 != *-apple-darwin ]] || system=darwin
    processor=${processor/x86_64/x64}
    echo "$system-${processor/aarch64/arm64}"
}

# pack_npm DIRECTORY FIELD=VALUE...: packs a directory, with these fields in its package.json.
pack_npm() (
    cd "$1"
    echo '{ "preferUnplugged": true }' > package.json
    npm pkg set "${@:2}" "version=$version" license=Apache-2.0
    mkdir -p "$dist/npm"
    npm pack --loglevel warn --pack-destination "$dist/npm"
)

# pack_programs DIRECTORY: makes the npm package of $platform from the content of its archive.
pack_programs() {
    local name fields
    name=$(node_platform "$platform")
    fields=("name=@linkstead/server-$name" "description=The program linkstead for $name.")
    fields+=("os[]=${name%-*}" "cpu[]=${name#*-}")
    [[ $name != linux-* ]] || fields+=("libc[]=glibc")

    rm "$1"/{README,CHANGELOG}.md
    pack_npm "$1" "${fields[@]}"
}

# The JavaScript client has the name `linkstead`. npm installs only the optional dependency that fits the machine.
build_launchers() {
    local platform fields=(name=linkstead-server type=module "engines.node=>=26")
    fields+=("description=The linkstead command: a game backend from files, with no compiler.")
    fields+=(bin.linkstead=linkstead.js)
    for platform in "${platforms[@]}" $workflow_platforms; do
        fields+=("optionalDependencies.@linkstead/server-$(node_platform "$platform")=$version")
    done

    copy_source deploy/npm launchers
    cp LICENSE "$scratch/launchers"
    pack_npm "$scratch/launchers" "${fields[@]}"
}

# The release lane compiles them together, so they are not also verified one by one.
build_crates() {
    local manifest excluded=()
    for manifest in $(git grep -l '^publish = false' -- '*Cargo.toml'); do
        excluded+=(--exclude "$(manifest_value name "$manifest")")
    done

    cargo package --quiet --locked --workspace "${excluded[@]}" --no-verify --allow-dirty --target-dir "$scratch/cargo"
    mkdir "$dist/crates"
    install -m 644 "$scratch"/cargo/package/*.crate "$dist/crates"
}

# copy_source DIRECTORY NAME: copies the files that git tracks to $scratch/NAME.
copy_source() {
    mkdir "$scratch/$2"
    (cd "$1" && git ls-files -z | tar -chf - --null -T -) | tar -xf - -C "$scratch/$2"
}

build_npm() (
    copy_source clients/js js
    cd "$scratch/js"
    npm ci --no-progress
    npm pack --loglevel warn --pack-destination "$dist"
)

# Unity expects the directory `package`, and a .meta file for each file outside directories that end with `~`.
build_unity() {
    copy_source clients/csharp package
    rm -r "$scratch"/package/{NuGet~,Tests~,{build,test}.sh{,.meta}}
    cp LICENSE "$scratch/package/LICENSE.md"
    printf 'fileFormatVersion: 2\nguid: 5b0f7c1e9d2a4e6f8a3c41d7b96e20f4\n' > "$scratch/package/LICENSE.md.meta"
    archive package "dev.linkstead.client-$version.tgz"
}

build_nuget() {
    clients/csharp/build.sh "$scratch/nuget"
    cp clients/csharp/{README.md,NuGet~/Linkstead.nuspec} "$scratch/nuget"
    cp LICENSE "$scratch/nuget/LICENSE.md"
    DOTNET_CLI_TELEMETRY_OPTOUT=1 DOTNET_NOLOGO=1 \
        dotnet pack "$scratch/nuget/Linkstead.nuspec" --version "$version" --output "$dist" > /dev/null
}

# A source rock, because LuaRocks ties a built one to a version of Lua.
build_rock() (
    name=linkstead-$version
    copy_source clients/lua "$name"
    cp LICENSE "$scratch/$name"
    cd "$scratch"
    tar -czf "$name.tar.gz" --owner=0 --group=0 "$name"/{linkstead,linkstead.lua,README.md,LICENSE}
    sed "1d; s|file://\.|file://$name.tar.gz|" "$name/$name-1.rockspec" > "$name-1.rockspec"
    zip -q "$dist/$name-1.src.rock" "$name-1.rockspec" "$name.tar.gz"
)

build_c() {
    local name=linkstead-c-$version-$platform selection=(-p linkstead-c --features quic)
    local built=${LINKSTEAD_C_LIBRARIES:-} system=Linux
    [[ $platform == "$host" && -n $built ]] || compile c-library "${selection[@]}"
    [[ $platform != *-windows-* ]] || system=Windows

    cmake -S clients/c -B "$scratch/cmake-$platform" -DCMAKE_INSTALL_LIBDIR=lib -DCMAKE_SYSTEM_NAME=$system \
        -DCMAKE_C_COMPILER="$(compiler_for "$platform")" -DLINKSTEAD_LIBRARY_DIR="$(realpath "$built")" > /dev/null
    cmake --install "$scratch/cmake-$platform" --prefix "$scratch/$name" > /dev/null
    archive_programs "$name" "${selection[@]}"
}

# Its file has the name of the npm package.
build_chart() {
    helm package deploy/helm/linkstead --destination "$dist/helm" > /dev/null
}

output=$target/dist
tools=(cargo cmake dotnet git helm npm python3 zip)
packages=(npm launchers unity nuget rock chart crates)
platform_packages=(c programs)
other_platforms="aarch64-unknown-linux-gnu x86_64-pc-windows-gnu"
# The workflow macos-archive.yml builds their programs.
workflow_platforms=aarch64-apple-darwin
is_draft=true
case "$*" in
    "") is_draft=false && unset LINKSTEAD_{CLI,C_LIBRARIES,CROSS_BUILDS,COMMIT} ;;
    --draft) other_platforms=${LINKSTEAD_OTHER_PLATFORMS-$other_platforms} ;;
    --programs)
        output=$target/programs
        tools=(cargo git npm python3)
        packages=(launchers)
        platform_packages=(programs)
        other_platforms=
        workflow_platforms=
        ;;
    -h | --help) echo "$usage" && exit ;;
    *) echo "$usage" >&2 && exit 2 ;;
esac

check_tools "${tools[@]}"
host=$(rustc --print host-tuple)
platforms=($(printf '%s\n' "$host" $other_platforms | uniq))
check_platforms
check_versions
check_changelog
changes=$(git status --porcelain)
[[ $is_draft == true || -z $changes ]] || fail "the checkout has uncommitted changes; commit them, or pass --draft"

rm -rf "$output"
mkdir -p "$dist"
for package in "${packages[@]}"; do
    "build_$package"
done
for platform in "${platforms[@]}"; do
    for package in "${platform_packages[@]}"; do
        "build_$package"
    done
done

checksum=sha256sum
command -v $checksum > /dev/null || checksum="shasum -a 256"
(cd "$dist" && find . -type f | cut -c 3- | sort | xargs $checksum) > "$scratch/SHA256SUMS"
mv "$scratch/SHA256SUMS" "$dist"
mv "$dist" "$output"
echo "release $version for ${platforms[*]} is in $output"
