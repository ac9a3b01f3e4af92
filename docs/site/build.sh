#!/usr/bin/env bash
# Builds the manual and the API reference into target/site. A warning of mdBook or rustdoc is an error.
#
# usage: docs/site/build.sh [CARGO-OPTION...]
#        docs/site/build.sh --api DIRECTORY    with an API reference that is built already
set -euo pipefail
cd "$(dirname "$0")/../.."

mkdir -p "${CARGO_TARGET_DIR:-target}"
target=$(cd "${CARGO_TARGET_DIR:-target}" && pwd)
book=$target/site-source
tools=$target/site-tools
export PATH="$tools/bin:$PATH"

mdbook=0.5.2
mermaid=0.17.0
if [[ $(mdbook --version 2>&1) != *$mdbook || $(mdbook-mermaid --version 2>&1) != *$mermaid ]]; then
    rm -rf "$tools"
    # Prebuilt programs save a few minutes of compiling.
    if command -v micromamba > /dev/null; then
        micromamba create -qy -p "$tools" -c conda-forge mdbook=$mdbook mdbook-mermaid=$mermaid
    else
        cargo install --locked --debug --root "$tools" mdbook@$mdbook mdbook-mermaid@$mermaid
    fi
fi

rm -rf "$book"
python3 -B docs/site/collect.py "$book"
cp docs/site/{book.toml,site.css,tabs.js} "$book"
RUST_LOG=warn mdbook-mermaid install "$book"
mdbook build "$book" --dest-dir "$target/site" 2>&1 | tee "$book/log"
! grep -qE 'WARN|ERROR' "$book/log" || exit 1
cp -R "$book/extra/." "$target/site"

api=$target/doc
if [[ ${1:-} == --api ]]; then
    api=$2
else
    RUSTDOCFLAGS="-D warnings" cargo doc --no-deps --keep-going $(docs/site/packages.sh) --features linkstead/dev,linkstead/data \
        --features "$(printf 'linkstead-kit/%s ' quests loot energy segments saves analytics push relay unverified)" "$@"
fi
cp -R "$api" "$target/site/api"
echo "open $target/site/index.html"
