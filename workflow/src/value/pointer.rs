//! JSON pointers, which locate a fault in a document or a payload.

/// Maximum bytes of a path. A segment that would exceed it is dropped.
const PATH_BYTES_MAX: usize = 4_000;

/// Appends a member name or index to a JSON pointer. The pointer's length is limited, because a pointer may be built
/// for every value in a source. A value under an overlong key therefore gets the pointer of its parent.
pub(crate) fn join(path: &str, segment: impl std::fmt::Display) -> String {
    let segment = segment.to_string();
    if path.len() + segment.len() > PATH_BYTES_MAX {
        return path.to_owned();
    }
    format!("{path}/{}", segment.replace('~', "~0").replace('/', "~1"))
}
