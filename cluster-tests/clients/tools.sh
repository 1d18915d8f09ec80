# shellcheck shell=bash
# Installs the pinned tools of the client tests into the cache, and puts them on PATH.
source scripts/env.sh
source scripts/npm.sh
source scripts/grpcurl.sh

export ORBIT_CLIENTS="$ORBIT_CACHE/clients"
export REDOCLY_TELEMETRY=off REDOCLY_SUPPRESS_UPDATE_NOTICE=true
mkdir -p "$ORBIT_CLIENTS"
cp cluster-tests/clients/package{,-lock}.json "$ORBIT_CLIENTS"
(cd "$ORBIT_CLIENTS" && npm_install)
scripts/deps environment "$ORBIT_CLIENTS/python" cluster-tests/clients/requirements.txt
PATH="$ORBIT_CLIENTS/node_modules/.bin:$ORBIT_CLIENTS/python/bin:$PATH"
