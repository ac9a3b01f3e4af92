#!/usr/bin/env bash
# Prints cargo's flags for the packages of the API reference: the kit, the server, scripts, and those that they can refer to.
set -euo pipefail

cargo tree -p linkstead -p linkstead-kit -p linkstead-server --all-features --edges normal --prefix none |
    grep -oE '^linkstead[a-z-]*' | sort -u | sed 's/^/--package=/'
