//! Items that only Orbit's own crates use. They are not covered by the compatibility promise.

pub use crate::api::query::{
    ANY_ATTRIBUTE, Comparison, Conditions, ExecutionQuery, ExplainedPage, GroupBy, ProblemFilter,
};
pub use crate::backup::catalog::{Catalog, Selection};
pub use crate::backup::restore::Restore;
pub use crate::backup::store::{BackupFault, BackupSettings, BackupStore, DEFAULT_TARGET};
pub use crate::cluster::PlacementOptions;
pub use crate::cluster::availability::Outage;
pub use crate::context::{ProgressOptions, RetentionOptions};
pub use crate::engine::EngineCore;
pub use crate::engine::backtest::BacktestReport;
pub use crate::engine::batches::{BATCH_IDS_MAX, BatchRequest, MigrationTarget, OnRepeat, RecoveryAction};
pub use crate::engine::clock::TimeWarning;
pub use crate::engine::limits::{LimitEditor, check_limit_count};
pub use crate::engine::open::EngineOptions;
pub use crate::engine::query_change::QueryChange;
pub use crate::engine::reports::Coverage;
pub use crate::engine::schedules::ScheduleScope;
pub use crate::engine::stream::ExecutionStream;
pub use crate::execution::function_update::FunctionUpdate;
pub use crate::execution::request::StartTime;
pub use crate::explain::parent_message;
pub use crate::failure::describe_refused_migration;
pub use crate::pattern::matches_pattern;
pub use crate::queries::changes::{ChangeFilter, FeedStart};
pub use crate::queries::migration::RecoveryReport;
pub use crate::released::engine::{Update, UpdateKind};
pub use crate::routing::deletion_audit::{DeletionAudit, DeletionCause};
pub use crate::routing::wire::{decode_register, encode_task};
pub use crate::schedule::LiveOccurrences;
pub use crate::schedule::view::preview_schedule;
pub use crate::storage::batch::BatchDetails;
pub use crate::storage::completions::completion_token_execution;
pub use crate::storage::lanes::host_of_url;
pub use crate::storage::search_index::SCHEDULE_ATTRIBUTE;
pub use crate::task::spawn_boxed;
pub use crate::webhook::Webhook;
pub use crate::webhook::headers::is_hidden_header;
pub use crate::webhook::mapping::WebhookRequest;

/// The types that hold working events.
pub mod working {
    pub use crate::storage::read::history::HistoryPage;
    pub use crate::storage::read::updates::{Update, UpdateKind};
}
