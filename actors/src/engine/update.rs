//! Conditional writes, which start again if what they have read has changed meanwhile.

use crate::error::{Code, Error, Result};
use crate::routing::Router;
use crate::storage::catalog::MetadataCatalog;

const ATTEMPTS_MAX: usize = 100;

/// Repeats a read and its conditional write until it returns a value. `subject` begins the error message, as in "the
/// limits are".
pub(super) async fn update_with_retry<T, X: From<Error>, F>(subject: &str, attempt: impl Fn() -> F) -> Result<T, X>
where
    F: Future<Output = Result<Option<T>, X>>,
{
    for _ in 0..ATTEMPTS_MAX {
        if let Some(result) = attempt().await? {
            return Ok(result);
        }
    }
    Err(Error::new(Code::Overloaded, format!("{subject} changing too often; retry later")).into())
}

/// Writes or deletes a record. Returns false if its catalog is no longer at `revision`.
pub(super) async fn commit_record<C: MetadataCatalog>(
    router: &Router,
    revision: u64,
    name: &str,
    record: Option<&C::Record>,
) -> Result<bool> {
    match router.peers.propose(router.definitions.meta(), "", vec![C::change_part(revision, name, record)]).await {
        Err(Error { code: Code::OutcomeUnknown, .. }) => {
            Err(Error::new(Code::OutcomeUnknown, format!("{} {name} may have been changed; read it", C::NOUN)))
        }
        applied => Ok(applied? == [true]),
    }
}
