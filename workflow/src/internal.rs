//! Items that only Orbit's own crates use. They are not covered by the compatibility promise.

/// The types that the engine works with.
pub mod working {
    pub use crate::working::*;
}

/// The effect ledger.
pub mod ledger {
    pub use crate::ledger::*;
}

pub use crate::attributes::{attribute_update, evolve_attributes};
pub use crate::backtest::BacktestDifference;
pub use crate::calendar::{Cron, Zone};
pub use crate::case::explore::{
    Exploration, ExploreError, ExploreOptions, ExploredCase, Finding, FindingLevel, Observation, ObservedAction,
    ObservedCall, ObservedRun, Observer, RunBatch, explore,
};
pub use crate::collect::CollectTree;
pub use crate::command::deliver_by_key::DeliverByKey;
pub use crate::command::migration::{MigrationCheck, MigrationFinding};
pub use crate::command::next_run::{check_creation, is_carrying_signals};
pub use crate::command::signal::require_unkeyed;
pub use crate::decide::correlation::KeyedWait;
pub use crate::decide::creation::restore_digits;
pub use crate::definition::correlation::{CORRELATION_KEY_BYTES_MAX, correlation_key};
pub use crate::definition::extras::{DefinitionExtras, LoadedDefinition};
pub use crate::diff::*;
pub use crate::document::compiler::{CompiledDocument, compile_documents};
pub use crate::document::data::yaml_payloads;
pub use crate::document::invisible::{InvisibleCharacter, invisible_cause};
pub use crate::document::summary::DefinitionSummary;
pub use crate::expression::payload_scope::PayloadScope;
pub use crate::footprint::{Footprint, FootprintBudget};
pub use crate::input_mistakes::{invalid_character, time_mistake};
pub use crate::preview::{Effect, Preview};
pub use crate::released::internal::*;
pub use crate::rerun::RerunPlan;
pub use crate::retry_after::with_retry_after;
pub use crate::rfc3339::parse_rfc3339_ms;
pub use crate::size_limit::SizeLimit;
pub use crate::state::delay::{START_TIMER, delayed_until, waits_to_start};
pub use crate::state::envelope::{Envelope, HasPayloads, INLINE_BYTES_MAX, PayloadRef};
pub use crate::state::references::RowDetail;
pub use crate::stop::StopFlag;
pub use crate::suggestion::nearest as nearest_name;
pub use crate::value::memory::{estimated_bytes, measure_cached, note_cached};
pub use crate::value::payload::WeakPayload;

/// A contract as a run with this rules version reads it.
#[must_use]
pub fn contract_with_rules(contract: &crate::contract::Contract, rules: u32) -> crate::contract::Contract {
    contract.with_rules(rules)
}
