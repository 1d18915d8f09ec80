# shellcheck shell=bash
# scripts/env.sh for self-contained builds: RocksDB comes from a static ROCKSDB_LIB_DIR, or is compiled.

if [ -n "${ROCKSDB_LIB_DIR:-}" ]; then
  # Undo the rpath that a calling script got from scripts/rocksdb.sh.
  for flags in RUSTFLAGS CARGO_BUILD_RUSTFLAGS; do
    [ -z "${!flags:-}" ] || export "$flags=${!flags//"-Clink-arg=-Wl,-rpath,$ROCKSDB_LIB_DIR"/}"
  done
  if [ -f "$ROCKSDB_LIB_DIR/librocksdb.a" ] && [ ! -d "$ROCKSDB_LIB_DIR/../conda-meta" ]; then
    export ROCKSDB_STATIC="${ROCKSDB_STATIC:-1}"
  else
    echo "Ignoring ROCKSDB_LIB_DIR=$ROCKSDB_LIB_DIR: packages need a librocksdb.a built for this system." >&2
    unset ROCKSDB_LIB_DIR ROCKSDB_STATIC
  fi
fi
[ -z "${ORBIT_BIN:-}" ] || ORBIT_BIN="$(realpath -e "$ORBIT_BIN")"
export ORBIT_ROCKSDB=source
source "$(dirname "${BASH_SOURCE[0]}")/../../scripts/env.sh"

# The compiler's libstdc++ can be newer than Debian's, so link it statically. The linker takes the first folder that has
# either kind of the library. Cargo splits flags at spaces.
cxx_archive="$(c++ -print-file-name=libstdc++.a 2>/dev/null || true)"
if [ -f "$cxx_archive" ] && [[ "$ORBIT_CACHE" != *[[:space:]]* ]]; then
  mkdir -p "$ORBIT_CACHE/static-libraries"
  ln --symbolic --force "$cxx_archive" "$ORBIT_CACHE/static-libraries"
  add_flag RUSTFLAGS "-Lnative=$ORBIT_CACHE/static-libraries"
fi

workspace_version() { sed -n 's/^version = "\(.*\)"/\1/p' "$ORBIT_ROOT/Cargo.toml"; }

# extra_libraries BINARY: the shared libraries that a plain Debian system would lack, or has in too old a version.
extra_libraries() {
  LD_LIBRARY_PATH="/usr/lib/$(uname -m)-linux-gnu" ldd "$1" 2>&1 |
    awk '/version .* not found/ { print $2 } $2 == "=>" && ($1 ~ /rocksdb/ || $3 !~ /^(\/usr)?\/lib/) { print $3 }'
}
