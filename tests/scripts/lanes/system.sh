# The system lane of test.sh. Sourced, not executed.

# Also the tools of the docs' commands, the servers that tests start, and the tools that confine and kill them.
common_packages=("${static_packages[@]}" curl:curl postgresql:postgres mariadb-server:mariadbd
    mariadb-client:mariadb redis-server:redis-server haproxy:haproxy util-linux:setpriv procps:pkill)
browser_packages=(chromium:chromium)
# The browser test, wrong clocks, network namespaces with packet loss, power cuts on a loop device, and an SMTP server.
test_packages=("${browser_packages[@]}" faketime:faketime iproute2:ip nftables:nft
    e2fsprogs:mkfs.ext4 xfsprogs:xfs_io python3-aiosmtpd:/usr/lib/python3/dist-packages/aiosmtpd)
# The tests that the quick lane leaves out.
run_system_tests() {
    local filterset
    if has_nextest; then
        filterset="$(printf 'package(=%s) | ' "${system_packages[@]}")$(printf 'test(~%s) | ' "${system_tests[@]}")none()"
        run_tests
        return
    fi

    local status=0 selection=("${quick_selection[@]}")
    run_tests "${system_tests[@]}" || status=1
    selection=(--package linkstead-workspace-hack "${system_packages[@]/#/--package=}")
    run_tests && return $status
}

# A copy of the list records that they are installed. A second `npm ci` would remove them under a stage that runs beside.
js_modules() {
    local installed=clients/js/node_modules/installed.json
    cmp -s clients/js/package-lock.json $installed ||
        { npm --prefix clients/js ci --no-progress && cp clients/js/package-lock.json $installed; }
}

system_tools() {
    install_packages "${common_packages[@]}" "${test_packages[@]}" && js_modules
}

# The JavaScript client in Node and as a package, and the pages in Chromium against real processes.
browser() {
    js_modules &&
        npm --prefix clients/js run types &&
        npm --prefix clients/js test &&
        npm --prefix clients/js run browser
}

# The TypeScript templates: their own tests, their pages, saves, publications and simulations.
typescript() {
    js_modules &&
        node --test --test-reporter=spec clients/js/release/typescript.test.js \
            clients/js/release/arena.test.js clients/js/release/test-kit.test.js clients/js/release/football.test.js
}

# `simulate` must find planted bugs. It runs in virtual time, so it can take the processor time that other stages leave.
detection() {
    nice node --test --test-reporter=spec clients/js/release/planted.test.js
}

# The stored games of the last release, on the ready server.
fixtures() {
    js_modules && node --test --test-reporter=spec tests/compat/scripts/fixtures.test.js
}

# The code blocks of the manual's pages, on the ready server.
blocks() {
    js_modules &&
        node --test --test-reporter=spec clients/js/release/blocks.test.js clients/js/release/settings.test.js
}

# The tutorial has its own test, and a Chinese page has the blocks of its English page.
docs() {
    "$target/debug/docs" $(git grep --untracked -lE '^ *```sh ci' -- '*.md' ':!*.zh-CN.md' ':!docs/tutorial')
}

# `cargo doc` would check every dependency again. A run of doctests gives rustdoc the libraries that are built.
rustdoc_built() {
    local -x LINKSTEAD_TEST_API="$target/api"
    rm -rf "$LINKSTEAD_TEST_API"
    RUSTDOC="$PWD/tests/scripts/prebuilt/api.sh" cargo_linted test --doc --no-fail-fast -p linkstead-workspace-hack \
        $(docs/site/packages.sh)
}

site() {
    is_selected rustdoc || rustdoc_built || return
    docs/site/build.sh --api "$target/api" &&
        js_modules && node --test docs/site/tests/site.test.mjs
}

system_lane() {
    stage packages system_tools
    stage build build "${selection[@]}" --lib --bins --tests
    stage clippy no_warnings

    # Each of these stages uses one core.
    start rustdoc rustdoc_built
    stage doctests cargo_linted test "${selection[@]}" --doc --no-fail-fast
    stage template tests/scripts/new_game.sh "$target/debug/linkstead" prebuilt
    stage size python3 -B tests/scripts/prebuilt/code_size.py
    finish

    stage tests run_system_tests
    stage pinned tests/scripts/seeds.py --build "$LINKSTEAD_TEST_BUILD" --pinned tests/seeds.txt

    start detection detection
    stage browser browser
    stage typescript typescript
    finish

    start steps node --test --test-reporter=spec clients/js/release/upgrade-steps.test.js
    stage fixtures fixtures
    stage blocks blocks
    finish

    start site site
    stage docs docs
    finish
}
