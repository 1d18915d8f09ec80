//! Builds small B-trees by insertion. `collect` sorts first, and compiles that sort for each type of element.

/// Like `collect`, for a `BTreeMap` or `BTreeSet` of few elements.
pub(crate) fn collect<C: Default + Extend<T>, T>(items: impl IntoIterator<Item = T>) -> C {
    let mut tree = C::default();
    tree.extend(items);
    tree
}

/// Like [`collect`], but stops at the first error.
pub(crate) fn try_collect<C: Default + Extend<T>, T, E>(items: impl IntoIterator<Item = Result<T, E>>) -> Result<C, E> {
    let mut tree = C::default();
    for item in items {
        tree.extend([item?]);
    }
    Ok(tree)
}
