//! Starts deterministic processes, whose randomness and memory addresses depend only on the seed.

use std::io;
use std::path::Path;
use std::process::Command;

/// The environment variable that seeds the randomness of a process.
pub const SEED: &str = "ORBIT_SIM_SEED";

/// Builds the command that reruns this executable on one plan, optionally with a failpoint. It uses `setarch` to
/// disable address space randomization, because some hash maps depend on addresses.
///
/// # Errors
///
/// Fails if the path of this executable is unavailable.
pub fn command(seed: u64, plan: &Path, plant: Option<&str>) -> io::Result<Command> {
    let mut command = Command::new("setarch");
    command.arg("-R").arg(std::env::current_exe()?).arg("plan").arg(plan);
    command.env("LD_PRELOAD", env!("ORBIT_CHANCE_LIBRARY")).env(SEED, seed.to_string());
    command.env("ORBIT_PLANT", plant.unwrap_or_default());
    // jemalloc's background thread wakes by real time and changes later addresses, so a slow run would differ.
    command.env("MALLOC_CONF", "background_thread:false");
    Ok(command)
}
