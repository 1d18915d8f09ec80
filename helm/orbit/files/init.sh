# shellcheck shell=sh
# Creates the cluster unless it exists. The arguments are the host names of the seed nodes.
trap 'exit 1' TERM
echo "Looking for the nodes. If this lasts, run 'kubectl describe pod' on them and check the cluster's DNS."
while :; do
  for host; do
    if orbit probe ready --address "http://$host:7403" >/dev/null 2>&1; then
      echo "The cluster exists."
      exit 0
    fi
  done
  # Fails while any seed is unreachable, because that seed may hold an existing cluster.
  orbit init && exit 0
  sleep 2
done
