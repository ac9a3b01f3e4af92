#!/usr/bin/env python3
"""Builds the game in the current directory in seconds, against the libraries of the workspace's test build.

`build_game.py run ARGS…` runs the game, `test` runs its tests, and `build` prints the path of its program.
`messages` builds it and prints that path as a JSON message of cargo, for `dev --watch`.

A warning of rustc or Clippy is an error. The versions and features in the game's manifest are ignored, except
the kit's features; the release lane checks the others with the real cargo.

With LINKSTEAD_TEST_RUSTFLAGS, which select another system, `tests` builds the tests and prints their paths.
"""

import json
import os
import shlex
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Iterable
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[3]
TARGET = ROOT / os.environ.get("CARGO_TARGET_DIR", "target")
KIT = ROOT / "crates/kit"
KIT_BUILDS = TARGET / "prebuilt"
CROSS_FLAGS = shlex.split(os.environ.get("LINKSTEAD_TEST_RUSTFLAGS", ""))
OUT = Path("target/cross" if CROSS_FLAGS else "target/debug").resolve()
SUFFIX = ".exe" if any("-windows-" in flag for flag in CROSS_FLAGS) else ""


def build_messages() -> list[dict[str, Any]]:
    messages = Path(os.environ.get("LINKSTEAD_TEST_BUILD", TARGET / "test-build.json"))
    if not messages.exists():
        sys.exit(f"failed to build the game: {messages} is missing; run ./test.sh system build first")
    return [json.loads(line) for line in messages.read_text().splitlines()]


def built_libraries() -> dict[str, list[Path]]:
    """Returns the libraries by name. One that build scripts also use can exist twice."""
    libraries: dict[str, list[Path]] = {}
    for message in build_messages():
        for file in message.get("filenames", []):
            if file.endswith(".rlib"):
                libraries.setdefault(message["target"]["name"], []).append(Path(file))
    return libraries


def search_paths() -> list[str]:
    """Returns rustc's flags for indirect dependencies. Cargo builds each in a directory of its own."""
    files = (Path(file) for message in build_messages() for file in message.get("filenames", []))
    return sorted({f"-Ldependency={file.parent}" for file in files if file.name.startswith("lib")})


def externs(libraries: dict[str, list[Path]], packages: Iterable[str], user: str) -> list[str]:
    """Returns rustc's flags for these packages. Of two copies it takes the one that `user` links."""
    # A library's metadata contains the file name suffix of each dependency.
    metadata = libraries[user][0].read_bytes()
    flags = []
    for name in (package.replace("-", "_") for package in packages):
        linked = [path for path in libraries[name] if path.stem.rpartition("-")[2].encode() in metadata]
        flags += ["--extern", f"{name}={(linked or libraries[name])[0]}"]
    return flags


def print_message(**fields: object) -> None:
    package = {"package_id": f"path+{Path.cwd().as_uri()}", "manifest_path": os.path.abspath("Cargo.toml")}
    print(json.dumps(package | fields))


def compile_crate(source: Path | str, name: str, output: str, flags: list[str]) -> Path:
    path = OUT / output
    command = ["clippy-driver", "--edition=2024", "-Dwarnings", "-Cstrip=debuginfo", f"--crate-name={name}"]
    command += [*search_paths(), str(source), "-o", str(path), *flags]
    subprocess.run(command, check=True)
    return path


def is_fresh(program: Path) -> bool:
    sources = [Path("Cargo.toml"), *Path().glob("*.rs"), *Path().glob("src/**/*"), *Path().glob("proto/**/*")]
    return is_newer(program, sources + built_libraries()["linkstead"])


def is_newer(program: Path, sources: list[Path]) -> bool:
    return program.exists() and all(file.stat().st_mtime < program.stat().st_mtime for file in sources)


def build_kit(libraries: dict[str, list[Path]], features: list[str]) -> Path:
    """Compiles the kit with only these features, because `Kit::all` enables every compiled part."""
    # This name has a hash of the build's settings, so that a build with others gets its own copy.
    files = (Path(file) for message in build_messages() for file in message.get("filenames", []))
    hashed = next(file.stem for file in files if file.name.startswith("liblinkstead_kit-"))
    library = KIT_BUILDS / f"{hashed}-{'-'.join(features)}.rlib"
    if is_newer(library, libraries["linkstead_kit"]):
        return library

    manifest = tomllib.loads((KIT / "Cargo.toml").read_text())
    enabled = list(features)
    for feature in enabled:
        enabled += [it for it in manifest["features"][feature] if it in manifest["features"]]
    targets = [manifest, *manifest["target"].values()]
    packages = [package for target in targets for package in target["dependencies"]]

    def is_built(package: str) -> bool:
        return package.replace("-", "_") in libraries

    # The generated messages of all parts also serve fewer parts.
    scripts = [it for it in build_messages() if "out_dir" in it and "#linkstead-kit@" in it["package_id"]]
    env = os.environ | {"CARGO_PKG_NAME": "linkstead-kit", "OUT_DIR": scripts[0]["out_dir"]}
    command = ["rustc", "--edition=2024", "--cap-lints=allow", "--crate-name=linkstead_kit"]
    command += ["--crate-type=lib", *search_paths(), str(KIT / "src/lib.rs")]
    command += [f'--cfg=feature="{feature}"' for feature in sorted(set(enabled))]
    command += [*CROSS_FLAGS, *externs(libraries, filter(is_built, packages), "linkstead_kit")]

    # Games share the library, and may be built at the same time.
    KIT_BUILDS.mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=KIT_BUILDS) as directory:
        subprocess.run([*command, "--out-dir", directory], check=True, env=env)
        Path(directory, "liblinkstead_kit.rlib").replace(library)
    return library


def build_library(name: str, manifest: dict[str, dict[str, Any]]) -> list[str]:
    """Runs the build script and compiles the library, if there are any. Returns the flags for its users."""
    libraries = built_libraries()
    OUT.mkdir(parents=True, exist_ok=True)
    if Path("build.rs").exists():
        script = OUT / "build-script"
        if not is_newer(script, [Path("build.rs"), *libraries["linkstead"]]):
            flags = externs(libraries, manifest["build-dependencies"], "protox")
            compile_crate("build.rs", "build_script", script.name, flags)
        subprocess.run([script], check=True, stdout=subprocess.DEVNULL)
    if kit := manifest["dependencies"].get("linkstead-kit"):
        libraries["linkstead_kit"] = [build_kit(libraries, kit["features"])]
    flags = [
        f"-Cincremental={OUT / 'incremental'}",
        f"-Ldependency={KIT_BUILDS}",
        *CROSS_FLAGS,
        *externs(libraries, manifest["dependencies"], "linkstead"),
    ]
    if Path("src/lib.rs").exists():
        library = compile_crate("src/lib.rs", name, f"lib{name}.rlib", ["--crate-type=lib", *flags])
        flags += ["--extern", f"{name}={library}"]
    return flags


def main(command: str, *arguments: str) -> None:
    manifest = tomllib.loads(Path("Cargo.toml").read_text())
    package = manifest["package"]["name"]
    name, program = package.replace("-", "_"), OUT / f"{package}{SUFFIX}"
    os.environ.update(CARGO_PKG_NAME=package, OUT_DIR=str(OUT))
    if command in ("test", "tests"):
        flags = ["--test", *build_library(name, manifest)]
        for test in sorted(Path().glob("tests/*.rs")):
            built = compile_crate(test, test.stem, f"test-{test.stem}{SUFFIX}", flags)
            subprocess.run([built] if command == "test" else ["echo", built], check=True)
        return
    if not is_fresh(program):
        began = time.time()
        compile_crate("src/main.rs", name, program.name, build_library(name, manifest))
        # A source that was saved during the build must count as newer.
        os.utime(program, (began, began))
    if command == "run":
        os.environ.update(CARGO=str(ROOT / "tests/scripts/prebuilt/cargo"), CARGO_MANIFEST_DIR=os.getcwd())
        os.execv(program, [str(program), *arguments])
    if command == "messages":
        print_message(executable=str(program))
    else:
        print(program)


if __name__ == "__main__":
    try:
        main(*sys.argv[1:])
    except subprocess.CalledProcessError as error:
        sys.exit(f"{error.cmd[0]} failed with exit code {error.returncode}")
