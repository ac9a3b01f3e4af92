#!/usr/bin/env bash
# The test command of this repository. On a fresh Debian machine it installs what it needs. See docs/testing.md.
# The quick lane also runs on macOS, with bash 3.2 and without GNU tools.

set -euo pipefail
cd "$(dirname "$0")"

other_lanes="  ./test.sh PACKAGE [FILTER...]  the tests of one package, such as linkd or kit, whose names contain a FILTER
  ./test.sh static               only the format, the script lints and the repository rules
  ./test.sh system               processes, databases, compatibility, pinned seeds, the browser, the docs and the site
  ./test.sh seeds [MINUTES]      every simulator with new seeds, by default for 10 minutes
  ./test.sh release              benchmarks, more databases and feature sets, the SDKs, other systems, packaging
  ./test.sh long                 many kills, power cuts and seeds, a memory soak, fuzzing, mutation testing"
usage="usage:
  ./test.sh [quick]              the static checks, Clippy, and the in-process tests of the libraries and games
$other_lanes
  ./test.sh all                  quick and then system, as in CI
  ./test.sh LANE STAGE...        only these stages, after the lane's build; an unknown name lists them
  .ci/run [ARGUMENT...]          the same, with builds that are kept outside the checkout"

# rustup and Debian put programs where a bare PATH does not look.
export PATH="$PATH:$HOME/.cargo/bin:/usr/sbin:$(echo /usr/lib/postgresql/*/bin | tr " " :)"
# Cargo creates this directory of the tests only when it compiles one.
mkdir -p "${CARGO_TARGET_DIR:-target}/tmp"
target="$(CDPATH= cd "${CARGO_TARGET_DIR:-target}" && pwd -P)"
# Tests find programs and libraries through cargo's messages, and so start no cargo of their own.
export LINKSTEAD_TEST_BUILD="$target/test-build.json"

# A linker, the interpreter of the scripts, and the generator of the tests' RSA keys.
static_packages=(build-essential:cc git:git python3:python3 openssl:openssl)

# The system lane has all tests of these packages, which the quick lane does not build.
system_packages=(linkstead-{c,cli,compat-tests,conformance,fuzz,servers,tests})
# It also has the tests whose names contain one of these. The quick lane has all others.
system_tests=(backends:: processes:: kill:: http::failover:: _on_postgres {postgres,mariadb}_meets_ redis_
    project_settings:: releases::{check,start}:: ui::mistakes clusters::large:: ::seeded_ _with_faketime _needs_)

# The name of a test that needs root ends with one of these, before the colon.
needs_root=(
    "_needs_mount: needs root to mount a file system"
    "_needs_netns: needs root to create network namespaces"
)

# The packages under test. The release lane tests the benchmarks, and the static checks are the tests of tidy.
selection=(--workspace --exclude linkstead-bench --exclude linkstead-tidy)
quick_selection=("${selection[@]}" "${system_packages[@]/#/--exclude=}")
# The tests among them that nextest runs.
filterset="all()"

source tests/scripts/stages.sh
for file in tests/scripts/lanes/*.sh; do source "$file"; done

# Clippy is the compiler of the workspace's packages, so nothing is built a second time to be linted.
cargo_linted() {
    RUSTC_WORKSPACE_WRAPPER=clippy-driver cargo "$@"
}

# Runs a cargo command and records its warnings for the stage `clippy`.
record_warnings() {
    { "$@" 2>&1 >&3 | tee -a "$logs/warnings" >&2; } 3>&1
}

no_warnings() {
    ! grep -A 12 '^warning' "$logs/warnings"
}

build() {
    record_warnings cargo_linted build --profile test --keep-going "$@" --message-format=json-render-diagnostics > "$LINKSTEAD_TEST_BUILD"
}

has_nextest() {
    cargo nextest --version > /dev/null 2>&1
}

# Lists the tests that are skipped without root, each with its reason. In CI that is a failure.
list_skipped() {
    local entry
    for entry in "${needs_root[@]}"; do
        cargo_linted test -q "${selection[@]}" --tests -- --list "${entry%%:*}" 2> /dev/null |
            sed -n "s/^\(.*\): test\$/SKIPPED \1:${entry#*:}/p"
    done | tee -a "$logs/skipped"
    if [[ -s $logs/skipped && ${CI:-} == true ]]; then
        echo "tests were skipped and CI=true; run ./test.sh as root" >&2
        return 1
    fi
}

# Runs the selected tests whose names contain one of the arguments, or all of them.
run_tests() {
    local filters=("$@" --skip _needs_mongodb) entry cores status=0
    if [[ $(id -u) -ne 0 && -z ${LINKSTEAD_TEST_QUICK:-} ]]; then
        for entry in "${needs_root[@]}"; do filters+=(--skip "${entry%%:*}"); done
        list_skipped || status=1
    fi
    if has_nextest; then
        # Three slots per core, as .config/nextest.toml assumes. The limit bounds the memory of database servers.
        cores=$(nproc 2> /dev/null || getconf _NPROCESSORS_ONLN)
        local -x NEXTEST_TEST_THREADS="${NEXTEST_TEST_THREADS:-$((3 * (cores < 16 ? cores : 16)))}"
        # The report reads each test's result, time and output from this file.
        printf '[profile.default.junit]\npath = "%s"\nstore-success-output = true\n' "$LINKSTEAD_TEST_LOGS/junit.xml" \
            > "$logs/nextest.toml"
        cargo_linted nextest run "${selection[@]}" --tool-config-file "linkstead:$logs/nextest.toml" --no-fail-fast \
            -E "$filterset" -- "${filters[@]}" || status=1
    else
        cargo_linted test "${selection[@]}" --tests --no-fail-fast -- "${filters[@]}" || status=1
    fi
    no_lock_order_violation || status=1
    return $status
}

# The check panics, but a test may pass despite a panic in a background task or a child process.
no_lock_order_violation() {
    ! grep -rhos 'lock order violated: .*' "$LINKSTEAD_TEST_LOGS" | grep -v 'node/src/lock/tests.rs' | sort -u | grep .
}

# With this variable, a test that needs a server or another package's program fails, even where those are present.
run_quick_tests() {
    local selection=("${quick_selection[@]}") name skipped=()
    for name in "${system_tests[@]}"; do skipped+=(--skip "$name"); done
    LINKSTEAD_TEST_QUICK=1 run_tests "${skipped[@]}"
}

# The repository rules.
tidy() {
    record_warnings cargo_linted test -q --profile tidy -p linkstead-tidy --tests --no-fail-fast && no_warnings
}

static_lane() {
    stage tools install_packages "${static_packages[@]}"
    start lint tests/lint/run.sh
    stage fmt cargo fmt --all --check
    stage tidy tidy
    stage worker node --test "crates/script/worker/test/*.test.js"
    stage scripts python3 -B -m unittest discover -s tests/scripts/tests
    finish
}

quick_lane() {
    static_lane
    stop_if_failed
    stage build build "${quick_selection[@]}" --tests
    stage clippy no_warnings
    stage tests run_quick_tests
}

package_lane() {
    local package
    if ! package=$(tests/scripts/find_package.py "$1"); then
        echo "$usage" >&2
        exit 2
    fi
    local programs=("${selection[@]}" --bins --examples)
    # With the second package, dependencies keep the features of the workspace build and are not rebuilt.
    selection=(--package "$package" --package linkstead-workspace-hack)
    case $package in
        # These tests start the programs of other packages. `--examples` selects the features of a test build.
        linkstead-cli | linkstead-server | linkstead-tests | linkstead-compat-tests) stage programs build "${programs[@]}" ;;
        linkstead-kit) selection+=(--all-features) ;;
        linkstead-bench) selection=("${release_features[@]}") ;;
    esac
    # Only this package is incremental, so the packages below it keep the build of the other lanes.
    selection+=(--config "profile.test.package.$package.incremental=true")
    stage build build "${selection[@]}" --tests
    stage clippy no_warnings
    stage tests run_tests "${@:2}"
}

case $OSTYPE in
    msys* | cygwin*) echo "on Windows, run this script in WSL; see docs/guides/platforms.md" >&2 && exit 2 ;;
esac
if ! command -v cargo > /dev/null; then
    echo "cargo is missing: install Rust (stable) with rustup, then run this again" >&2
    exit 1
fi
# Debian's package is older, so the lanes do not install it.
if ! node -e 'process.exit(parseInt(process.versions.node) >= 26 ? 0 : 1)' 2> /dev/null; then
    echo "node is missing or too old: install Node.js 26 or later, then run this again" >&2
    exit 1
fi
lane="${1:-quick}"
case $lane in
    -h | --help) echo "$usage" && exit ;;
    all) run_lanes "quick system" "${@:2}"; exit ;;
    static | quick | system) run_lane "${@:2}" ;;
    release | long) resume && run_lane "${@:2}" ;;
    seeds) seeds_lane "${@:2}" ;;
    *) package_lane "$@" ;;
esac

status=0
report || status=1
[[ $lane != quick ]] || printf '\nThe other lanes, which docs/testing.md describes:\n%s\n' "$other_lanes"
exit $status
