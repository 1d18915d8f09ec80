# shellcheck shell=bash
# Installs programs and libraries from conda-forge. Needs no root.

find_conda() { type -P micromamba || type -P mamba || type -P conda; }

# conda_install PREFIX PACKAGE…: creates an environment, unless it is complete. PREFIX should name the versions.
# Fails if micromamba, mamba and conda are all missing.
conda_install() {
  local prefix="$1" installer
  shift
  [ ! -e "$prefix/.installed" ] || return 0
  installer="$(find_conda)" || return 1
  mkdir -p "${prefix%/*}"
  (
    flock 9
    [ ! -e "$prefix/.installed" ] || exit 0
    echo "Installing $* from conda-forge into $prefix"
    rm -rf "$prefix"
    "$installer" create --yes --quiet --prefix "$prefix" --override-channels --channel conda-forge "$@" </dev/null &&
      touch "$prefix/.installed"
  ) 9>"$prefix.lock" >&2 && hash -r
}

# conda_tool PROGRAM PACKAGE VERSION: puts a program on PATH, from conda-forge if necessary.
# Without a way to install it, the calling part is skipped.
conda_tool() {
  local prefix="$ORBIT_CACHE/$2-$3"
  PATH="$prefix/bin:$PATH"
  ! command -v "$1" >/dev/null || return 0
  find_conda >/dev/null || exec ci/skip "needs $1, or micromamba, mamba or conda to install it"
  conda_install "$prefix" "$2=$3"
}

# helm_install: puts the version of Helm on PATH that the chart's golden files were rendered with.
helm_install() {
  local version=4.2.0
  conda_install "$ORBIT_CACHE/helm-$version" "kubernetes-helm=$version" && PATH="$ORBIT_CACHE/helm-$version/bin:$PATH"
}
