//! Options that apply to every run.

use std::path::PathBuf;
use std::time::Duration;

/// `scripts/chaos` builds the programs and sets their variables.
#[derive(Debug, Clone, clap::Args)]
pub struct Settings {
    /// The node binary under test.
    #[arg(long, env = "ORBIT_BIN")]
    pub binary: PathBuf,
    /// The binary of an earlier release. It enables the rolling-upgrade nemesis.
    #[arg(long, env = "ORBIT_BIN_BEFORE")]
    pub previous_binary: Option<PathBuf>,
    /// The program built from cluster-tests/porcupine/history.
    #[arg(long, env = "ORBIT_PORCUPINE")]
    pub porcupine: PathBuf,
    /// The repository, which has the worker for durable functions.
    #[arg(long, env = "ORBIT_ROOT")]
    pub checkout: PathBuf,
    /// A Python virtual environment with the dependencies of the SDK.
    #[arg(long, env = "ORBIT_PYTHON")]
    pub python: PathBuf,
    /// The commit to record for each run.
    #[arg(long, env = "ORBIT_COMMIT")]
    pub commit: String,
    /// The directory that gets one folder per run.
    #[arg(long, env = "ORBIT_CHAOS_DIR")]
    pub output: PathBuf,
    /// The liveness bound in seconds: a longer wait for progress makes the run invalid.
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u64).range(1..=3_600))]
    pub liveness_bound: u64,
}

impl Settings {
    pub fn bound(&self) -> Duration {
        Duration::from_secs(self.liveness_bound)
    }
}
