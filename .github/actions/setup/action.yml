name: Set up
description: Prepares the Debian container. The make targets install everything else.
inputs:
  cache:
    description: The name under which the job's downloaded and compiled dependencies are cached. Empty for no cache.
    default: ""
runs:
  using: composite
  steps:
    # The runner's user owns the checkout, and the container runs as root.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: bash
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    # Debian's own versions are too old.
    - run: |
        micromamba create --yes --quiet --prefix /opt/toolchains --override-channels --channel conda-forge \
          gcc=16 gxx=16 maven=3.10 nodejs=26 openjdk=25 python=3.15
        echo /opt/toolchains/bin >>"$GITHUB_PATH"
      shell: bash
    - uses: actions/setup-go@v6
      with:
        go-version-file: workers/go/go.mod
        cache: false
    # Test binaries contain their paths, so all jobs use the same ones.
    - run: echo ORBIT_CACHE=/var/cache/orbit >>"$GITHUB_ENV"
      shell: bash
    - uses: actions/cache@v4
      if: inputs.cache != ''
      with:
        path: |
          /usr/local/cargo/registry
          /var/cache/orbit/target/checked
        key: ${{ inputs.cache }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'rust-toolchain.toml') }}
        restore-keys: ${{ inputs.cache }}-
