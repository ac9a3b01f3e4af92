# The packages of a release for macOS, which only a Mac can build. See CONTRIBUTING.md.
name: macos-archive

on:
  push:
    tags: ["*"]
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: "1.100"

jobs:
  archive:
    runs-on: macos-15
    timeout-minutes: 120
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
        run: rustup toolchain install ${{ env.RUSTUP_TOOLCHAIN }} --profile minimal
      - name: Build the packages with the system's own bash
        run: /bin/bash ./release.sh --programs
      - name: Play a new game from the archive, and run the npm packages
        run: |
          packages=$PWD/target/programs
          cd "$RUNNER_TEMP"
          tar -xzf "$packages"/linkstead-*-aarch64-apple-darwin.tar.gz --strip-components 1
          ./linkstead new my-game --language none
          (cd my-game && ../linkstead dev --base-port 0 --bots 4 --seconds 2)
          npm install --offline --ignore-scripts --prefix . "$packages"/npm/*.tgz
          npx --offline linkstead version
      # The launchers of this build name only macOS. Publish those of the build on Linux.
      - uses: actions/upload-artifact@v4
        with:
          name: macos
          if-no-files-found: error
          path: target/programs
