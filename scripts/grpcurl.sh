# shellcheck shell=bash
# Puts grpcurl on PATH, from conda-forge if necessary. Without a way to install it, the calling part is skipped.
grpcurl_version=1.9.3
grpcurl_prefix="$ORBIT_CACHE/grpcurl-$grpcurl_version"
PATH="$grpcurl_prefix/bin:$PATH"
if ! command -v grpcurl >/dev/null; then
  conda="$(type -P micromamba || type -P mamba || type -P conda)" ||
    ORBIT_COUNTS="${ORBIT_COUNTS:-/dev/null}" exec ci/skip "needs grpcurl, or micromamba, mamba or conda to install it"
  (
    flock 9
    [ ! -x "$grpcurl_prefix/bin/grpcurl" ] || exit 0
    rm -rf "$grpcurl_prefix"
    "$conda" create --yes --quiet --prefix "$grpcurl_prefix" --override-channels --channel conda-forge \
      "grpcurl=$grpcurl_version" </dev/null
  ) 9>"$ORBIT_CACHE/grpcurl.lock"
fi
