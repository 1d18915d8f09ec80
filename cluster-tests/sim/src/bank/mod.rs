//! Payments as the outside world sees them, under random documents, operator actions, faults and restores.
//!
//! ```text
//!   Shop: a random document, its clients and its operator ──▶ cluster ──▶ workers ──▶ Bank
//!     │ the reports that the operator got                        │ histories           │ charges and refunds
//!     └────────────────────────────────────────────────────────▶ audit ◀───────────────┘
//! ```
//!
//! An *order* is one business transaction. Its execution, children and reruns all carry its name. A *payment* is one
//! amount that an order owes. A *charge* is a payment that the bank booked under one idempotency key.
//!
//! - `document`: random workflows and the payments that they owe;
//! - `ledger`: the bank, and `worker`: the workers that call it;
//! - `function`: the durable functions that make the payments of a [`function_plan`];
//! - `shop`: the clients of one document, and `operator`: its operator;
//! - `listener`: workflows whose keys depend on the time of a signal, and the invariant I61;
//! - `execution`: executions as the API shows them;
//! - `audit`: the invariants I50–I54 and I56–I59;
//! - [`features`]: the pairs of features that met in an order.

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

use crate::Plan;
use crate::backup::BackupPlan;
use crate::faults::{Fault, ScheduledFault};

pub(crate) mod audit;
mod document;
mod execution;
pub mod features;
mod function;
pub(crate) mod ledger;
pub(crate) mod listener;
mod operator;
pub(crate) mod shop;
pub(crate) mod worker;

/// The failpoints that only this family of seeds detects.
pub const FAILPOINTS: [&str; 3] = ["child-restarted", "handler-key-by-position", "order-by-arrival"];
/// A failpoint of the function worker: it runs changed code without comparing it with the journal.
pub const FUNCTION_FAILPOINT: &str = "divergence-ignored";

const NODES: usize = 3;
const SHOPS: u64 = 6;

/// The load of a bank run. It replaces all other workloads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BankPlan {
    /// The numbers of the shops. A number and the seed determine a shop's document and script.
    pub shops: Vec<u64>,
    /// With backups, the cluster is lost at the end of the fault phase. This is the minimum age of the restore point.
    pub lost_ms: u64,
    /// If true, durable functions make all payments.
    #[serde(default)]
    pub functions: bool,
}

/// Generates the bank plan for a seed.
#[must_use]
pub fn plan(seed: u64) -> Plan {
    let rng = &mut SmallRng::seed_from_u64(seed);
    let backups = BackupPlan {
        interval_ms: 3_600_000,
        point_interval_ms: 500,
        rate_bytes: 32 << 20,
        latency_max_ms: 2,
        messengers: 0,
        points_max: 0,
    };
    let backups = rng.random_ratio(1, 2).then_some(backups);
    let trouble_ms = if backups.is_some() { rng.random_range(1_500..4_000) } else { 4_000 };
    Plan {
        seed,
        nodes: NODES,
        shards: rng.random_range(3..=4),
        workers: 2,
        latency_max_ms: pick(rng, &[2, 8]),
        sync_us: pick(rng, &[200, 1_000, 5_000]),
        snapshot_every: pick(rng, &[200, 10_000]),
        trouble_ms,
        backups,
        faults: faults(trouble_ms, rng),
        bank: Some(BankPlan { shops: (0..SHOPS).collect(), lost_ms: rng.random_range(0..1_000), functions: false }),
        ..Plan::default()
    }
}

/// Like [`plan`], but durable functions make all payments.
#[must_use]
pub fn function_plan(seed: u64) -> Plan {
    let mut plan = plan(seed);
    plan.bank = plan.bank.map(|bank| BankPlan { functions: true, ..bank });
    plan
}

fn has_functions(plan: &Plan) -> bool {
    plan.bank.as_ref().is_some_and(|bank| bank.functions)
}

fn faults(trouble_ms: u64, rng: &mut SmallRng) -> Vec<ScheduledFault> {
    let (mut faults, wrong_clock) = (Vec::new(), rng.random_range(0..NODES));
    for number in 0..rng.random_range(1..=4) {
        // As in other plans, at most one disk is lost and one clock is wrong.
        let mut what = match rng.random_range(0..20) {
            0 => Fault::Upgrade { node: rng.random_range(0..NODES) },
            1 | 2 => Fault::FullDisks,
            _ => Fault::any(NODES, number == 0, rng),
        };
        if let Fault::Clock { node, .. } | Fault::Drift { node, .. } = &mut what {
            *node = wrong_clock;
        }
        let (at_ms, for_ms) = (rng.random_range(0..trouble_ms * 3 / 4), rng.random_range(200..2_500));
        faults.push(ScheduledFault { at_ms, for_ms, what });
    }
    faults.sort_by_key(|fault| fault.at_ms);
    faults
}

fn pick<T: Clone>(rng: &mut SmallRng, choices: &[T]) -> T {
    choices[rng.random_range(0..choices.len())].clone()
}
