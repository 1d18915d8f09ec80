"""Three nodes with a full set of voters."""

from orbit_nodes.sandbox import Node, Sandbox, until


class Cluster:
    def __init__(self, sandbox: Sandbox, shards: int) -> None:
        self.shards = shards
        self.nodes = [sandbox.node() for _ in range(3)]
        for node in self.nodes:
            self.start(node)
        first = self.nodes[0].init()
        until("three members", lambda: len(first.call("/v1/cluster").json().get("nodes", ())) == 3)
        until("three voters in every group", lambda: first.call("/v1/cluster/plan").json().get("moves") == [])

    def start(self, node: Node) -> Node:
        seeds = ",".join(peer.address("peer") for peer in self.nodes)
        return node.start(cluster_seeds=seeds, cluster_shards=self.shards)
