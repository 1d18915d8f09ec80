# shellcheck shell=bash
# Helpers for the scripts that run inside a machine.
set -eu
exec >>/var/log/start 2>&1 </dev/null
PATH=/run/cache/env/bin:/usr/sbin:/usr/bin:/sbin:/bin KUBECONFIG=/run/shared/kubeconfig
export PATH KUBECONFIG
supervise() { # CMD...: restarts CMD whenever it exits; its process id is in /run/CMD.pid
  while :; do
    "$@" >>"/var/log/$1" 2>&1 &
    echo $! >"/run/$1.pid"
    wait $! || true
    sleep 1
  done &
}
retry() { until "$@" >/dev/null 2>&1; do sleep 0.1; done; }
proxy() { # NODE
  supervise kube-proxy --kubeconfig="$KUBECONFIG" --hostname-override="$1" --proxy-mode=nftables \
    --cluster-cidr=10.244.0.0/16 --conntrack-max-per-core=0
}
