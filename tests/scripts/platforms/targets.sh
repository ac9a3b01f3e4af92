# Prepares cargo on Debian to build for other systems. Sourced, not executed; needs `from_conda` and $target.

windows=x86_64-pc-windows-gnu
arm=aarch64-unknown-linux-gnu
# Linking these needs the SDKs of Microsoft and Apple, so they are only type-checked.
checked_targets=(x86_64-pc-windows-msvc aarch64-apple-darwin)

cross_packages=(gcc-mingw-w64-x86-64-win32:x86_64-w64-mingw32-gcc wine:wine wine64:/usr/lib/wine/wine64
    gcc-aarch64-linux-gnu:aarch64-linux-gnu-gcc libc6-dev-arm64-cross:/usr/aarch64-linux-gnu/lib/libc.a
    qemu-user:qemu-aarch64)

# use_target TARGET: exports what `cargo --target TARGET` needs. A library of `rustup target add` is used if present.
use_target() {
    local variable sysroot flags=
    variable=CARGO_TARGET_$(tr a-z- A-Z_ <<< "$1")
    [[ $1 != "$arm" ]] || export "${variable}_LINKER=aarch64-linux-gnu-gcc"
    # MSVC gives the main thread 1 MiB, and MinGW twice that.
    [[ $1 != "$windows" ]] || flags=-Clink-arg=-Wl,--stack,1048576
    export "${variable}_RUSTFLAGS=$flags"
    [[ ! -d $(rustc --print target-libdir --target "$1") ]] || return 0

    sysroot=$target/platforms/sysroot-$(rust_version)
    export "${variable}_RUSTFLAGS=--sysroot=$sysroot${flags:+ $flags}"
    [[ -f $sysroot/lib/rustlib/$1/complete ]] || build_standard_library "$1" "$sysroot/lib/rustlib/$1"
}

rust_version() {
    rustc --version | cut -d ' ' -f 2
}

# build_standard_library TARGET DIRECTORY: compiles it from the sources in conda-forge.
build_standard_library() (
    sources=$(from_conda "rust-src-$(rust_version)" --no-deps "rust-src=$(rust_version)") || exit
    library=${sources%/bin}/lib/rustlib/src/rust/library
    project=$target/platforms/std
    export RUSTC_BOOTSTRAP=1 __CARGO_TESTS_ONLY_SRC_ROOT=$library CARGO_TARGET_DIR=$project/target

    rm -rf "$2" "$project/target/$1"
    mkdir -p "$2/lib" "$project/src"
    echo '//! Empty.' > "$project/src/lib.rs"
    printf '[package]\nname = "empty"\nedition = "2024"\n[workspace]\n' > "$project/Cargo.toml"

    # A type check needs no machine code.
    command=(build --release --config profile.release.opt-level=1)
    [[ " ${checked_targets[*]} " != *" $1 "* ]] || command=(check --release)
    cd "$project" && cargo "${command[@]}" -Zbuild-std=std,panic_unwind,test --target "$1" || exit
    cp "target/$1"/release/build/*/*/out/lib*.r* "$2/lib" && rm "$2"/lib/libempty-* || exit

    if [[ $1 == "$windows" ]]; then
        for object in rsbegin rsend; do
            rustc --target "$1" --emit=obj -o "$2/lib/$object.o" "$library/rtstartup/$object.rs" || exit
        done
    fi
    touch "$2/complete"
)

# Exports a Wine prefix of its own. Rust needs one function of a library that Wine 8 lacks.
prepare_wine() {
    export WINEPREFIX=$target/platforms/wine WINEDEBUG=-all LC_ALL=C.UTF-8
    local library=$WINEPREFIX/drive_c/windows/system32/bcryptprimitives.dll
    [[ -d $WINEPREFIX ]] || WINEDLLOVERRIDES="mscoree,mshtml=" wineboot --init || return
    [[ -f $library ]] || x86_64-w64-mingw32-gcc -shared -x c -o "$library" - -ladvapi32 << 'C'
#include <windows.h>
BOOLEAN WINAPI SystemFunction036(PVOID buffer, ULONG length);
__declspec(dllexport) BOOL WINAPI ProcessPrng(PBYTE buffer, SIZE_T length) { return SystemFunction036(buffer, length); }
C
}
