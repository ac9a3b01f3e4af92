# The stage `platforms` of the release lane: Windows under Wine, Arm Linux under qemu, and type checks of the rest.
# Sourced, not executed.

source tests/scripts/platforms/targets.sh

# The programs that release.sh packs, and a game with the whole kit and with data tables.
packed=(-p linkstead-cli -p linkstead-c)
checked=("${packed[@]}" -p cards)

prepare_platforms() {
    install_packages "${cross_packages[@]}" && use_target "$windows" && use_target "$arm" && prepare_wine
}

cross_cargo() {
    CARGO_TARGET_DIR="$target/platforms" cargo "$@"
}

cross_build() {
    local packages=("${packed[@]}")
    [[ $1 != "$windows" ]] || packages=("${checked[@]}")
    cross_cargo build --target "$1" "${packages[@]}" --message-format=json-render-diagnostics > "$target/platforms/$1.json"
}

# With all features of a release. The C dependencies are left out, since these targets have no C compiler here. Cargo
# cannot skip the build script of QuickJS, so that gets tools which only create their outputs.
type_check() {
    local tool="$PWD/tests/scripts/platforms/empty_output.sh"
    local -x "CC_${1//-/_}=$tool" "AR_${1//-/_}=$tool"
    use_target "$1" && record_warnings cross_cargo check --target "$1" "${checked[@]}" \
        --features=linkstead-cli/{mongodb,otlp,quic} --features=linkstead-c/quic \
        --config "target.$1.ring_core_0_17_14_.rustc-cfg=[]" --config "target.$1.mimalloc.rustc-cfg=[]" && no_warnings
}

check_workflow() {
    local programs
    programs=$(from_conda actionlint actionlint) && "$programs/actionlint" .github/workflows/*.yml
}

play_on_wine() {
    cross_build "$windows" && build "${selection[@]}" --bins --examples &&
        pg_virtualenv -t python3 -B tests/scripts/platforms/play.py --wine "$target/platforms/$windows/debug/linkstead.exe"
}

test_stores_on_wine() {
    CARGO_TARGET_X86_64_PC_WINDOWS_GNU_RUNNER=wine \
        cross_cargo test --target "$windows" -p linkstead-platform -p linkstead-store --tests -- --skip _needs_
}

play_on_qemu() {
    local linkstead=(qemu-aarch64 -L /usr/aarch64-linux-gnu "$target/platforms/$arm/debug/linkstead")
    local game=$target/tmp/arm/my-game
    local dev=(dev --base-port 0 --linkds 2 --providers 2 --bots 4 --seconds 3)
    # An emulated debug build is slow, and must not refuse logins for that.
    local -x LINKSTEAD_PROVIDER__OVERLOAD__THRESHOLD=10s LINKSTEAD_PROVIDER__OVERLOAD__OVERLOAD=20s

    cross_build "$arm" && rm -rf "${game%/*}" && mkdir -p "${game%/*}" && "${linkstead[@]}" new "$game" --language none &&
        (cd "$game" && "${linkstead[@]}" "${dev[@]}" &&
            "${linkstead[@]}" "${dev[@]}" --set provider.records.backend=sled --data-dir sled)
}

platforms() {
    local system status=0
    prepare_platforms || return

    check_workflow || status=1
    for system in "${checked_targets[@]}"; do type_check "$system" || status=1; done
    test_stores_on_wine || status=1
    play_on_wine || status=1
    play_on_qemu || status=1
    return $status
}
