name: ci
on:
  push:
    branches: ["**"] # For a tag, the release workflow calls this one.
  pull_request:
  schedule:
    - cron: "17 3 * * *"
  workflow_call:
    inputs:
      all: {type: boolean, default: false}
permissions: {contents: read}
jobs:
  plan:
    runs-on: ubuntu-latest
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", cache: false}
      - id: list
        run: |
          .ci/run -l ${{ (inputs.all || github.event_name == 'schedule') && 'all' || '' }} |
            jq -Rnr '"steps=\([inputs] - ["skips"])"' >>"$GITHUB_OUTPUT"
  step:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(needs.plan.outputs.steps) }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # The tests build released versions from the history.
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true} # A release is built with the same version.
      - name: Install micromamba, which provides Redis 8.8 and Kubernetes
        run: |
          "$CONDA/bin/conda" create -y -q -p "$RUNNER_TEMP/mamba" --override-channels -c conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/micromamba
      - name: Install Rust, for the applications of the fault trials
        if: matrix.step == 'faults'
        run: |
          rustup toolchain install 1.100 --profile minimal
          dirname "$(rustup which --toolchain 1.100 cargo)" >>"$GITHUB_PATH"
      - name: Run the checks as root, because the tests of deployments create namespaces and mounts
        env: {DOCKER_HOST: "unix:///var/run/docker.sock"} # The step docker uses the runner's engine.
        run: sudo env "PATH=$PATH" "DOCKER_HOST=$DOCKER_HOST" .ci/run ${{ matrix.step }}
      - uses: actions/upload-artifact@v6
        with: {name: "${{ matrix.step }}", path: .ci/results/*/*.json, include-hidden-files: true}
  skips:
    if: inputs.all || github.event_name == 'schedule'
    needs: step
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0}
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - uses: actions/download-artifact@v7
        with: {path: .ci/results, merge-multiple: true}
      - run: .ci/run skips
  macos:
    runs-on: macos-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - run: go test ./...
  newest-go: # A newcomer installs the newest Go, whatever go.mod names.
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: stable, check-latest: true}
      - run: go test ./...
  vulnerabilities:
    if: github.event_name == 'schedule' # The verdict changes with the vulnerability database, not only with the code.
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-go@v7
        with: {go-version: "1.27", check-latest: true}
      - run: go run golang.org/x/vuln/cmd/govulncheck@latest ./...
