# shellcheck shell=bash

# download_micromamba: unpacks conda-forge's micromamba into the cache, and prints its path.
download_micromamba() {
  local archive="$ORBIT_CACHE/micromamba/package.tar.bz2"
  local sum=5512233cdd8564a671626081026dc861537a963baa06706baab08fac6f3bb9d2
  [ "$(uname -sm)" = "Linux x86_64" ] || return 1
  curl --fail --silent --show-error --location --create-dirs --output "$archive" \
    "https://conda.anaconda.org/conda-forge/linux-64/micromamba-2.3.2-0.tar.bz2" &&
    sha256sum --check --quiet <<<"$sum  $archive" >&2 &&
    tar --extract --file "$archive" --directory "${archive%/*}" bin/micromamba &&
    say "${archive%/*}/bin/micromamba"
}

# node_install: installs Node.js from conda-forge, unless version 26 or later is on the PATH.
node_install() {
  local installer
  if command -v npm >/dev/null && node --version | awk -F '[v.]' '{ exit !($2 >= 26) }'; then
    return
  fi
  installer="$(find_conda || download_micromamba)" ||
    die "install Node.js 26 or later with npm, or micromamba to have it installed"
  PATH="${installer%/*}:$PATH" conda_install "$ORBIT_CACHE/nodejs-26" nodejs=26
}

# npm_install: installs the locked packages of the current directory, and Node.js if necessary.
npm_install() {
  node_install
  # Parts in different lanes may need the same packages.
  (
    flock 9
    ! cmp -s package-lock.json node_modules/.installed || exit 0
    npm ci --prefer-offline --no-audit --no-fund --ignore-scripts --no-update-notifier 9<&- &&
      cp package-lock.json node_modules/.installed
  ) 9<package.json
}
