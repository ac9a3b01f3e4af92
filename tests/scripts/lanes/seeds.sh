# The seeds lane of test.sh. Sourced, not executed.

# One call of cargo would build each named target for every named package. `--benches` selects the unit tests of two
# libraries; `--lib` would add those of the workspace hack, and with them the CLI.
build_simulators() {
    local build=(cargo build --profile sim --message-format=json-render-diagnostics -p linkstead-workspace-hack)
    {
        "${build[@]}" -p linkstead-tests -p bazaar -p cards -p skirmish -p village --examples \
            --bin sim --bin test-game --bin bazaar --bin cards --bin skirmish --bin village &&
            "${build[@]}" -p linkstead-tests -p linkstead-consensus --test it &&
            "${build[@]}" -p linkstead-provider -p linkstead-control --benches
    } > "$target/sim-build.json"
}

search() {
    build_simulators && tests/scripts/seeds.py --build "$target/sim-build.json" "$@"
}

seeds_lane() {
    # A mistake in the arguments must not wait for the build.
    tests/scripts/seeds.py "$@" || exit 2
    [[ " $* " != *" -h "* && " $* " != *" --help "* ]] || exit 0

    stage tools install_packages "${static_packages[@]}"
    stage build build_simulators
    # A search in named simulators or seeds leaves it out.
    [[ ! $* =~ ^[0-9.]*$ ]] || stage bugs tests/scripts/farm_bugs.py "$target/sim/test-game"
    stage seeds search "$@"
}
