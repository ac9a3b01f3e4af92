#!/usr/bin/env bash
# Mutation testing of the sans-I/O cores (the files marked `//! Core:`) against their own packages' unit tests.
# There are more mutants than fit the budget, so each run tries a random sample.
#
# usage: tests/scripts/mutants.sh [PATH...]    LINKSTEAD_MUTANTS_SECONDS is the budget (default 1800)
set -euo pipefail
cd "$(dirname "$0")/../.."

version=27.1.0
budget=${LINKSTEAD_MUTANTS_SECONDS:-1800}
target="$(realpath -m "${CARGO_TARGET_DIR:-target}")/mutants"
results=$target/mutants.out

export PATH="$target/bin:$PATH"
[[ $(cargo mutants --version 2> /dev/null) == *" $version" ]] ||
    cargo install --locked --debug --root "$target" --version $version cargo-mutants

files=()
for file in $(git grep -l '^//! Core:' -- "${@:-.}"); do
    [[ $file == */tests/* || $file == */tests.rs ]] || files+=(--file "$file")
done

rm -rf "$results"
status=0
CARGO_TARGET_DIR=$target/build CARGO_INCREMENTAL=1 timeout --foreground --signal INT "$budget" \
    cargo mutants --workspace "${files[@]}" --shuffle --gitignore true --timeout 60 \
    --cargo-arg=--lib --cargo-arg=--package=linkstead-workspace-hack --output "$target" || status=$?
# 2 and 3 report missed mutants and timeouts, 124 the end of the budget. Anything else is a failure of the run.
[[ $status =~ ^(0|2|3|124)$ ]] || exit $status

count() {
    if [[ -f $results/$1.txt ]]; then wc -l < "$results/$1.txt"; else echo 0; fi
}
echo "mutants: $(count caught) caught, $(count timeout) timed out, $(count missed) missed, $(count unviable) did not compile"
echo "the lists and diffs are in $results"
if [[ $(count caught) -eq 0 ]]; then
    echo "no mutant was caught within $budget s; raise LINKSTEAD_MUTANTS_SECONDS or read the log above" >&2
    exit 1
fi
