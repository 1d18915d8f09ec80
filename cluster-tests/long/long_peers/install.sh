# shellcheck shell=bash
# Installs Restate, builds the driver and, without ORBIT_BIN, Orbit. Sets `cache`, and `programs` to their flags.
source workers/go/internal/tools/env.sh
cd "$ORBIT_ROOT" || exit 1
source scripts/npm.sh
cache="$ORBIT_CACHE/peers"
restate_version=1.8.1

# npm_add PREFIX PACKAGE
npm_add() { npm install --prefix "$1" --no-audit --no-fund --ignore-scripts --no-update-notifier "$2"; }

node_install
prefix="$cache/restate-$restate_version"
restate="$prefix/node_modules/@restatedev/restate-server-linux-$(node --print process.arch)/bin/restate-server"
[ -x "$restate" ] || npm_add "$prefix" "@restatedev/restate-server@$restate_version"
nice -n 19 go -C cluster-tests/long/long_peers/driver build -buildvcs=false -o "$cache/driver" .
[ -n "${ORBIT_BIN:-}" ] ||
  cargo build "${CARGO_LOCKED[@]}" --profile production --package orbit-node --bin orbit
orbit="$(realpath -e "${ORBIT_BIN:-$CARGO_TARGET_DIR/production/orbit}")"
# shellcheck disable=SC2034 # The caller uses it.
programs=(--orbit "$orbit" --driver "$cache/driver" --restate "$restate")
# Restate's server asks GitHub for its latest release at every start, so the servers get only a loopback interface.
# shellcheck disable=SC2034
offline=(unshare --map-root-user --net sh -c 'ip link set lo up && exec "$@"' sh)
