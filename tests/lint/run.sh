#!/usr/bin/env bash
# Lints every JavaScript, TypeScript and Python file that exempt.txt does not list, and type-checks those that are
# not tests. The list holds the files that predate these checks, and does not grow.
set -euo pipefail
cd "$(dirname "$0")/../.."

lint=tests/lint
venv=${CARGO_TARGET_DIR:-target}/lint-venv
test_file='(^|/)(tests?|browser|release)/|(^|/)test_[^/]*$|[._]test\.[a-z]+$'

# Prints the files with one of these extensions that git tracks or would track.
new_files() {
    git ls-files --cached --others --exclude-standard | grep -E "\.($1)\$" | grep -vxFf $lint/exempt.txt |
        while read -r file; do [[ ! -f $file ]] || echo "$file"; done || true
}

# The tools under tests/lint and tests/scripts are source, although their directory is called tests.
source_files() {
    new_files "$1" | grep -vE "$test_file" || true
    new_files "$1" | grep -E '^tests/(lint|scripts)/' | grep -v '^tests/scripts/tests/' || true
}

# Runs a command on the files named on standard input, if there are any.
check() {
    local files=() file
    while IFS= read -r file; do files+=("$file"); done
    [[ ${#files[@]} -gt 0 ]] || return 0

    echo "$* (${#files[@]} files)" >&2
    "$@" "${files[@]}"
}

# A copy of each list of tools records that they are installed.
if ! cmp -s $lint/package-lock.json $lint/node_modules/installed.json; then
    npm --prefix $lint ci --no-progress
    cp $lint/package-lock.json $lint/node_modules/installed.json
fi
if ! cmp -s $lint/requirements.txt "$venv/installed.txt"; then
    [[ -x $venv/bin/pip ]] || python3 -m venv "$venv"
    "$venv/bin/pip" install --quiet --disable-pip-version-check -r $lint/requirements.txt
    cp $lint/requirements.txt "$venv/installed.txt"
fi

status=0
scripts='[cm]?[jt]sx?'
new_files "$scripts" | check $lint/node_modules/.bin/eslint --config $lint/eslint.config.js --max-warnings 0 \
    --cache --cache-strategy content --cache-location $lint/node_modules/eslint-cache || status=1
# The TypeScript templates need the types that their server generates, so the stage `typescript` checks them. The scripts'
# globals are among those types, and would change a browser's.
source_files "$scripts" | grep -v -e '^crates/cli/template-typescript/' -e '^crates/cli/template-arena/.*ts$' -e '^examples/football/.*ts$' \
    -e '^crates/server/test-kit/' -e '^crates/script/js/globals.d.ts$' |
    check $lint/node_modules/.bin/tsc --noEmit --strict --allowJs --checkJs --skipLibCheck \
    --target es2024 --module esnext --moduleResolution bundler --typeRoots $lint/node_modules/@types --types node || status=1
new_files py | check "$venv/bin/ruff" check --no-cache --config $lint/ruff.toml || status=1
new_files py | check "$venv/bin/ruff" format --no-cache --check --config $lint/ruff.toml || status=1
# Errors inside imported modules stay silent, because those may be exempt.
source_files py | check "$venv/bin/mypy" --strict --follow-imports=silent --cache-dir "$venv/cache" || status=1
exit $status
