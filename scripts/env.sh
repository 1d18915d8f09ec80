# Sourced by every script: where build output and tools live, so that a fresh clone finds what an older one built.

ORBIT_ROOT="$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)"
ORBIT_CACHE="${ORBIT_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/orbit}"
ORBIT_TOOLS="$ORBIT_CACHE/tools"
ORBIT_PYTHON="$ORBIT_CACHE/python"
export ORBIT_ROOT ORBIT_CACHE ORBIT_TOOLS ORBIT_PYTHON
export CARGO_TARGET_DIR="${CARGO_TARGET_DIR:-$ORBIT_CACHE/target}"
export PATH="$ORBIT_TOOLS/bin:$ORBIT_CACHE/nodejs-26/bin:$ORBIT_CACHE/shellcheck/usr/bin:$HOME/.cargo/bin:$PATH"
# Fail a build that cannot include the web UI.
export ORBIT_BUNDLE_REQUIRED=1
# Cargo hashes this path into its file names, so no checkout takes the crates of another as fresh.
export RUSTC_WORKSPACE_WRAPPER="$ORBIT_ROOT/scripts/rustc-wrapper"

source "$ORBIT_ROOT/scripts/conda.sh"
source "$ORBIT_ROOT/scripts/rocksdb.sh"

# Only RocksDB is worth a compiler cache, and only when it is compiled here; with a ready archive the compiler stays as it is.
if [ -z "${ROCKSDB_LIB_DIR:-}" ] && [ -z "${CC:-}${CXX:-}" ] && command -v ccache >/dev/null; then
  export CC="ccache cc" CXX="ccache c++" CCACHE_DIR="${CCACHE_DIR:-$ORBIT_CACHE/ccache}"
fi

# In CI the lock file is the truth; at the desk cargo may add what a manifest asks for.
CARGO_LOCKED=()
[ -z "${CI:-}" ] || CARGO_LOCKED=(--locked)
# All tests and the binaries they start share one profile and one feature set, so everything is compiled once.
# `cargo nextest run "${ALL_TESTS[@]}" -E …` selects tests from that build.
PROCESS_FEATURES=orbit-harness/processes,orbit-cluster-tests/processes
TESTED_FEATURES="$PROCESS_FEATURES,orbit-node/phase,orbit-sim/planted"
TESTED=("${CARGO_LOCKED[@]}" --workspace --features "$TESTED_FEATURES")
# The same build, limited to the packages that further `--package` options name. See ci/features.
TESTED_PACKAGES=("${CARGO_LOCKED[@]}" --package orbit-features --features "$TESTED_FEATURES")
ALL_TESTS=("${TESTED[@]}" --cargo-profile checked --config-file ci/nextest.toml --tests)
# Clippy replaces the wrapper, so all checkouts share its results. Other arguments make it check again.
CLIPPY_CHECKOUT=(--remap-path-prefix "$ORBIT_ROOT=.")
# A fresh clone gains nothing from it, and it takes as much room as all that is built.
[ -z "${CI:-}" ] || export CARGO_INCREMENTAL="${CARGO_INCREMENTAL:-0}"

say() { printf '%s\n' "$*"; }
die() { printf '%s: %s\n' "${0##*/}" "$*" >&2; exit 1; }

# timed_cargo ARGUMENT…: runs Cargo. If ORBIT_TIMINGS names a file, it appends Cargo's report of the time per unit.
timed_cargo() (
  [ -n "${ORBIT_TIMINGS:-}" ] || exec cargo "$@"
  local command=() reports="$CARGO_TARGET_DIR/cargo-timings" status=0
  while [[ "${1:--}" != -* ]]; do command+=("$1") && shift; done
  # All runs of Cargo write the same file.
  mkdir -p "$CARGO_TARGET_DIR" && exec 8>"$reports.lock" && flock 8
  rm -rf "$reports"
  cargo "${command[@]}" --timings "$@" 8>&- || status=$?
  [ ! -e "$reports/cargo-timing.html" ] || cat "$reports/cargo-timing.html" >>"$ORBIT_TIMINGS"
  exit "$status"
)

process_tests() { # process_tests MODULE[|MODULE…]: the nextest filter for these modules of cluster-tests/tests
  say "binary_id(orbit-cluster-tests::integration) and test(/^($1)::/)"
}

tests_of() { # tests_of NAME…: the nextest filter for these parts or long suites of ci/filters.txt
  awk -v names=" $* " 'NF && index(names, " " $1 " ") { $1 = ""; printf "%s(%s)", n++ ? " or " : "", $0 }' "$ORBIT_ROOT/ci/filters.txt"
}

package_in() { # package_in FOLDER: the name of its Cargo package
  sed -n '/^name = /{s/.*"\(.*\)"/\1/p;q}' "$1/Cargo.toml"
}

test_threads() { # for the tests of the crates, which spend half of their time waiting for timers and syncs
  say "${NEXTEST_TEST_THREADS:-$((2 * $(getconf _NPROCESSORS_ONLN)))}"
}

need() { # need TOOL…: a missing one is named together with its cure
  local tool
  for tool in "$@"; do
    command -v "$tool" >/dev/null || die "'$tool' is not installed; run scripts/deps to install it"
  done
}

cd "$ORBIT_ROOT" || exit 1
