# shellcheck shell=bash
# npm_install: installs the locked packages of the current directory, and Node.js from conda-forge if necessary.
npm_install() {
  local conda
  if ! command -v npm >/dev/null ||
    ! printf 'v20.19\n%s\n' "$(node --version)" | sort --version-sort --check=quiet; then
    conda="$(type -P micromamba || type -P mamba || type -P conda)" ||
      die "install Node.js 20.19 or later with npm, or micromamba to have it installed"
    "$conda" create --yes --quiet --prefix "$ORBIT_CACHE/nodejs" --override-channels --channel conda-forge nodejs=20 \
      </dev/null >&2
    hash -r
  fi
  if ! cmp -s package-lock.json node_modules/.installed; then
    npm ci --prefer-offline --no-audit --no-fund --ignore-scripts --no-update-notifier
    cp package-lock.json node_modules/.installed
  fi
}
