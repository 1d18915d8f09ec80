# shellcheck shell=bash
# Puts a recent Go on PATH, from conda-forge if necessary, and changes to the SDK's directory.
source "$(dirname "${BASH_SOURCE[0]}")/../../../../scripts/env.sh"

go_minor=27
go_prefix="$ORBIT_CACHE/go-1.$go_minor"
export PATH="$go_prefix/bin:$PATH"

has_go() { [[ "$(go version 2>/dev/null)" =~ go1\.([0-9]+) ]] && [ "${BASH_REMATCH[1]}" -ge "$go_minor" ]; }

has_go || conda_install "$go_prefix" "go-nocgo=1.$go_minor" ||
  die "install Go 1.$go_minor or later, or micromamba to have it installed"

# go_race: prints the flag of the race detector if this Go has it. It needs cgo, which conda-forge's build here lacks.
go_race() { [ "$(go env CGO_ENABLED)" = 1 ] && echo -race || echo -race=false; }

# go_tool NAME: builds a pinned tool and prints its path.
go_tool() { go -C "$ORBIT_ROOT/workers/go/internal/tools" tool -n "$1"; }

cd "$ORBIT_ROOT/workers/go" || exit 1
