//! Integration tests of the engine. They form one binary, so they are linked once.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

mod support;

mod batches;
mod budgets;
mod callbacks;
mod check;
mod child_keys;
mod children;
mod clock_jump;
mod commands;
mod cut_off;
mod delivery;
mod disconnects;
mod fairness;
mod faults;
mod format;
mod functions;
mod history;
mod join;
mod large_cluster_dispatch;
mod late_results;
mod limits;
mod lists;
mod migration;
mod node_health;
mod nodes;
mod payloads;
mod placement;
mod progress;
mod rebalancing;
mod recovery;
mod registration;
mod remote_check;
mod remote_reads;
mod replies;
mod retry_after;
mod scatter;
mod schedules;
mod single_node;
mod sizes;
mod sleep;
mod split_decisions;
mod streams;
mod webhooks;
mod work_counts;
