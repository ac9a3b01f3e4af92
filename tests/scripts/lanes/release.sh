# The release lane of test.sh. Sourced, not executed.

# The baselines of the benchmarks, and the instruction counter.
bench_packages=(nats-server:nats-server etcd-server:etcd valgrind:valgrind iproute2:ip)

# The connection pooler that the backend tests also run through.
pooler_packages=(pgbouncer:pgbouncer)

# The programs that deploy/ configures. The Kubernetes tools come from conda-forge.
deploy_packages=(prometheus:promtool nginx-light:nginx libnginx-mod-stream:/usr/lib/nginx/modules/ngx_stream_module.so)

# The benchmarks bring the MongoDB driver through their features.
bench_features=(--features linkstead-bench/mongodb,linkstead-bench/quic)
# Gives a build of one package the features of the stage `mongodb`.
release_features=(--package linkstead-workspace-hack --package linkstead-bench "${bench_features[@]}")

# Builds only the programs. `--examples` selects the features of a test build.
build_programs() {
    cargo_linted build --profile test "${selection[@]}" --bins --examples
}

# Runs a program of the one release build, which has the features of release.sh.
released() {
    cargo build --release -p linkstead-cli -p linkstead-bench \
        --features linkstead-bench/quic --features=linkstead-cli/{mongodb,otlp,quic} &&
        "$target/release/$1" "${@:2}"
}

# The bots of the template, on two gateways and two providers of the release build.
bots() {
    local game=$target/tmp/bots/my-game
    rm -rf "${game%/*}" && mkdir -p "${game%/*}" && released linkstead new "$game" --language none &&
        (cd "$game" && "$target/release/linkstead" dev --base-port 0 --linkds 2 --providers 2 --bots 200 --seconds 10 --json)
}

# Plants faults in the JavaScript client, and fails unless its tests find each.
planted() {
    npm --prefix clients/js ci --no-progress && npm --prefix clients/js run planted
}

# Installs packages from conda-forge under a name, once, and prints the directory of their programs.
from_conda() {
    # Not in the target directory, which a server's user may be unable to reach.
    local prefix="${TMPDIR:-/tmp}/linkstead-$1-$UID"
    if [[ ! -f $prefix/installed ]]; then
        rm -rf "$prefix"
        if ! micromamba create -qy -p "$prefix" -c conda-forge "${@:2}" >&2; then
            echo "failed to install $2 from conda-forge: install micromamba, or see docs/testing.md" >&2
            return 1
        fi
        touch "$prefix/installed"
    fi
    echo "$prefix/bin"
}

# A short run of every benchmark. Not through `linkstead bench`, which would build them again without QUIC.
benchmarks() {
    local benchmark status=0
    released linkstead --version || return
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
        "fanout --baseline colyseus --seconds 0.5" "colyseus --matches 4 --seconds 2" \
        "query --count 10000 --seconds 0.5" "kit --count 1000 --seconds 0.5" \
        "script --accounts 10000 --publications 10 --seconds 0.5" \
        "match --workload network --seconds 1"; do
        "$target/release/linkstead-bench" $benchmark --json || status=1
    done
    return $status
}

# The tests of the benchmarks, which run some at their smallest size and check their rows.
bench_tests() {
    local selection=("${release_features[@]}")
    build "${selection[@]}" --tests && no_warnings && run_tests
}

# A provider without the mesh, with and without database backends, and the program with its default features.
feature_sets() {
    record_warnings cargo_linted test -p linkstead --no-default-features --test alone &&
        record_warnings cargo clippy -p linkstead --no-default-features --features postgres,mysql &&
        record_warnings cargo clippy -p linkstead --no-default-features --features mongodb &&
        record_warnings cargo clippy -p linkstead --no-default-features --features data &&
        record_warnings cargo clippy -p linkstead --no-default-features --features quic &&
        record_warnings cargo clippy -p linkstead --no-default-features --features serve &&
        record_warnings cargo clippy -p linkstead --no-default-features --features dev &&
        record_warnings cargo clippy -p linkstead-c --features quic &&
        record_warnings cargo clippy -p linkstead-cli &&
        record_warnings cargo clippy -p linkstead-server --no-default-features &&
        record_warnings cargo clippy -p linkstead-script &&
        kit_parts &&
        no_warnings
}

# Each part of the kit without the others.
kit_parts() {
    local part
    for part in "" accounts passwords external friends guilds parties chat mail economy purchases leaderboards seasons \
        external-core purchases-core seasons-core rewards counters quests loot energy segments saves analytics push \
        unverified unverified,leaderboards unverified,counters unverified,energy relay; do
        record_warnings cargo clippy -p linkstead-kit --no-default-features --features "$part" || return
    done
}

# Fails unless the tests of crates/mesh run 98 % of its lines, and lists the others. It builds in $target/llvm-cov-target.
mesh_coverage() {
    local llvm tools
    # The format of a profile changes with the major version of LLVM.
    llvm=$(rustc --version --verbose | sed -n 's/^LLVM version: \([0-9]*\).*/\1/p')
    tools=$(from_conda "coverage-$llvm" cargo-llvm-cov "llvm-tools=$llvm") || return
    LLVM_COV="$tools/llvm-cov" LLVM_PROFDATA="$tools/llvm-profdata" \
        "$tools/cargo-llvm-cov" llvm-cov --locked --package linkstead-mesh --show-missing-lines --fail-under-lines 98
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
    local selection=(--workspace "${bench_features[@]}")
    local -x LINKSTEAD_TEST_MONGODB="${LINKSTEAD_TEST_MONGODB:-$(from_conda mongodb-8 mongodb=8.0)}"
    build "${selection[@]}" --lib --bins --tests && no_warnings &&
        rounds 1 database::mongodb:: &&
        rounds 1 --test-threads 2 --skip cluster_faults _needs_mongodb scenarios:: unfinished_import different_database \
            visible_to_other_processes from_one_storage_to_the_next &&
        rounds 1 --test-threads 1 cluster_faults &&
        "$target/debug/linkstead-bench" transfer --backend mongodb --workload uniform --accounts 2000 --seconds 1 --json
}

# `check-config` accepts MongoDB only with its driver.
deploy_files() {
    local selection=(--workspace "${bench_features[@]}")
    build "${selection[@]}" --bins --examples && tests/scripts/deploy.sh "$target/debug"
}

# Installations, upgrades from the previous chart and rollbacks with Helm 3 and 4. deploy.sh uses the same Kubernetes.
helm_releases() {
    local kubernetes etcd helm_3
    kubernetes=$(from_conda kubernetes kubernetes-helm kubernetes-server docker-compose) &&
        etcd=$(from_conda etcd etcd) && helm_3=$(from_conda helm-3 kubernetes-helm=3) &&
        PATH="$kubernetes:$etcd:$PATH" python3 -B tests/scripts/deploy/releases.py "$helm_3/helm" "$kubernetes/helm"
}

# Builds the programs of the last release, once, and prints their directory. LINKSTEAD_TEST_PREVIOUS names one that has them.
previous_programs() {
    local commit=1859de7
    local source="$target/previous/$commit"
    local programs="${LINKSTEAD_TEST_PREVIOUS:-$source/target/debug}"
    if [[ -z ${LINKSTEAD_TEST_PREVIOUS:-} && ! -f $source/built ]]; then
        mkdir -p "$source" && git archive "$commit" | tar -xC "$source" &&
            (cd "$source" && LINKSTEAD_COMMIT=$commit cargo build --locked --workspace --target-dir target \
                --bin linkstead --bin linkstead-server >&2) &&
            touch "$source/built" || return
    fi
    echo "$programs"
}

# Replaces each node of a cluster of the last release while bots play, and then each member of its Raft groups.
upgrade() {
    local previous
    previous=$(previous_programs) && build_programs &&
        pg_virtualenv -t python3 -B tests/scripts/deploy/rolling_upgrade.py "$target/debug" "$previous" &&
        python3 -B tests/scripts/deploy/raft_upgrade.py "$target/debug" "$previous"
}

# Runs the lints, tests and conformance suite of one SDK. Its script installs the language's tools.
sdk() {
    build_programs && "clients/$1/test.sh" "$target/debug"
}

c_benchmark() {
    build_programs && clients/c/bench/run.sh "$target/debug"
}

# A C#, a Lua and a browser client in a rolling restart. It uses the files that the SDKs' scripts leave behind.
chat() {
    build_programs && npm --prefix clients/js ci --no-progress &&
        CSHARP_CHAT="mono '$target/csharp/Chat.exe'" LUA_CHAT="lua5.4 clients/lua/conformance/chat.lua" \
            LUA_PATH="clients/lua/?.lua;$target/lua/?.lua;;" node --test clients/js/release/chat.test.js
}

# A C++ program, a LÖVE game and a browser duel in a rolling restart. It also uses the files of the SDKs' scripts.
duel() {
    build_programs && npm --prefix clients/js ci --no-progress &&
        CPP_DUEL="$target/c/duel" LUA_PATH="$PWD/clients/lua/?.lua;$target/lua/?.lua;;" node --test clients/js/release/duel.test.js
}

# The default timeouts of all SDKs. It also uses the files of the SDKs' scripts.
sdk_limits() {
    build_programs && npm --prefix clients/js ci --no-progress && node --test clients/js/release/limits.test.js
}

# The JavaScript client without the web's globals, over a mock of WeChat, and compiled in Babel's loose mode.
mini_game() {
    build_programs &&
        npm --prefix clients/js ci --no-progress && node --test clients/js/release/mini-game.test.js
}

# A new project and the tutorial use the real cargo, and share their builds of the framework.
new_project() {
    build_programs &&
        CARGO_BUILD_BUILD_DIR="$target/projects" tests/scripts/new_game.sh "$target/debug/linkstead" cargo
}

tutorial() {
    build_programs && npm --prefix clients/js ci --no-progress &&
        CARGO_BUILD_BUILD_DIR="$target/projects" node --test --test-reporter=spec clients/js/release/tutorial.test.js
}

# Runs release.sh with the release build, or with the program that LINKSTEAD_CLI names.
draft() {
    [[ -n ${LINKSTEAD_CLI:-} ]] || released linkstead --version || return
    LINKSTEAD_CLI="${LINKSTEAD_CLI:-$target/release/linkstead}" ./release.sh "$@"
}

# The ready server from its archive and its npm packages, and the page of its template in Chromium.
ready_server() {
    draft --programs && npm --prefix clients/js ci --no-progress &&
        node --test --test-reporter=spec clients/js/release/server.test.js
}

# The same tests as in the system lane, with the release build and many seeds.
typescript_seeds() {
    released linkstead --version && build_programs &&
        LINKSTEAD_TEST_PROGRAMS="$target/release" LINKSTEAD_TEST_SEEDS=200 typescript
}

# Popular npm packages in a script and in Node.
npm_packages() {
    build_programs && npm --prefix clients/js ci --no-progress &&
        node --test --test-reporter=spec clients/js/release/packages.test.js
}

# can_build_for TARGET: installs the tools and Rust's library for another system, and fails if one is unavailable.
can_build_for() {
    mkdir -p "$target/platforms" && install_packages "${cross_packages[@]}" && use_target "$1"
}

# A draft of a release, with this lane's builds, and the quick start of each package. It leaves out a system whose tools
# or libraries are missing, and lists it in the report. Any other failure of a build fails the stage.
release_packages() {
    local helm dotnet system others=()
    helm=$(from_conda helm-3 kubernetes-helm=3) && dotnet=$(from_conda dotnet dotnet-sdk=10) || return
    local -x DOTNET_ROOT="${dotnet%/bin}/lib/dotnet"
    local PATH="$helm:$DOTNET_ROOT:$PATH"

    for system in "$arm" "$windows"; do
        if ! can_build_for "$system"; then
            echo "SKIPPED dist: the packages for $system, because its tools or Rust's library for it are missing" |
                tee -a "$logs/skipped"
            continue
        fi
        [[ $system != "$windows" ]] || prepare_wine || return
        cross_build "$system" || return
        others+=("$system")
    done

    install_packages cmake:cmake zip:zip &&
        LINKSTEAD_CROSS_BUILDS="$target/platforms" LINKSTEAD_OTHER_PLATFORMS="${others[*]}" draft --draft &&
        build_programs && tests/scripts/packages.sh "$target/debug"
}

release_lane() {
    # The whole lane needs the build with the benchmarks anyway. Single stages reuse that of the system lane.
    [[ ${#selected[@]} -gt 0 ]] || selection=(--workspace "${bench_features[@]}")
    stage packages install_packages "${common_packages[@]}" "${bench_packages[@]}" "${pooler_packages[@]}" \
        "${deploy_packages[@]}" "${browser_packages[@]}"
    stage bots bots
    stage bench benchmarks
    stage callgrind released linkstead-bench txn --callgrind --json
    stage benchtests bench_tests
    stage mysql mysql_8
    stage pgbouncer through_pgbouncer
    stage mongodb mongodb
    stage features feature_sets
    stage coverage mesh_coverage
    stage deploy deploy_files
    stage helm helm_releases
    stage upgrade upgrade
    stage c sdk c
    stage cbench c_benchmark
    stage csharp sdk csharp
    stage lua sdk lua
    stage planted planted
    stage minigame mini_game
    stage chat chat
    stage duel duel
    stage limits sdk_limits
    stage new new_project
    stage tutorial tutorial
    stage server ready_server
    stage scripts typescript_seeds
    stage npm npm_packages
    stage site docs/site/build.sh
    stage platforms platforms
    stage dist release_packages
    stage install tests/scripts/install.sh
}
