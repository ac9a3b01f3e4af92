#!/usr/bin/env bash
# Stands in for rustdoc under `cargo test --doc`, and writes the package's API reference to $LINKSTEAD_TEST_API
# instead of running its doctests. A warning is an error.
set -euo pipefail

flags=()
while [[ $# -gt 0 ]]; do
    case "$1 ${2:-}" in
        "--test "*) ;;
        # Only a doctest imports its own package.
        "--test-run-directory "* | "--test-args "* | "--extern $CARGO_CRATE_NAME="*) shift ;;
        *) flags+=("$1") ;;
    esac
    shift
done
exec rustdoc "${flags[@]}" -D warnings -o "$LINKSTEAD_TEST_API"
