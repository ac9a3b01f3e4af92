#!/usr/bin/env bash
# test.sh BIN_DIR: builds and installs the library, lints the SDK, and runs its tests, its guide, a duel and the
# conformance suite under AddressSanitizer. gcc links the shared library, and clang the static one.
# BIN_DIR has `conformance`, `conformance-game` and `cards`. The programs `duel` and `driver` stay in target/c.
# With UPDATE_HEADER=1, it only writes the C header.
set -euo pipefail
source "$(dirname "$0")/common.sh"

cbindgen_version=0.29.4
header=$sdk/include/linkstead/linkstead.h
guide=$root/docs/guides/c.md
project=$scratch/project
# The conformance game's authenticator accepts this token.
export PASSWORD="sésame 芝麻"

# Debian's cbindgen predates edition 2024. As a dependency of the crate, it would slow every build of the workspace.
generate_header() {
    local tools=$target/c-tools/cbindgen-$cbindgen_version
    [[ -x $tools/bin/cbindgen ]] || cargo install --quiet --locked --debug --root "$tools" "cbindgen@$cbindgen_version"
    "$tools/bin/cbindgen" --quiet --config "$sdk/cbindgen.toml" "$sdk/src/lib.rs"
}

# Prints the code blocks of one language in one section of the guide.
blocks() {
    awk -v fence="\`\`\`$1" -v section="## $2" '
        /^## / { is_wanted = $0 == section }
        /^```/ { inside = is_wanted && $0 == fence; next }
        inside' "$guide"
}

copy_project() {
    mkdir "$project"
    cp "$sdk"/tests/* "$sdk"/conformance/* "$sdk"/examples/* "$sdk/.clang-tidy" "$project"
    "$bin/conformance-game" types cpp > "$project/conformance_game.hpp"
    "$bin/cards" types cpp > "$project/cards.hpp"
    blocks cpp "Quick start" > "$project/quick_start.cpp"
    blocks cpp "Requests, views and data tables" > "$project/tour.cpp"
    blocks cpp "Packets" > "$project/cursors.cpp"
    blocks c "From C" > "$project/guest.c"
    (($(grep -c . "$project/quick_start.cpp") <= 10)) || { echo "the quick start has over ten lines" >&2 && exit 1; }
}

# build NAME C_COMPILER CXX_COMPILER LINKAGE
build() {
    CC=$2 CXX=$3 cmake -S "$project" -B "$scratch/$1" -DCMAKE_PREFIX_PATH="$scratch/prefix" -DLINKAGE="$4" > /dev/null
    cmake --build "$scratch/$1" --parallel 2 > /dev/null
}

lint() {
    diff -u "$header" <(generate_header) || { echo "the header is out of date: set UPDATE_HEADER=1" >&2 && exit 1; }
    (cd "$sdk" && find . -name '*.[ch]pp' ! -name tree.hpp -o -name '*.c' | xargs clang-format --dry-run --Werror)
    (cd "$project" && echo misuse.c {units,driver,duel}.cpp | xargs -n 1 -P 2 clang-tidy --quiet -p "$scratch/clang")
}

# The second run of the quick start must reach the same account.
run_programs() (
    cd "$scratch/$1"
    timeout 120 ./units
    timeout 120 ./exceptions
    timeout 120 ./misuse "tcp://$game"
    timeout 120 ./live "tcp://$game" "tcp://$cards"
    timeout 60 ./quick_start "tcp://$cards" | grep '^logged in as .' > first
    timeout 60 ./quick_start "tcp://$cards" | diff - first
    timeout 60 ./tour "tcp://$cards" | diff - <(blocks text "Requests, views and data tables")
    read -ra flags < <(pkg-config --cflags --libs linkstead)
    "$1" -Wall -Wextra -Werror -o guest "$project/guest.c" "${flags[@]}"
    timeout 60 ./guest "tcp://$cards" | diff - first
)

# A development cluster serves plaintext, so TLS ends at socat. Sets `port`.
start_tls() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -keyout tls.key -out tls.pem \
        -addext subjectAltName=DNS:localhost -addext basicConstraints=CA:FALSE 2> /dev/null
    socat -d -d OPENSSL-LISTEN:0,bind=127.0.0.1,fork,cert=tls.pem,key=tls.key,verify=0 "TCP:$1" 2> socat.log &
    port=$(await_log socat.log 'listening on .*:\K\d+')
}

# Two guests must see the same ten lines and six moves. The system's roots must not accept the test's certificate.
run_duel() {
    start_tls "$cards"
    timeout 120 gcc/duel "tls://localhost:$port" tls.pem Lanterns ann 5 10 20 live > ann &
    timeout 120 clang/duel "tls://localhost:$port" tls.pem Lanterns bob 5 10 20 live > bob
    wait $!
    diff <(grep ^said ann) <(grep ^said bob)
    diff <(grep ^played ann | sort) <(grep ^played bob | sort)
    diff <(grep ^said ann | cut -d ' ' -f 3 | sort) <(printf '%s\n' {ann,bob}-{0..4})
    (($(grep -c ^played ann) == 6))
    grep -h ^result ann bob | sort | xargs | grep -xE 'result (lost result won|drawn result drawn)'
    (timeout 60 gcc/duel "tls://localhost:$port" - Lanterns eve 0 0 0 - 2>&1 || true) | grep 'failed to verify'
}

if [[ ${UPDATE_HEADER:-} == 1 ]]; then
    generate_header > "$scratch/header" && cp "$scratch/header" "$header"
    exit
fi
install_packages cmake make g++ clang clang-format clang-tidy libclang-rt-dev pkg-config socat openssl ca-certificates
install_library --features quic
copy_project
build gcc gcc g++ shared
build clang clang clang++ static
cp "$scratch"/clang/{duel,driver} "$out"
lint
cd "$scratch"
start_game conformance-game --set linkd.auth=module
game=$address
start_game cards
cards=$address
run_programs gcc
run_programs clang
run_duel
"$bin/conformance" --row "C and C++" --transport tcp -- "$scratch/gcc/driver"
"$bin/conformance" --row "C and C++" --transport tls -- "$scratch/clang/driver"
"$bin/conformance" --row "C and C++" --transport quic -- "$scratch/clang/driver"
