//! The types that the engine works with. Unlike the released types that they replace or contain, they can grow
//! (decision 0213). Other crates import them from `internal::working`, even where a public module has the same name.

pub use crate::backtest::backtest;
pub use crate::case::file::parse_cases;
pub use crate::case::function_worker::{FunctionWorker, with_workers};
pub use crate::case::ignored::case_warnings;
pub use crate::case::world::run_case;
pub use crate::command::child::{
    ReplaceChild, has_standing_work, is_child_of, is_continuation, leaves_work, with_left_work,
};
pub use crate::command::delivery_result::end_of_child;
pub use crate::command::migrate::Migrate;
pub use crate::command::migration::{Migration, check_next_run, check_next_version};
pub use crate::command::pause::AdmitRedriven;
pub use crate::command::recovery::{AffectedChild, AffectedWork, Recovery};
pub use crate::command::redeliver::Redeliver;
pub use crate::command::redrive_options::RedriveOptions;
pub use crate::command::release::{ReleaseInline, ReleaseNext};
pub use crate::command::run::{Batch, CommandError, Run, RunCommand};
pub use crate::command::settle::CloseItems;
pub use crate::command::start::StartRun;
pub use crate::command::tombstone::{Tombstone, stable_key_seed};
pub use crate::command::update_function::{EntryDetails, FunctionEntry, UpdateFunction};
pub use crate::decide::correlation::{keyed_wait, keyed_waits};
pub use crate::decide::deadline::{is_forward, not_sent};
pub use crate::decide::facts::Facts;
pub use crate::decide::facts::NEWEST_RULES;
pub(crate) use crate::decide::work_queue::WorkQueue;
pub use crate::definition::correlation::{is_keyed_signal, is_keyed_step};
pub use crate::definition::extras::LoadedDefinition;
pub use crate::definition::function::ACTIVATION_SUFFIX;
pub use crate::definition::function::{FunctionContract, FunctionUses};
pub use crate::event::working::*;
pub use crate::forecast::Forecast;
pub use crate::function::{function_of, is_activation};
pub use crate::limit_cancel::{LimitCancel, replacement_in};
pub use crate::preview::{preview, preview_cancel, preview_extended};
pub use crate::replay::replayer::{EventDifference, ReplayError, replay_migrated};
pub use crate::reply::{ReplySearch, SearchEnd, Unanswered};
pub use crate::rerun::correction::plan_corrected_rerun;
pub use crate::rerun::plan_rerun;
pub use crate::state::difference::RowDifference;
pub use crate::state::function::{AddedStep, FunctionRow, ResultLink};
pub use crate::state::function::{awaited_signal, awaits, is_inline, row_key};
pub use crate::state::journal::JournalStep;
pub use crate::state::result_order::HeldResult;
pub use crate::state::row_kind::working::RowKind;
pub use crate::state::rows::{ReadRows, RowChange};
pub use crate::state::run_state::{NewerTables, RunState};
pub use crate::state::taken_signals::TakenSignal;
