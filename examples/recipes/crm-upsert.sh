#!/bin/sh
# Posts the task's input to $CRM_URL. Needs curl 7.84 or later.
reply=$(curl --silent --show-error --output /dev/null --write-out '%{http_code} %header{retry-after}' \
    --header "Idempotency-Key: $ORBIT_IDEMPOTENCY_KEY" --json @- "${CRM_URL:?}") || exit 1
status=${reply%% *} delay=${reply#* }
case $status in 2??) exit 0 ;; esac
echo "the API answered $status" >&2
[ -z "$delay" ] || echo "ORBIT_RETRY_AFTER=$delay" >&2
case $status in 408 | 429 | 5??) exit 1 ;; *) exit 65 ;; esac
