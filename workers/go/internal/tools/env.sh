# shellcheck shell=bash
# Puts a recent Go on PATH, from conda-forge if necessary, and changes to the SDK's directory.
source "$(dirname "${BASH_SOURCE[0]}")/../../../../scripts/env.sh"

go_minor=26
go_prefix="$ORBIT_CACHE/go-1.$go_minor"
export PATH="$go_prefix/bin:$PATH"

has_go() { [[ "$(go version 2>/dev/null)" =~ go1\.([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$go_minor" ]; }

if ! has_go; then
  conda="$(type -P micromamba || type -P mamba || type -P conda)" ||
    die "install Go 1.$go_minor or later, or micromamba to have it installed"
  mkdir -p "$ORBIT_CACHE"
  flock "$go_prefix.lock" "$conda" create --yes --quiet --prefix "$go_prefix" --override-channels \
    --channel conda-forge "go-nocgo=1.$go_minor" </dev/null >&2
  hash -r
fi

# go_tool NAME: builds a pinned tool and prints its path.
go_tool() { go -C "$ORBIT_ROOT/workers/go/internal/tools" tool -n "$1"; }

cd "$ORBIT_ROOT/workers/go" || exit 1
