# shellcheck shell=bash
# Chooses the RocksDB library that development builds link. Sourced by env.sh.
#
# In order: a given ROCKSDB_LIB_DIR, conda-forge's package, the source that the `rocksdb` crate bundles.
# ORBIT_ROCKSDB=source skips the package, which gives a self-contained binary.

# The version that librocksdb-sys bundles: its bindings are generated from those headers.
rocksdb_version="$(sed -n '/^name = "librocksdb-sys"/{n;s/.*+\([0-9.]*\)".*/\1/p;}' "$ORBIT_ROOT/Cargo.lock")"
rocksdb_prefix="$ORBIT_CACHE/rocksdb-$rocksdb_version"

# add_flag VARIABLE FLAG: cargo ignores its configured flags when RUSTFLAGS or RUSTDOCFLAGS is set.
add_flag() {
  local name="$1" flag="$2"
  [ -n "${!name+set}" ] || name="CARGO_BUILD_$name"
  [[ " ${!name:-} " == *" $flag "* ]] || export "$name=${!name:+${!name} }$flag"
}

if [ -z "${ROCKSDB_LIB_DIR:-}" ] && [ "${ORBIT_ROCKSDB:-}" != source ]; then
  if conda_install "$rocksdb_prefix" "rocksdb=$rocksdb_version"; then
    export ROCKSDB_LIB_DIR="$rocksdb_prefix/lib"
  else
    # Exported, so that nested scripts neither try again nor repeat the notice.
    export ORBIT_ROCKSDB=source
    cat >&2 <<EOF
No prebuilt RocksDB is available. The first build compiles it, which adds 15 to 25 minutes on two cores.
To avoid that, put micromamba, mamba or conda on the PATH, or set ROCKSDB_LIB_DIR to RocksDB $rocksdb_version.
EOF
  fi
fi

if [ -n "${ROCKSDB_LIB_DIR:-}" ] && [ -z "${ROCKSDB_STATIC:-}" ]; then
  if [[ "$ROCKSDB_LIB_DIR" == *[[:space:],]* ]]; then
    # Cargo splits flags at spaces and the linker driver at commas, so this path cannot be an rpath.
    export LD_LIBRARY_PATH="$ROCKSDB_LIB_DIR${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
  else
    add_flag RUSTFLAGS "-Clink-arg=-Wl,-rpath,$ROCKSDB_LIB_DIR"
    add_flag RUSTDOCFLAGS "-Clink-arg=-Wl,-rpath,$ROCKSDB_LIB_DIR"
  fi
fi
