#!/usr/bin/env bash
# Prints cargo's flags for the packages of the API reference: the kit, and those that `linkstead` can refer to.
set -euo pipefail

cargo tree -p linkstead -p linkstead-kit --all-features --edges normal --prefix none |
    grep -oE '^linkstead[a-z-]*' | sort -u | sed 's/^/--package=/'
