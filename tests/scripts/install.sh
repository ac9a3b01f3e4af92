#!/usr/bin/env bash
# Installs Linkstead the ways a user does, in an empty directory: from the git repository (its last commit), from the
# checkout and from the crates of release.sh. The builds are unoptimised, because they check packaging and not speed.
# Each program then runs a template. packages.sh does so for the archive and the npm package.
set -euo pipefail
cd "$(dirname "$0")/../.."

repository=$PWD
target="$(realpath -m "${CARGO_TARGET_DIR:-target}")/install"
crates=${target%/*}/dist/crates
packaged=$(tar -xzOf "$crates"/linkstead-cli-[0-9]*.crate --wildcards '*/.cargo_vcs_info.json') || true
if [[ $packaged != *"$(git rev-parse HEAD)"* ]]; then
    echo "$crates lacks the crates of this commit; run the stage \`dist\` first" >&2
    exit 1
fi

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export CARGO_TARGET_DIR=$target CARGO_INCREMENTAL=0

# Packaged crates have no profile settings. With the repository's, all builds share their dependencies.
sed -n '/^\[profile\./,$p' Cargo.toml > "$scratch/profiles.toml"

cd "$scratch"

# play ROOT: runs the bots of a new game with the program that is installed there.
play() (
    program=$scratch/$1/bin/linkstead
    cd "$(mktemp -d -p "$scratch")"
    "$program" new my-game --language none
    cd my-game
    "$program" dev --base-port 0 --bots 4 --seconds 2
)

# install_as_in_readme OPTION ROOT: runs the README's line that has this option.
install_as_in_readme() {
    sed -n "/^cargo install --locked $1 /s|\$| --debug --root '$scratch/$2'|p" "$repository/README.md" |
        sed "s|<repository URL>|'file://$repository'|" | bash -e
    play "$2"
}

echo "--- cargo install --git"
# With a target directory, cargo could install an earlier build of the same URL.
(unset CARGO_TARGET_DIR && install_as_in_readme --git from-git)
from-git/bin/linkstead new my-game
grep -F "git = \"file://$repository\", rev = " my-game/Cargo.toml

echo "--- cargo install --path"
(cd "$repository" && install_as_in_readme --path from-checkout)

echo "--- cargo install from the packaged crates"
echo '[patch.crates-io]' > patches.toml
for crate in "$crates"/*.crate; do
    # `--touch`: the archives have a fixed date, which would hide changed sources from cargo.
    tar --touch -xzf "$crate"
    directory=$(basename "$crate" .crate)
    [[ $directory == linkstead-cli-* ]] || echo "${directory%-*} = { path = \"$scratch/$directory\" }" >> patches.toml
done
cargo install --debug --root from-crates --config patches.toml --config profiles.toml --path linkstead-cli-*
play from-crates

echo "installed for $(rustc --print host-tuple) only, and without optimisation"
