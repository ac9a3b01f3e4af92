# The seeds lane of test.sh. Sourced, not executed.

# One call of cargo would build each named target for every named package.
build_simulators() {
    local build=(cargo build --profile sim --message-format=json-render-diagnostics -p linkstead-workspace-hack)
    {
        "${build[@]}" -p linkstead-tests -p bazaar -p cards -p skirmish -p village --examples \
            --bin sim --bin bazaar --bin cards --bin skirmish --bin village &&
            "${build[@]}" -p linkstead-tests -p linkstead-consensus --test it &&
            cargo test "${build[@]:2}" -p linkstead -p linkstead-control --lib --no-run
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
    stage seeds search "$@"
}
