//! Network partitions between nodes. Clients and workers still reach every node.

use std::collections::BTreeSet;
use std::time::Duration;

use async_trait::async_trait;
use futures::future::try_join_all;
use orbit_harness::{Cut, Node};
use rand::RngExt;

use super::{Chooser, Context, Family, Fault, Nemesis, Outage, Requirement, datagrams};
use crate::error::Result;

pub const ONE: Nemesis = Nemesis::new("partition-one", "isolates one node", Family::Partition, |chooser| {
    Partition::boxed(chooser, Shape::Split { minority: 1 })
});
pub const MINORITY: Nemesis =
    Nemesis::new("partition-minority", "separates two nodes from the others", Family::Partition, |chooser| {
        Partition::boxed(chooser, Shape::Split { minority: 2 })
    })
    .requires(Requirement::FiveNodes);
pub const RING: Nemesis =
    Nemesis::new("partition-ring", "lets each node reach only its two neighbours", Family::Partition, |chooser| {
        Partition::boxed(chooser, Shape::Ring)
    })
    .requires(Requirement::FiveNodes);
pub const BRIDGE: Nemesis =
    Nemesis::new("partition-bridge", "separates two halves that both reach one node", Family::Partition, |chooser| {
        Partition::boxed(chooser, Shape::Bridge)
    });
pub const ONE_WAY: Nemesis =
    Nemesis::new("partition-one-way", "drops the packets to or from one node", Family::Partition, |chooser| {
        let shape = if chooser.random.random() { Shape::Outbound } else { Shape::Inbound };
        Partition::boxed(chooser, shape)
    });
/// Isolates every node for over ten seconds, which is the time after which a pending commit is reported as having an
/// unknown outcome.
pub const COMPLETE: Nemesis = Nemesis::new("partition-all", "isolates every node", Family::Partition, |chooser| {
    Partition::boxed(chooser, Shape::Complete)
})
.lasts(Duration::from_secs(11));

/// Datagrams per probed link: enough for one to arrive even if the link also loses packets.
const PROBE_DATAGRAMS: usize = 20;

/// A pattern of cut links between nodes that are numbered from 0.
#[derive(Debug, Clone, Copy)]
enum Shape {
    /// The first nodes are separated from the others.
    Split {
        minority: usize,
    },
    /// Each node reaches only its two neighbours.
    Ring,
    /// The middle node reaches all nodes. The nodes before it do not reach those after it.
    Bridge,
    /// Packets from the first node are dropped.
    Outbound,
    /// Packets to the first node are dropped.
    Inbound,
    Complete,
}

impl Shape {
    fn cuts(self, from: usize, to: usize, nodes: usize) -> bool {
        match self {
            Self::Split { minority } => (from < minority) != (to < minority),
            Self::Ring => ![1, nodes - 1].contains(&from.abs_diff(to)),
            Self::Bridge => from.min(to) < nodes / 2 && from.max(to) > nodes / 2,
            Self::Outbound => from == 0,
            Self::Inbound => to == 0,
            Self::Complete => true,
        }
    }

    /// The number of nodes outside the fully connected majority, or `nodes` if there is no such majority. The separated
    /// nodes are those with the lowest numbers.
    fn separated(self, nodes: usize) -> usize {
        match self {
            Self::Split { minority } => minority,
            Self::Bridge => nodes / 2,
            Self::Outbound | Self::Inbound => 1,
            Self::Ring | Self::Complete => nodes,
        }
    }
}

/// All directed links between `nodes` nodes.
fn links(nodes: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..nodes).flat_map(move |from| (0..nodes).map(move |to| (from, to))).filter(|(from, to)| from != to)
}

struct Partition {
    nodes: Vec<Node>,
    shape: Shape,
    cut: Cut,
}

impl Partition {
    fn boxed(chooser: &mut Chooser, shape: Shape) -> Box<dyn Fault> {
        // A one-way partition must drop packets silently. A rejection would travel back in the open direction and close
        // the connection.
        let may_reject = !matches!(shape, Shape::Outbound | Shape::Inbound);
        let cut = if chooser.random.random_ratio(1, 4) && may_reject { Cut::Rejected } else { Cut::Silent };
        Box::new(Self { nodes: chooser.shuffled(), shape, cut })
    }

    fn cut_links(&self) -> BTreeSet<(usize, usize)> {
        links(self.nodes.len()).filter(|(from, to)| self.shape.cuts(*from, *to, self.nodes.len())).collect()
    }
}

#[async_trait(?Send)]
impl Fault for Partition {
    fn targets(&self) -> Vec<Node> {
        self.nodes[..self.shape.separated(self.nodes.len())].to_vec()
    }

    fn outage(&self) -> Outage {
        if self.targets().len() == self.nodes.len() { Outage::Total } else { Outage::Targets }
    }

    async fn start(&mut self, context: &Context<'_>) -> Result<()> {
        let name = |index: usize| self.nodes[index].name();
        let cuts: Vec<_> = self.cut_links().into_iter().map(|(from, to)| (name(from), name(to))).collect();
        Ok(context.world.links().cut_each(&cuts, self.cut)?)
    }

    /// Checks that datagrams cross every open link and no cut link.
    async fn probe(&mut self, _: &Context<'_>) -> Result<Option<String>> {
        let nodes = &self.nodes;
        let measure = |(from, to): (usize, usize)| async move {
            let arrivals = datagrams::send(&nodes[from], &nodes[to], PROBE_DATAGRAMS).await;
            arrivals.map(|arrivals| arrivals.is_empty().then_some((from, to)))
        };
        let dead: BTreeSet<_> = try_join_all(links(nodes.len()).map(measure)).await?.into_iter().flatten().collect();
        let shown: Vec<_> = dead.iter().map(|(from, to)| [nodes[*from].name(), nodes[*to].name()].join("→")).collect();
        let verb = if self.cut == Cut::Silent { "dropped" } else { "rejected" };
        Ok((dead == self.cut_links()).then(|| format!("datagrams are {verb} on exactly {}", shown.join(", "))))
    }

    async fn heal(&mut self, context: &Context<'_>) -> Result<()> {
        Ok(context.world.links().heal()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For each node, the nodes that its packets reach, including itself.
    fn reach(shape: Shape, nodes: usize) -> Vec<String> {
        let row = |from| (0..nodes).filter(move |to| from == *to || !shape.cuts(from, *to, nodes));
        (0..nodes).map(|from| row(from).map(|to| to.to_string()).collect()).collect()
    }

    #[test]
    fn shapes_cut_the_intended_links() {
        assert_eq!(reach(Shape::Split { minority: 2 }, 5), ["01", "01", "234", "234", "234"]);
        assert_eq!(reach(Shape::Ring, 5), ["014", "012", "123", "234", "034"]);
        assert_eq!(reach(Shape::Bridge, 5), ["012", "012", "01234", "234", "234"]);
        assert_eq!(reach(Shape::Bridge, 3), ["01", "012", "12"]);
        assert_eq!(reach(Shape::Outbound, 3), ["0", "012", "012"]);
        assert_eq!(reach(Shape::Inbound, 3), ["012", "12", "12"]);
        assert_eq!(reach(Shape::Complete, 3), ["0", "1", "2"]);
    }
}
