# shellcheck shell=bash
# Shared by the steps of ci/long/compat, which sets COMPAT_DIR and ORBIT_BIN.
source scripts/env.sh
# shellcheck disable=SC2034 # The steps use it.
current="$COMPAT_DIR/current"

record() { # record RELEASE FIGURE JSON
  jq -n --arg release "$1" --arg name "$2" --argjson value "$3" '{($release): {($name): $value}}' \
    >>"$COMPAT_DIR/figures"
}

has_sdks() { [ -d "$COMPAT_DIR/$1/workers/python" ]; }
