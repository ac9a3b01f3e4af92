# Development on the real systems. The release lane's stage `platforms` runs the same steps under Wine.
name: platforms

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: platforms-${{ github.ref }}
  cancel-in-progress: true

env:
  RUSTUP_TOOLCHAIN: "1.100"
  PYTHONUTF8: "1"

jobs:
  develop:
    strategy:
      fail-fast: false
      matrix:
        system: [windows-2025, macos-15, ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-python@v6
        with:
          python-version: "3.11"
      - uses: actions/setup-node@v5
        with:
          node-version: "26"
      - name: Install Rust
        run: rustup toolchain install ${{ env.RUSTUP_TOOLCHAIN }} --profile minimal --component clippy,rustfmt
      - name: Test the stores
        run: cargo test --locked -p linkstead-platform -p linkstead-store --tests -- --skip _needs_
      - name: Build the command, the server, the C library and an example
        run: cargo build --locked -p linkstead-cli -p linkstead-c -p cards
      - name: Develop a new game
        run: python -B tests/scripts/platforms/play.py target/debug/linkstead${{ runner.os == 'Windows' && '.exe' || '' }}
      - name: Run the quick lane with the system's own bash
        if: runner.os != 'Windows'
        run: /bin/bash ./test.sh
