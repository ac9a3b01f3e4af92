#!/usr/bin/env bash
# The test command of this repository. On a fresh Debian machine it installs what
# it needs, then runs every check; all of them run even when one fails.
#
#   ./test.sh          everything
#   ./test.sh quick    without clippy and without what needs a release build
#   ./test.sh long     only what gains by many rounds: kills, power cuts, full disks, seeds, lost leaders

set -euo pipefail
cd "$(dirname "$0")"

mode="${1:-all}"
if [[ $mode != all && $mode != quick && $mode != long ]]; then
    echo "usage: ./test.sh [quick|long]" >&2
    exit 2
fi
# rustup and Debian put programs where a bare PATH does not look.
export PATH="$PATH:$HOME/.cargo/bin:/usr/sbin:$(echo /usr/lib/postgresql/*/bin | tr " " :)"

names=()
seconds=()
verdicts=()
said="$(mktemp -d)"
trap 'rm -rf "$said"' EXIT

# Runs one stage and notes what it said, how long it took and how it ended.
stage() {
    local name="$1" start=$SECONDS verdict=ok
    shift
    printf '\n=== %s: %s\n' "$name" "$*"
    # Not a pipeline, which would wait for whatever a failed stage has left running.
    "$@" > >(tee "$said/$name") 2>&1 || verdict=FAILED
    names+=("$name")
    seconds+=($((SECONDS - start)))
    verdicts+=("$verdict")
}

# Debian packages and the program that shows each is there: a linker for cargo,
# git for the list of files, curl and Python for the pages, haproxy, redis, nats and etcd as the baselines of `bench forward`,
# `bench acquire`, `bench redirect` and `bench raft`, valgrind for `bench txn --callgrind`,
# PostgreSQL and MariaDB for records, with setpriv, unshare and pkill to run, confine and kill them,
# node and Chromium for the JavaScript client and the page, faketime for a clock that stands wrong,
# ip and nft for machines of their own and lines between them that lose what they are told to,
# mkfs.ext4 and xfs_io for a disk whose power is cut: those tests run as root.
packages() {
    local missing=() pair
    for pair in build-essential:cc git:git curl:curl python3:python3 haproxy:haproxy redis-server:redis-server nats-server:nats-server etcd-server:etcd valgrind:valgrind nodejs:node npm:npm chromium:chromium faketime:faketime \
        postgresql:postgres mariadb-server:mariadbd mariadb-client:mariadb util-linux:setpriv procps:pkill \
        iproute2:ip nftables:nft e2fsprogs:mkfs.ext4 xfsprogs:xfs_io; do
        command -v "${pair#*:}" > /dev/null || missing+=("${pair%:*}")
    done
    [[ ${#missing[@]} -eq 0 ]] && return 0
    if [[ $(id -u) -eq 0 ]] && command -v apt-get > /dev/null; then
        apt-get update -q &&
            DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends "${missing[@]}"
    else
        echo "missing Debian packages: ${missing[*]}; install them as root: apt-get install ${missing[*]}" >&2
        return 1
    fi
}

# Clippy compiles our own packages, so that nothing is built a second time only to be looked at. What it finds, and what the
# compiler does, is gathered here; the stage `clippy` fails when there is anything.
found="$said/lints"
linted() {
    "$@" 2>&1 | tee -a "$found"
}

clippy() {
    # A game with databases and without other providers; the one without either is tested.
    linted cargo build -p linkstead --no-default-features --features postgres,mysql && ! grep '^warning' "$found"
}

# The one build of tests, programs and planted faults: the stages after it start what stands in target/debug, since a
# build of fewer packages would choose other features and begin anew.
build() {
    linted cargo build --workspace --bins --tests
}

tests() {
    if cargo nextest --version > /dev/null 2>&1; then
        cargo nextest run --workspace --no-fail-fast
    else
        cargo test --workspace --tests --no-fail-fast
    fi
}

# A provider that is built to be alone.
alone() {
    linted cargo test -p linkstead --no-default-features --test alone
}

# A short look at each bench, and the instructions of a transaction, with the program that the pages had built.
bench() {
    local linkstead=(target/docs/release/linkstead bench)
    "${linkstead[@]}" forward --baseline haproxy --seconds 0.2 --json &&
        "${linkstead[@]}" txn --seconds 0.2 --json &&
        "${linkstead[@]}" txn --callgrind --json &&
        "${linkstead[@]}" acquire --baseline redis --seconds 0.2 --json &&
        "${linkstead[@]}" acquire --workload memory --keys 100000 --json &&
        "${linkstead[@]}" redirect --baseline nats --seconds 0.2 --json &&
        "${linkstead[@]}" rank --seconds 0.2 --json &&
        "${linkstead[@]}" flush --backend sled --seconds 0.2 --json &&
        "${linkstead[@]}" flush --backend redb --seconds 0.2 --json &&
        "${linkstead[@]}" flush --backend postgres --seconds 0.2 --json &&
        "${linkstead[@]}" flush --backend mysql --seconds 0.2 --json &&
        "${linkstead[@]}" txn --backend postgres --seconds 0.2 --json &&
        "${linkstead[@]}" raft --baseline etcd --seconds 0.2 --json &&
        "${linkstead[@]}" acquire --mode raft --seconds 0.2 --json &&
        "${linkstead[@]}" failover --rounds 2 --json
}

# The JavaScript client in node, and the tavern's page in Chromium against real processes.
# npm brings what the lock file lists.
browser() {
    if ! node -e 'process.exit(process.versions.node.split(".")[0] >= 20 ? 0 : 1)'; then
        echo "node $(node --version) is too old: install node 20 or later" >&2
        return 1
    fi
    npm --prefix clients/js ci --no-progress &&
        npm --prefix clients/js run types &&
        npm --prefix clients/js test &&
        npm --prefix clients/js run planted &&
        npm --prefix clients/js run browser
}

# The tests whose names contain one of the further arguments, for so many rounds.
rounds() {
    LINKSTEAD_KILL_ROUNDS="$1" cargo test -q --workspace --tests -- "${@:2}"
}

long() {
    local setting
    stage kills rounds 1000 what_a_log_acknowledged_survives_kill_9
    stage power rounds 100 survives_a_power_cut
    stage disks rounds 200 a_disk_that_fills_up a_full_disk_ends_a_member
    for setting in leads reclaims moves; do
        stage "$setting" target/debug/sim --records="$setting" --seeds 0..200
    done
    unset RUSTC_WORKSPACE_WRAPPER
    stage failover cargo run -q --release -- bench failover --rounds 50
}

report() {
    local index passed=0 failed=0
    # Once more, for who sees only the end of a long run.
    for index in "${!names[@]}"; do
        [[ ${verdicts[index]} == ok ]] && continue
        printf '\n=== %s FAILED, and ended with:\n' "${names[index]}"
        tail -n 30 "$said/${names[index]}"
    done
    printf '\n'
    for index in "${!names[@]}"; do
        printf '%-10s %5d s  %s\n' "${names[index]}" "${seconds[index]}" "${verdicts[index]}"
        if [[ ${verdicts[index]} == ok ]]; then passed=$((passed + 1)); else failed=$((failed + 1)); fi
    done
    printf '%-10s %5d s\n' total "$SECONDS"
    echo "$passed passed, $failed failed"
    [[ $failed -eq 0 ]]
}

stage packages packages
if ! command -v cargo > /dev/null; then
    echo "cargo is missing: install Rust (stable) with rustup, then run this again" >&2
    exit 1
fi
stage fmt cargo fmt --all --check
[[ $mode == quick ]] || export RUSTC_WORKSPACE_WRAPPER=clippy-driver
stage build build
if [[ $mode == long ]]; then
    long
    report
    exit
fi
stage tests tests
stage doctests cargo test --workspace --doc
stage fuzz target/debug/fuzz --seconds 2
stage alone alone
if [[ $mode == all ]]; then
    stage clippy clippy
    unset RUSTC_WORKSPACE_WRAPPER
    stage browser browser
    stage docs target/debug/docs --seconds 1800 README.md docs/start.md docs/guides/{tls,authentication,limits,deploy,operating,routing,raft}.md \
        examples/python/README.md
    stage bench bench
fi
report
