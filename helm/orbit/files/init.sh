# shellcheck shell=sh
# Creates the cluster unless it exists. The arguments are the host names of the seed nodes.
trap 'exit 1' TERM
echo "Looking for the nodes. If this lasts, run 'kubectl describe pod' on them and check the cluster's DNS."
while :; do
  missing=
  for host; do
    if orbit probe ready --address "http://$host:7403" >/dev/null 2>&1; then
      echo "The cluster exists."
      exit 0
    fi
    orbit probe live --address "http://$host:7403" >/dev/null 2>&1 || missing="$missing ${host%%.*}"
  done
  # An unreachable seed may hold an existing cluster, and two clusters cannot be merged.
  if [ -n "$missing" ]; then
    echo "Waiting for$missing. If they are running, check the cluster's DNS."
  elif orbit init; then
    exit 0
  fi
  sleep 2
done
