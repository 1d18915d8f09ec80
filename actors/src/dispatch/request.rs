//! Validates worker registrations.

use workflow::command::Token;
use workflow::document::BUILT_IN_TASKS;

use super::{CONTRACTS_MAX, ListedToken, TOKENS_MAX};
use crate::api::{Register, TaskVersion};
use crate::error::{Code, Error, Result};

/// Maximum bytes of an id, name or version.
const NAME_BYTES_MAX: usize = 200;

/// The reserved worker id under which the node runs built-in tasks (L12).
pub(crate) const BUILT_IN_WORKER: &str = "orbit";

/// A validated registration.
#[derive(Debug)]
pub(super) struct Registration {
    pub(super) worker_id: String,
    pub(super) runtime: String,
    pub(super) sdk: Option<String>,
    pub(super) slots: Option<u32>,
    /// Sorted and deduplicated. A built-in task has no contract, so its version is empty.
    pub(super) contracts: Vec<TaskVersion>,
    pub(super) tokens: Vec<ListedToken>,
    pub(super) session: Option<String>,
}

impl TryFrom<Register> for Registration {
    type Error = Error;

    fn try_from(request: Register) -> Result<Self> {
        let Register { worker_id, runtime, sdk, mut contracts, slots, tokens, worker_session_id } = request;
        check_name("worker_id", &worker_id)?;
        if worker_id == BUILT_IN_WORKER {
            return Err(invalid(format!("worker_id: `{BUILT_IN_WORKER}` is reserved for the node; use another name")));
        }
        check_length("runtime", &runtime)?;
        check_length("sdk", sdk.as_deref().unwrap_or_default())?;
        if contracts.is_empty() || contracts.len() > CONTRACTS_MAX {
            let found = contracts.len();
            return Err(invalid(format!("contracts: expected 1 to {CONTRACTS_MAX} entries, found {found}")));
        }
        for contract in &contracts {
            check_name("task_name", &contract.task_name)?;
            check_name("contract_version", &contract.contract_version)?;
            if contract.task_name.starts_with("orbit.") {
                let task = &contract.task_name;
                return Err(Error::new(Code::ReservedTask, format!("{task} is reserved for built-in tasks")));
            }
        }
        contracts.sort();
        contracts.dedup();
        // Treat an empty session id as absent, because some wire formats encode an absent field as an empty string.
        let session = worker_session_id.filter(|session| !session.is_empty());
        if let Some(session) = &session {
            check_name("worker_session_id", session)?;
        }
        Ok(Self { worker_id, runtime, sdk, slots, contracts, tokens: parse_tokens(&tokens)?, session })
    }
}

impl Registration {
    /// The node's own registration for all built-in tasks. It may use the reserved names.
    pub(super) fn built_in(session: String, tokens: &[String]) -> Result<Self> {
        let contract = |task: &&str| TaskVersion { task_name: (*task).to_owned(), contract_version: String::new() };
        Ok(Self {
            worker_id: BUILT_IN_WORKER.to_owned(),
            runtime: BUILT_IN_WORKER.to_owned(),
            sdk: None,
            slots: None,
            contracts: BUILT_IN_TASKS.iter().map(contract).collect(),
            tokens: parse_tokens(tokens)?,
            session: Some(session),
        })
    }
}

pub(super) fn parse_tokens(tokens: &[String]) -> Result<Vec<ListedToken>> {
    if tokens.len() > TOKENS_MAX {
        let found = tokens.len();
        return Err(invalid(format!("tokens: a session holds at most {TOKENS_MAX}, found {found}")));
    }
    Ok(tokens.iter().map(|text| ListedToken { text: text.clone(), token: text.parse::<Token>().ok() }).collect())
}

fn check_name(field: &str, text: &str) -> Result<()> {
    if text.trim().is_empty() {
        return Err(invalid(format!("{field}: must not be blank")));
    }
    check_length(field, text)
}

fn check_length(field: &str, text: &str) -> Result<()> {
    if text.len() > NAME_BYTES_MAX {
        let found = text.len();
        return Err(invalid(format!("{field}: at most {NAME_BYTES_MAX} bytes, found {found}")));
    }
    Ok(())
}

fn invalid(message: String) -> Error {
    Error::new(Code::InvalidRequest, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn register(change: impl FnOnce(&mut Register)) -> Result<Registration, Code> {
        let contract = TaskVersion { task_name: "pay".into(), contract_version: "1.0.0".into() };
        let mut request = Register { worker_id: "w".into(), contracts: vec![contract], ..Register::default() };
        change(&mut request);
        Registration::try_from(request).map_err(|error| error.code)
    }

    #[test]
    fn registration_needs_a_worker_id_and_a_contract() {
        assert!(register(|_| {}).is_ok());
        for blank in ["", "  ", "\t"] {
            assert_eq!(register(|r| r.worker_id = blank.into()).unwrap_err(), Code::InvalidRequest);
            assert_eq!(register(|r| r.contracts[0].task_name = blank.into()).unwrap_err(), Code::InvalidRequest);
        }
        assert_eq!(register(|r| r.contracts.clear()).unwrap_err(), Code::InvalidRequest);
    }

    #[test]
    fn built_in_task_names_and_worker_id_are_reserved() {
        let code = register(|r| r.contracts[0].task_name = "orbit.http.request".into()).unwrap_err();
        assert_eq!(code, Code::ReservedTask);
        assert!(register(|r| r.contracts[0].task_name = "orbital.decay".into()).is_ok());
        let code = register(|r| r.worker_id = "orbit".into()).unwrap_err();
        assert_eq!(code, Code::InvalidRequest, "the worker that carries them out is the node");
    }

    #[test]
    fn registration_fields_are_bounded() {
        let long = "x".repeat(NAME_BYTES_MAX + 1);
        assert_eq!(register(|r| r.worker_id = long.clone()).unwrap_err(), Code::InvalidRequest);
        assert_eq!(register(|r| r.sdk = Some(long.clone())).unwrap_err(), Code::InvalidRequest);
        assert_eq!(register(|r| r.worker_session_id = Some(long.clone())).unwrap_err(), Code::InvalidRequest);
        let many = |n: usize| move |r: &mut Register| r.contracts = vec![r.contracts[0].clone(); n];
        assert_eq!(register(many(CONTRACTS_MAX)).unwrap().contracts.len(), 1, "each counts once");
        assert_eq!(register(many(CONTRACTS_MAX + 1)).unwrap_err(), Code::InvalidRequest);
        assert!(register(|r| r.tokens = vec![String::new(); TOKENS_MAX]).is_ok());
        assert_eq!(register(|r| r.tokens = vec![String::new(); TOKENS_MAX + 1]).unwrap_err(), Code::InvalidRequest);
    }
}
