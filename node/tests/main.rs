//! Integration tests of the node and the command line. They form one binary, so they are linked once.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout)]

mod fake;
mod process;
mod site;
mod support;

mod access;
mod bad_input;
mod bad_runs;
mod bad_worker;
mod cli;
mod cli_admin;
mod cli_authoring;
mod cli_client;
mod cli_commands;
mod cli_completion;
mod cli_escaping;
mod cli_habits;
mod cli_help;
mod cli_many;
mod cli_moves;
mod cli_node;
mod cli_replay;
mod cli_worker;
mod commands;
mod compat;
mod container;
mod containment;
mod contract;
mod dev;
mod dev_cluster;
mod grpc_standards;
mod http_conventions;
mod http_task;
mod http_task_compensation;
mod http_task_nginx;
mod http_task_process;
mod http_task_reuse;
mod many;
mod openapi;
mod openapi_requests;
mod partial_outage;
mod recover;
mod shutdown;
mod surface;
mod telemetry;
