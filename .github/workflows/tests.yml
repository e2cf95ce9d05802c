name: Tests

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch: # Start it before each release.

permissions:
  contents: read

jobs:
  full:
    name: The core and one part on Linux, or every part if started manually
    runs-on: ubuntu-latest
    container:
      image: python:3.14-bookworm # Debian, which the install scripts need
      options: --privileged # The cluster tests create their own namespaces.
    timeout-minutes: ${{ github.event_name == 'workflow_dispatch' && 180 || 60 }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # The number of commits selects the part.
          filter: blob:none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      # On the workspace's mount, uv links packages from its cache. Copying them would fill the runner's disk.
      - run: UV_CACHE_DIR="$GITHUB_WORKSPACE/.tox/uv-cache" bash .ci/run $PARTS
        env:
          PARTS: ${{ github.event_name == 'workflow_dispatch' && 'all' || '' }}

  readme:
    name: The README's tests on ${{ matrix.os }} with Python ${{ matrix.python }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, ubuntu-24.04-arm, macos-latest]
        python: ["3.14", "3.15"]
    steps:
      - uses: actions/checkout@v6
        with:
          path: My Projécts
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - run: python3 -m venv .venv && .venv/bin/pip install -c constraints.txt tox-uv && .venv/bin/tox
        working-directory: My Projécts

  light:
    name: Light installation on ${{ matrix.os }} with Python ${{ matrix.python }}
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, windows-latest, macos-latest]
        python: ["3.14", "3.15"]
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-python@v6
        with:
          python-version: ${{ matrix.python }}
      - run: pip install -c constraints.txt tox-uv
      - run: tox -e light
