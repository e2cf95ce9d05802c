name: Tests

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  tox:
    name: ${{ matrix.environment }} on Python ${{ matrix.python }}
    runs-on: ubuntu-latest
    container: python:${{ matrix.python }} # Debian, which tests/browser/install needs
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        environment: [light]
        python: ["3.11", "3.12", "3.13", "3.14"]
        include:
          - environment: py
            python: "3.11"
    steps:
      - uses: actions/checkout@v4
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: bash tests/browser/install
        if: matrix.environment == 'py'
      - run: pip install -c constraints.txt tox-uv
      - run: tox -e ${{ matrix.environment }}
