# The long lane of test.sh. Sourced, not executed.

# Runs the tests whose names contain one of the further arguments, for this many rounds.
rounds() {
    LINKSTEAD_KILL_ROUNDS="$1" cargo_linted test -q "${selection[@]}" --tests -- "${@:2}" | tee "$logs/rounds" &&
        # A renamed test must not turn the stage into a no-op.
        grep -q '^test result: ok. [1-9]' "$logs/rounds"
}

# Half an hour of transfers between two million accounts. Fails if the provider's memory misses a target.
soak() {
    released linkstead-bench memory --workload redb --accounts 2000000 --seconds 1800 --json |
        tee "$logs/soak" && ! grep -q '"met":false' "$logs/soak"
}

# The example games' bots in a whole simulated cluster, with faults.
simulate() {
    local game status=0
    build_simulators || return
    for game in bazaar cards skirmish village; do
        "$target/sim/$game" simulate --seeds "${LINKSTEAD_SIMULATE_SEEDS:-0..2000}" --keep-going || status=1
        "$target/sim/$game" simulate --seeds 0..100 --twice || status=1
    done
    return $status
}

long_lane() {
    stage packages install_packages "${common_packages[@]}" "${test_packages[@]}"
    stage build build "${selection[@]}" --lib --bins --tests
    stage kills rounds 1000 acknowledged_entries_survive_kill_9
    stage power rounds 100 survives_power_loss survive_power_loss
    stage disks rounds 200 a_disk_that_fills_up a_full_disk_ends_a_member
    stage kit rounds 50 kit_invariants_hold ledger_invariants_hold _few_times --nocapture
    stage economy pg_virtualenv -t python3 -B tests/scripts/deploy/economy.py "$target/debug" "${LINKSTEAD_ECONOMY_SECONDS:-600}"
    stage restarts rounds 100 survives_global_cache_restarts
    stage zones rounds 10 crossings_survive_kills seeds_survive_kills
    stage records search --seeds 0..200 records
    stage simulate simulate
    stage control search --seeds 0..500 control
    stage failover released linkstead-bench failover --rounds 50
    stage soak soak
    stage fuzz "$target/debug/fuzz" --seconds 20
    stage mutants tests/scripts/mutants.sh
}
