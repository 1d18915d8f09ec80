//! Member ids: the identities of replicas in Raft.
//!
//! Raft forbids giving a member's id to a replica with an empty log. A node that stores a group for the second time
//! therefore joins it as another member, with a higher *generation*.
//!
//! ```text
//!   generation 0     node u64
//!   later ones       0xA57E91 │ generation u16 │ node u24
//! ```
//!
//! The tag leaves almost all large node ids usable at generation 0.

use std::fmt;

use crate::failpoint::named;
use crate::types::{GroupId, NodeId};

const TAG: u64 = 0xA5_7E91;
const NODE_BITS: u32 = 24;
const GENERATION_BITS: u32 = 16;

/// The id of one replica in its group, as stored in votes and memberships.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct MemberId(pub(crate) u64);

impl MemberId {
    /// Returns `None` if the node id or the generation is out of range.
    pub(crate) fn new(node: NodeId, generation: u32) -> Option<Self> {
        let generation = if named::is_active(named::MEMBER_ID_REUSED) { 0 } else { generation };
        let id = match generation {
            0 => MemberId(node.0),
            _ => MemberId((((TAG << GENERATION_BITS) | u64::from(generation)) << NODE_BITS) | node.0),
        };
        (id.node() == node && id.generation() == generation).then_some(id)
    }

    pub(crate) fn node(self) -> NodeId {
        NodeId(if self.generation() == 0 { self.0 } else { self.0 % (1 << NODE_BITS) })
    }

    pub(crate) fn generation(self) -> u32 {
        if self.0 >> (GENERATION_BITS + NODE_BITS) == TAG { u32::from((self.0 >> NODE_BITS) as u16) } else { 0 }
    }

    /// The `group` field of frames and snapshots for this member: the generation, then the group. Versions without
    /// generations refuse a value above 16 bits.
    pub(crate) fn route(self, group: GroupId) -> u32 {
        (self.generation() << u16::BITS) | u32::from(group.get())
    }
}

impl From<u64> for MemberId {
    fn from(id: u64) -> Self {
        MemberId(id)
    }
}

impl fmt::Display for MemberId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.generation() {
            0 => self.node().fmt(f),
            generation => write!(f, "{}.{generation}", self.node()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generation_zero_is_the_plain_node_id_even_if_that_is_large() {
        for node in [0, 1, 1 << 24, 1 << 32, 1 << 48, 1 << 63, u64::MAX] {
            assert_eq!(MemberId::new(NodeId(node), 0), Some(MemberId(node)));
            assert_eq!(MemberId(node).route(GroupId::new(7).unwrap()), 7);
        }
    }

    #[test]
    fn stored_and_wire_layouts_are_fixed() {
        let member = MemberId::new(NodeId(3), 0x0102).unwrap();
        assert_eq!((member.0, member.route(GroupId::new(7).unwrap())), (0xA57E_9101_0200_0003, 0x0102_0007));
    }

    #[test]
    fn ids_that_would_collide_are_refused() {
        assert!(MemberId::new(NodeId(0xFF_FFFF), 0xFFFF).is_some());
        for (node, generation) in [(1 << 24, 1), (1, 1 << 16), (1, 0x1_0001), (0xA57E_9101_0200_0003, 0)] {
            assert_eq!(MemberId::new(NodeId(node), generation), None);
        }
    }
}
