#!/usr/bin/env bash
# Builds the packages of a release. It publishes nothing. See CONTRIBUTING.md.

set -euo pipefail
cd "$(dirname "$0")"

usage="usage: ./release.sh [--draft]

Writes the packages and their SHA256SUMS to target/dist.

  --draft   accepts uncommitted changes and an unreleased changelog. It then also takes a built CLI from LINKSTEAD_CLI,
            and the C libraries from the directory LINKSTEAD_C_LIBRARIES"

target=$(realpath -m "${CARGO_TARGET_DIR:-target}")
version=$(sed -n '0,/^version = /s/^version = "\(.*\)"/\1/p' Cargo.toml)
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
# It becomes target/dist only when it is complete.
dist=$scratch/dist

fail() {
    echo "failed to build release $version: $1" >&2
    exit 1
}

check_tools() {
    local tool
    for tool in cargo cmake git helm npm zip; do
        command -v $tool > /dev/null || fail "$tool is missing; install it"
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

    for file in crates/compat/*/Cargo.toml; do
        grep -qxF "version = \"$version\"" "$file" || fail "$file has another version; set it"
    done

    grep -q "^linkstead = .*version = \"$version\"" crates/kit/Cargo.toml ||
        fail "crates/kit/Cargo.toml depends on another version of linkstead; set it"
}

check_changelog() {
    local heading
    heading=$(grep -m 1 '^## ' CHANGELOG.md)
    [[ $is_draft == false ]] || heading=${heading% (unreleased)}
    [[ $heading == "## $version" ]] || fail "CHANGELOG.md begins with \"$heading\"; change that to \"## $version\""

    awk '/^## / { section++ } section == 1 && /^- / { found = 1 } END { exit !found }' CHANGELOG.md ||
        fail "CHANGELOG.md lists no change for it; add them"
}

# archive DIRECTORY FILE: packs a directory of $scratch with the licence.
archive() {
    cp LICENSE "$scratch/$1"
    tar -czf "$dist/$2" -C "$scratch" --sort=name --owner=0 --group=0 "$1"
}

build_cli() {
    local name=linkstead-$version-$platform
    [[ -n ${LINKSTEAD_CLI:-} ]] || cargo build --locked --release -p linkstead-cli --features mongodb,otlp,quic
    install -D "${LINKSTEAD_CLI:-$target/release/linkstead}" "$scratch/$name/linkstead"
    [[ "$("$scratch/$name/linkstead" --version) " == *" $version "* ]] || fail "the CLI reports another version; rebuild it"

    cp README.md CHANGELOG.md "$scratch/$name"
    archive "$name" "$name.tar.gz"
}

# The release lane compiles them together, so they are not also verified one by one.
build_crates() {
    local manifest excluded=()
    for manifest in $(git grep -l '^publish = false' -- '*Cargo.toml' ':!crates/compat'); do
        excluded+=(--exclude "$(sed -n '0,/^name = /s/^name = "\(.*\)"/\1/p' "$manifest")")
    done

    cargo package --quiet --locked --workspace "${excluded[@]}" --no-verify --allow-dirty --target-dir "$scratch/cargo"
    install -Dm 644 -t "$dist/crates" "$scratch"/cargo/package/*.crate
}

# copy_source DIRECTORY NAME: copies the files that git tracks to $scratch/NAME.
copy_source() {
    mkdir "$scratch/$2"
    (cd "$1" && git ls-files -z | xargs -0 cp --parents -t "$scratch/$2")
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
    rm -r "$scratch"/package/{Tests~,{build,test}.sh{,.meta}}
    printf 'fileFormatVersion: 2\nguid: 5b0f7c1e9d2a4e6f8a3c41d7b96e20f4\n' > "$scratch/package/LICENSE.meta"
    archive package "dev.linkstead.client-$version.tgz"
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
    local name=linkstead-c-$version-$platform
    [[ -n ${LINKSTEAD_C_LIBRARIES:-} ]] || cargo build --locked --profile c-library -p linkstead-c --features quic
    cmake -S clients/c -B "$scratch/cmake" -DCMAKE_INSTALL_LIBDIR=lib \
        -DLINKSTEAD_LIBRARY_DIR="$(realpath "${LINKSTEAD_C_LIBRARIES:-$target/c-library}")" > /dev/null
    cmake --install "$scratch/cmake" --prefix "$scratch/$name" > /dev/null
    archive "$name" "$name.tar.gz"
}

# Its file has the name of the npm package.
build_chart() {
    helm package deploy/helm/linkstead --destination "$dist/helm" > /dev/null
}

case "$*" in
    "") is_draft=false && unset LINKSTEAD_CLI LINKSTEAD_C_LIBRARIES LINKSTEAD_COMMIT ;;
    --draft) is_draft=true ;;
    -h | --help) echo "$usage" && exit ;;
    *) echo "$usage" >&2 && exit 2 ;;
esac

check_tools
check_versions
check_changelog
changes=$(git status --porcelain)
[[ $is_draft == true || -z $changes ]] || fail "the checkout has uncommitted changes; commit them, or pass --draft"

platform=$(rustc --print host-tuple)
rm -rf "$target/dist"
mkdir -p "$dist" "$target"
for package in npm unity rock chart crates c cli; do
    "build_$package"
done

(cd "$dist" && find . -type f -printf '%P\n' | sort | xargs sha256sum) > "$scratch/SHA256SUMS"
mv "$scratch/SHA256SUMS" "$dist"
mv "$dist" "$target/dist"
echo "release $version is in $target/dist"
