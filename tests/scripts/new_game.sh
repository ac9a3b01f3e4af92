#!/usr/bin/env bash
# Creates a project with `linkstead new` outside the checkout, and runs its tests and its bots.
#
#   new_game.sh LINKSTEAD prebuilt   compiles it against the libraries of the test build, in seconds
#   new_game.sh LINKSTEAD cargo      builds it with cargo, and checks its production build
set -euo pipefail

linkstead=$(realpath "$1")
mode=$2
repository=$(realpath "$(dirname "$0")/../..")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

fail() {
    echo "$1" >&2
    exit 1
}

cd "$scratch"
"$linkstead" new games/gold-rush --path "$repository"
cd games/gold-rush
rustfmt --check --edition 2024 build.rs src/lib.rs src/main.rs tests/*.rs

if [[ $mode == prebuilt ]]; then
    PATH="$repository/tests/scripts/prebuilt:$PATH"
else
    # The project's own settings decide the build time, as on a user's machine.
    unset CARGO_TARGET_DIR CARGO_INCREMENTAL CARGO_PROFILE_DEV_DEBUG RUSTC_WORKSPACE_WRAPPER
    cargo fetch
    SECONDS=0
    cargo build 2>&1 | tee "$scratch/build.log"
    echo "debug build: $SECONDS s on $(nproc) cores (target from nothing: 210 s on two)"
    ! grep '^warning' "$scratch/build.log" || fail "the new project builds with warnings"
fi

cargo test | tee "$scratch/test.log"
grep -q '^test result: ok. [1-9]' "$scratch/test.log" || fail "the new project ran no test"
cargo run -- dev --base-port 0 --providers 2 --bots 20 --seconds 2 --json
[[ -d data ]] || fail "dev stored no records in ./data"

[[ $mode == cargo ]] || exit 0

# Prints the number of server packages that a build links.
servers() {
    cargo tree --edges normal --prefix none "$@" | cut -d ' ' -f 1 | sort -u > "$scratch/packages"
    grep -cxE 'linkstead-(linkd|service-manager)|openraft' "$scratch/packages" || true
}
# The first check shows that the names are still right.
[[ $(servers) == 3 ]] || fail "the dev build lacks linkd, the service manager or openraft"
[[ $(servers --no-default-features) == 0 ]] || fail "the production build links linkd, the service manager or openraft"
cargo build --no-default-features
