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
  run:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
        with: {fetch-depth: 0} # The tests build released versions from the history.
      - uses: actions/setup-go@v7
        with: {go-version: "1.26", check-latest: true} # A release is built with the same version.
      - name: Install micromamba, which provides Redis 8.8 and Kubernetes
        run: |
          "$CONDA/bin/conda" create -y -q -p "$RUNNER_TEMP/mamba" --override-channels -c conda-forge micromamba
          sudo ln -s "$RUNNER_TEMP/mamba/bin/micromamba" /usr/local/bin/micromamba
      - name: Run the checks as root, because the tests of deployments create namespaces and mounts
        run: sudo env "PATH=$PATH" .ci/run -k ${{ (inputs.all || github.event_name == 'schedule') && 'all' || '' }}
