#!/usr/bin/env bash
# The test command of this repository. On a fresh Debian machine it installs what it needs. See docs/testing.md.

set -euo pipefail
cd "$(dirname "$0")"

usage="usage: ./test.sh [all | static | quick | release | long] [STAGE...]
       ./test.sh PACKAGE [FILTER...]

  all        the default: the static checks and, if they pass, Clippy, the tests, doctests, the project template, the
             code size, the commands of the docs, the browser test, the manual and the API reference
  static     only the static checks, which need no build of the framework: format, script lints, repository rules
  quick      the default without the script lints, the docs, the site and the browser
  PACKAGE    the tests of one package, such as linkd or provider, whose names contain a FILTER
  release    the release build, every benchmark and its tests, MySQL 8, PgBouncer and MongoDB, other feature sets, a new
             project, the files in deploy/, the C, C# and Lua clients, faults planted in JavaScript, the install checks
  long       many rounds of kills, power cuts, full disks and seeds; a memory soak; fuzzing; mutation testing
  STAGE      only these stages of the lane, after its build; an unknown name lists them"

# rustup and Debian put programs where a bare PATH does not look.
export PATH="$PATH:$HOME/.cargo/bin:/usr/sbin:$(echo /usr/lib/postgresql/*/bin | tr " " :)"
target="$(realpath -m "${CARGO_TARGET_DIR:-target}")"
source tests/scripts/stages.sh

# A linker, and the interpreters of the scripts and their linters.
static_packages=(build-essential:cc git:git python3:python3 nodejs:node npm:npm)
# Also the tools of the docs' commands, the servers that tests start, and the tools that confine and kill them.
common_packages=("${static_packages[@]}" curl:curl postgresql:postgres mariadb-server:mariadbd
    mariadb-client:mariadb redis-server:redis-server haproxy:haproxy util-linux:setpriv procps:pkill openssl:openssl)
browser_packages=(nodejs:node npm:npm chromium:chromium)
# The browser test, wrong clocks, network namespaces with packet loss, and power cuts on a loop device.
test_packages=("${browser_packages[@]}" faketime:faketime iproute2:ip nftables:nft
    e2fsprogs:mkfs.ext4 xfsprogs:xfs_io)
# The baselines of the benchmarks, and the instruction counter.
bench_packages=(nats-server:nats-server etcd-server:etcd valgrind:valgrind iproute2:ip nodejs:node npm:npm)

# The connection pooler that the backend tests also run through.
pooler_packages=(pgbouncer:pgbouncer)

# The programs that deploy/ configures. The Kubernetes tools come from conda-forge.
deploy_packages=(prometheus:promtool nginx-light:nginx libnginx-mod-stream:/usr/lib/nginx/modules/ngx_stream_module.so)

# The name of a test that needs root ends with one of these.
declare -A needs_root=(
    [_needs_mount]="needs root to mount a file system"
    [_needs_netns]="needs root to create network namespaces"
)

# The packages under test. The release lane adds the benchmarks, and through their features the MongoDB driver.
selection=(--workspace --exclude linkstead-bench)
bench_features=(--features linkstead-bench/mongodb,linkstead-bench/quic)
# Gives a build of one package the features of that lane.
release_features=(--package linkstead-workspace-hack --package linkstead-bench "${bench_features[@]}")
# The tests among them that nextest runs. The static checks have run the others.
filterset="not package(linkstead-tidy)"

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

# The one compilation. Tests find programs and libraries through the messages, and so start no cargo of their own.
build() {
    mkdir -p "$target"
    export LINKSTEAD_TEST_BUILD="$target/test-build.json"
    record_warnings cargo_linted build --profile test "$@" --message-format=json-render-diagnostics > "$LINKSTEAD_TEST_BUILD"
}

# Builds only the programs. `--examples` selects the features of a test build.
build_programs() {
    cargo_linted build --profile test "${selection[@]}" --bins --examples
}

# The one optimised build, with the features of release.sh. Other features would compile the framework again.
build_release() {
    cargo build --release -p linkstead-cli -p linkstead-bench "$@" \
        --features linkstead-bench/quic,linkstead-cli/mongodb,linkstead-cli/otlp,linkstead-cli/quic
}

# Lists the tests that are skipped without root, each with its reason. In CI a skip is a failure.
list_skipped() {
    local suffix
    for suffix in "${!needs_root[@]}"; do
        cargo_linted test -q "${selection[@]}" --tests -- --list "$suffix" 2> /dev/null |
            sed -n "s/^\(.*\): test\$/SKIPPED \1: ${needs_root[$suffix]}/p"
    done | tee "$logs/skipped"
    if [[ -s $logs/skipped && ${CI:-} == true ]]; then
        echo "tests were skipped and CI=true; run ./test.sh as root" >&2
        return 1
    fi
}

# Runs the selected tests whose names contain one of the arguments, or all of them.
run_tests() {
    local filters=("$@" --skip _needs_mongodb) suffix status=0
    if [[ $(id -u) -ne 0 ]]; then
        for suffix in "${!needs_root[@]}"; do filters+=(--skip "$suffix"); done
        list_skipped || status=1
    fi
    if cargo nextest --version > /dev/null 2>&1; then
        # Three slots per core, as .config/nextest.toml assumes. The limit bounds the memory of database servers.
        local -x NEXTEST_TEST_THREADS="${NEXTEST_TEST_THREADS:-$((3 * ($(nproc) < 16 ? $(nproc) : 16)))}"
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

# Succeeds if Node.js has at least this major version.
has_node() {
    node -e "process.exit(parseInt(process.versions.node) >= $1 ? 0 : 1)"
}

# The JavaScript client in Node and as a package, and the pages in Chromium against real processes.
browser() {
    if ! has_node 20; then
        echo "node $(node --version) is too old: install node 20 or later" >&2
        return 1
    fi
    npm --prefix clients/js ci --no-progress &&
        npm --prefix clients/js run types &&
        npm --prefix clients/js test &&
        npm --prefix clients/js run browser
}

# Plants faults in the JavaScript client, and fails unless its tests find each.
planted() {
    npm --prefix clients/js ci --no-progress && npm --prefix clients/js run planted
}

docs() {
    "$target/debug/docs" README.md docs/examples.md examples/{python,skirmish}/README.md \
        docs/guides/{tls,authentication,limits,deploy,operating,draining,raft}.md
}

site() {
    finish && npm --prefix clients/js ci --no-progress && node --test docs/site/tests/site.test.mjs
}

# The repository rules. The profile and the compiler are those of `build`, which reuses the result.
tidy() {
    cargo_linted test -q -p linkstead-tidy --tests --no-fail-fast
}

rust_checks() {
    stage fmt cargo fmt --all --check
    stage tidy tidy
}

static_lane() {
    stage tools install_packages "${static_packages[@]}"
    start lint tests/lint/run.sh
    rust_checks
    stage lint finish
}

build_and_test() {
    stop_if_failed
    stage packages install_packages "${common_packages[@]}" "${test_packages[@]}"
    stage build build "${selection[@]}" --lib --bins --tests
    stage clippy no_warnings
    stage tests run_tests
    stage doctests cargo_linted test "${selection[@]}" --doc
    stage template tests/scripts/new_game.sh "$target/debug/linkstead" prebuilt
    stage size python3 -B tests/scripts/prebuilt/code_size.py
}

quick_lane() {
    stage tools install_packages "${static_packages[@]}"
    rust_checks
    build_and_test
}

default_lane() {
    static_lane
    build_and_test
    # At the lowest priority, it uses the time in which other stages wait.
    start site nice -n 19 docs/site/build.sh --profile test
    stage browser browser
    stage docs docs
    stage site site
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
    filterset="all()"
    case $package in
        # These tests start the programs of other packages. `--examples` selects the features of a test build.
        linkstead-cli | linkstead-tests | linkstead-compat-tests) stage programs build "${programs[@]}" ;;
        linkstead-kit) selection+=(--all-features) ;;
        linkstead-bench) selection=("${release_features[@]}") ;;
    esac
    stage build build "${selection[@]}" --tests
    stage clippy no_warnings
    stage tests run_tests "${@:2}"
}

# Installs packages from conda-forge under a name, once, and prints the directory of their programs.
from_conda() {
    # Not in the target directory, which a server's user may be unable to reach.
    local prefix="${TMPDIR:-/tmp}/linkstead-$1-$UID"
    if [[ ! -d $prefix/bin ]] && ! micromamba create -qy -p "$prefix" -c conda-forge "${@:2}" >&2; then
        echo "failed to install $2 from conda-forge: install micromamba, or see docs/testing.md" >&2
        return 1
    fi
    echo "$prefix/bin"
}

# A short run of every benchmark. Not through `linkstead bench`, which would build them again without QUIC.
benchmarks() {
    local benchmark status=0 PATH="$PATH"
    # Colyseus needs a newer Node.js than Debian has, so it comes from conda-forge.
    if ! has_node 22; then
        PATH="$(from_conda node-22 nodejs=22):$PATH"
    fi
    for benchmark in "forward --baseline haproxy" txn "txn --backend postgres" "acquire --baseline redis" \
        "acquire --mode raft" "redirect --baseline nats" rank "flush --backend "{sled,redb,postgres,mysql} \
        "raft --baseline etcd" discovery; do
        "$target/release/linkstead-bench" $benchmark --seconds 0.2 --json || status=1
    done
    for benchmark in "acquire --workload memory --keys 100000" "connections --count 2000" "failover --rounds 2" \
        test-cluster "timers --count 20000 --seconds 1" "storm --sessions 500 --others 500 --seconds 1" \
        "overload --seconds 1 --workload cpu-20ms-2x" \
        "fanout --workload 100 --seconds 0.2" "presence --count 2000" \
        "restart --bots 50 --rate 50 --rounds 1 --seconds 1" "match --matches 10 --rounds 1 --seconds 1" \
        "control --store redis --seconds 1 --rounds 1" "transfer --accounts 10000 --seconds 1" \
        "memory --accounts 10000 --seconds 1" "capacity --workload 2x1000 --seconds 1" \
        "scale --sessions 20000 --seconds 0.5" "growth --providers 20 --seconds 5" \
        "fanout --baseline colyseus --seconds 0.5" \
        "query --count 10000 --seconds 0.5" "kit --count 1000 --seconds 0.5" \
        "match --workload network --seconds 1"; do
        "$target/release/linkstead-bench" $benchmark --json || status=1
    done
    return $status
}

# The tests of the benchmarks, which run some at their smallest size and check their rows.
bench_tests() {
    local selection=("${release_features[@]}") filterset="all()"
    build "${selection[@]}" --tests && no_warnings && run_tests
}

# A provider without the mesh, with and without database backends, and the CLI without the example games.
feature_sets() {
    record_warnings cargo_linted test -p linkstead --no-default-features --test alone &&
        record_warnings cargo clippy -p linkstead --no-default-features --features postgres,mysql &&
        record_warnings cargo clippy -p linkstead --no-default-features --features mongodb &&
        record_warnings cargo clippy -p linkstead --no-default-features --features data &&
        record_warnings cargo clippy -p linkstead --no-default-features --features quic &&
        record_warnings cargo clippy -p linkstead-c --features quic &&
        record_warnings cargo clippy -p linkstead-cli --no-default-features &&
        kit_parts &&
        no_warnings
}

# Each part of the kit without the others.
kit_parts() {
    local part
    for part in "" accounts passwords external friends guilds parties chat mail economy purchases leaderboards seasons \
        external-core purchases-core seasons-core rewards counters quests loot energy segments saves analytics push; do
        record_warnings cargo clippy -p linkstead-kit --no-default-features --features "$part" || return
    done
}

# Runs the backend tests, except those that the arguments skip.
backend_tests() {
    local filters=(backends:: "$@" --skip _needs_mongodb)
    [[ $(id -u) -eq 0 ]] || filters+=(--skip _needs_mount)
    cargo_linted test --package linkstead-tables "${release_features[@]}" --test it -- "${filters[@]}"
}

# The backend tests with MySQL 8 in place of MariaDB. Debian has no MySQL, so it comes from conda-forge.
mysql_8() {
    local mysqld
    mysqld="${LINKSTEAD_TEST_MYSQLD:-$(from_conda mysql-8 mysql-server=8)/mysqld}" || return
    LINKSTEAD_TEST_MYSQLD="$mysqld" backend_tests --skip postgres --skip local:: --skip faults::
}

through_pgbouncer() {
    LINKSTEAD_TEST_PGBOUNCER=1 backend_tests --skip mariadb --skip local:: --skip faults:: --skip tls::
}

# The tests that need MongoDB, and those that run on any database server. The faults need eleven processes each.
mongodb() {
    local -x LINKSTEAD_TEST_MONGODB="${LINKSTEAD_TEST_MONGODB:-$(from_conda mongodb-8 mongodb=8.0)}"
    build "${selection[@]}" --lib --bins --tests && no_warnings &&
        rounds 1 database::mongodb:: &&
        rounds 1 --test-threads 2 --skip cluster_faults _needs_mongodb scenarios:: unfinished_import different_database \
            visible_to_other_processes from_one_storage_to_the_next &&
        rounds 1 --test-threads 1 cluster_faults &&
        "$target/debug/linkstead-bench" transfer --backend mongodb --workload uniform --accounts 2000 --seconds 1 --json
}

deploy_files() {
    build_programs && tests/scripts/deploy.sh "$target/debug"
}

# Installations, upgrades from the previous chart and rollbacks with Helm 3 and 4. deploy.sh uses the same Kubernetes.
helm_releases() {
    local kubernetes etcd helm_3
    kubernetes=$(from_conda kubernetes kubernetes-helm kubernetes-server docker-compose) &&
        etcd=$(from_conda etcd etcd) && helm_3=$(from_conda helm-3 kubernetes-helm=3) &&
        PATH="$kubernetes:$etcd:$PATH" python3 -B tests/scripts/deploy/releases.py "$helm_3/helm" "$kubernetes/helm"
}

# Builds one program of an earlier commit into $target/earlier/debug. The commits share their dependencies.
build_earlier() {
    local commit="$1" program="$2" source="$target/earlier/$1"
    [[ -x $target/earlier/debug/$program ]] && return
    mkdir -p "$source" && git archive "$commit" | tar -xC "$source" &&
        (cd "$source" && cargo build --locked --workspace --bin "$program" --target-dir "$target/earlier")
}

# A provider of release 0.1.1 beside one with a commit log. LINKSTEAD_TEST_EARLIER names a directory with its `bazaar`.
earlier_release() {
    local programs="${LINKSTEAD_TEST_EARLIER:-$target/earlier/debug}"
    [[ -x $programs/bazaar ]] || build_earlier 8e0f179 bazaar || return
    build_programs &&
        pg_virtualenv -t python3 -B tests/scripts/deploy/earlier_release.py "$target/debug" "$programs"
}

# A provider of release 0.1.2 beside one with dependent records.
previous_release() {
    build_earlier d35d10e cards && build_programs &&
        pg_virtualenv -t python3 -B tests/scripts/deploy/previous_release.py "$target/debug" "$target/earlier/debug"
}

# Runs the lints, tests and conformance suite of one SDK. Its script installs the language's tools.
sdk() {
    build_programs && "clients/$1/test.sh" "$target/debug"
}

# A C#, a Lua and a browser client in a rolling restart. It uses the files that the SDKs' scripts leave behind.
chat() {
    npm --prefix clients/js ci --no-progress &&
        CSHARP_CHAT="mono '$target/csharp/Chat.exe'" LUA_CHAT="lua5.4 clients/lua/conformance/chat.lua" \
            LUA_PATH="clients/lua/?.lua;$target/lua/?.lua;;" node --test clients/js/release/chat.test.js
}

# A C++ program, a LÖVE game and a browser duel in a rolling restart. It also uses the files of the SDKs' scripts.
duel() {
    npm --prefix clients/js ci --no-progress &&
        CPP_DUEL="$target/c/duel" LUA_PATH="$PWD/clients/lua/?.lua;$target/lua/?.lua;;" node --test clients/js/release/duel.test.js
}

# The default timeouts of all SDKs. It also uses the files of the SDKs' scripts.
sdk_limits() {
    npm --prefix clients/js ci --no-progress && node --test clients/js/release/limits.test.js
}

# The JavaScript client without the web's globals, over a mock of WeChat, and compiled in Babel's loose mode.
mini_game() {
    build_programs &&
        npm --prefix clients/js ci --no-progress && node --test clients/js/release/mini-game.test.js
}

# The tutorial with the real cargo, from an empty build directory.
tutorial() {
    build_programs && npm --prefix clients/js ci --no-progress &&
        TUTORIAL_CARGO=real node --test --test-reporter=spec clients/js/browser/tutorial.test.js
}

# A draft of a release, with this lane's CLI, and the quick start of each package.
release_packages() {
    local helm dotnet
    helm=$(from_conda helm-3 kubernetes-helm=3) && dotnet=$(from_conda dotnet dotnet-sdk=10) || return
    local -x DOTNET_ROOT="${dotnet%/bin}/lib/dotnet"
    local PATH="$helm:$DOTNET_ROOT:$PATH"
    install_packages cmake:cmake zip:zip && LINKSTEAD_CLI="$target/release/linkstead" ./release.sh --draft &&
        build_programs && tests/scripts/packages.sh "$target/debug"
}

release_lane() {
    selection=(--workspace "${bench_features[@]}")
    stage packages install_packages "${common_packages[@]}" "${bench_packages[@]}" "${pooler_packages[@]}" \
        "${deploy_packages[@]}" "${browser_packages[@]}"
    stage build build_release
    stage up "$target/release/linkstead" up --base-port 0 --bots 200 --seconds 10 --json
    stage bench benchmarks
    stage callgrind "$target/release/linkstead-bench" txn --callgrind --json
    stage benchtests bench_tests
    stage mysql mysql_8
    stage pgbouncer through_pgbouncer
    stage mongodb mongodb
    stage features feature_sets
    stage deploy deploy_files
    stage helm helm_releases
    stage earlier earlier_release
    stage previous previous_release
    stage c sdk c
    stage cbench clients/c/bench/run.sh "$target/debug"
    stage csharp sdk csharp
    stage lua sdk lua
    stage planted planted
    stage minigame mini_game
    stage chat chat
    stage duel duel
    stage limits sdk_limits
    stage new tests/scripts/new_game.sh "$target/release/linkstead" cold
    stage tutorial tutorial
    stage dist release_packages
    stage install tests/scripts/install.sh
}

# Runs the tests whose names contain one of the further arguments, for this many rounds.
rounds() {
    LINKSTEAD_KILL_ROUNDS="$1" cargo_linted test -q "${selection[@]}" --tests -- "${@:2}" | tee "$logs/rounds" &&
        # A renamed test must not turn the stage into a no-op.
        grep -q '^test result: ok. [1-9]' "$logs/rounds"
}

release_bench() {
    build_release -q && "$target/release/linkstead-bench" "$@"
}

# Half an hour of transfers between two million accounts. Fails if the provider's memory misses a target.
soak() {
    release_bench memory --workload redb --accounts 2000000 --seconds 1800 --json |
        tee "$logs/soak" && ! grep -q '"met":false' "$logs/soak"
}

# The example games' bots in a whole simulated cluster, with faults.
simulate() {
    local game status=0
    build_release -q -p bazaar -p cards -p skirmish -p village || return
    for game in bazaar cards skirmish village; do
        "$target/release/$game" simulate --seeds "${LINKSTEAD_SIMULATE_SEEDS:-0..2000}" --keep-going || status=1
        "$target/release/$game" simulate --seeds 0..100 --twice || status=1
    done
    return $status
}

long_lane() {
    local setting
    stage packages install_packages "${common_packages[@]}" "${test_packages[@]}"
    stage build build "${selection[@]}" --lib --bins --tests
    stage kills rounds 1000 acknowledged_entries_survive_kill_9
    stage power rounds 100 survives_power_loss survive_power_loss
    stage disks rounds 200 a_disk_that_fills_up a_full_disk_ends_a_member
    stage kit rounds 50 kit_invariants_hold ledger_invariants_hold
    stage economy pg_virtualenv -t python3 -B tests/scripts/deploy/economy.py "$target/debug" "${LINKSTEAD_ECONOMY_SECONDS:-600}"
    stage restarts rounds 100 survives_global_cache_restarts
    stage zones rounds 10 crossings_survive_kills
    for setting in leads reclaims reconnects moves writeback views indexes dependents; do
        stage "$setting" "$target/debug/sim" --records="$setting" --seeds 0..200
    done
    stage simulate simulate
    # Not through nextest, which ends a test after five minutes.
    LINKSTEAD_CONTROL_SEEDS=0..500 stage control rounds 1 calls_run_once_and_ownership
    stage failover release_bench failover --rounds 50
    stage soak soak
    stage fuzz "$target/debug/fuzz" --seconds 20
    stage mutants tests/scripts/mutants.sh
}

if ! command -v cargo > /dev/null; then
    echo "cargo is missing: install Rust (stable) with rustup, then run this again" >&2
    exit 1
fi
case "${1:-all}" in
    -h | --help) echo "$usage" && exit ;;
    all) run_lane default_lane "${@:2}" ;;
    static | quick | release | long) run_lane "$1_lane" "${@:2}" ;;
    *) package_lane "$@" ;;
esac
report
