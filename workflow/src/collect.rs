//! Builds B-trees by insertion.
//!
//! `collect` into a `BTreeMap` or `BTreeSet` sorts first, and each call site compiles its own sort. Keep `collect` for
//! large inputs that are already sorted, where it is faster and fills the nodes.

/// Adds [`collect_tree`](Self::collect_tree) to iterators.
pub trait CollectTree: Iterator + Sized {
    /// Like `collect`. Of equal keys, the tree keeps the first key and the last value.
    fn collect_tree<Tree>(self) -> Tree
    where
        Tree: Default + Extend<Self::Item> + IntoIterator<Item = Self::Item>,
    {
        let mut tree = Tree::default();
        tree.extend(self);
        tree
    }
}

impl<I: Iterator> CollectTree for I {}
