//! Power cuts under load. Every store must open, keep all acknowledged work and pass `admin check`.
//!
//! - `store`: cuts the power of one store repeatedly, and checks it after each cut;
//! - `trigger`: the moment of a cut;
//! - `large`: a workload of executions with large inputs.
//!
//! `POWER_CUTS` is the number of cuts per test. `POWER_SEED` seeds the load, the triggers and the damage; it does not
//! repeat the timing of the processes. `POWER_PROFILE` restricts a run to one index of `PROFILES`. Each test prints one
//! line `figures: {json}`.

mod large;
mod store;
mod trigger;

use std::panic::{AssertUnwindSafe, catch_unwind};

use orbit_harness::power::Damage;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use serde::Serialize;

use crate::cluster::number;
use crate::cluster::scene::world;
use store::Store;
use trigger::Trigger::{self, Flush, LogWrite, ManifestWrite, Progress};

/// Number of cuts before a test switches to a fresh store. Small stores keep the test fast, because `admin check` reads
/// the whole store after each cut.
const CUTS_PER_STORE: usize = 4;
/// A test stops after this many stores have failed, because the harness keeps the folders of only this many failures.
const FAILED_STORES_MAX: u64 = 3;

/// The load and the faults of one store.
#[derive(Debug)]
struct Profile {
    /// Adds large inputs to the standard workload.
    large_inputs: bool,
    /// The value of `ORBIT_SNAPSHOT_EVERY`.
    snapshot_every: Option<u32>,
    damages: &'static [Damage],
    triggers: [Trigger; CUTS_PER_STORE],
}

/// The available profiles. Each new store uses the next one in the list.
static PROFILES: [Profile; 7] = [
    // This profile only truncates files. Zeroed data could make the store refuse to open, which would hide a silent
    // loss of data.
    Profile {
        large_inputs: true,
        snapshot_every: None,
        damages: &[Damage::Truncate],
        triggers: [Flush("state"); CUTS_PER_STORE],
    },
    Profile {
        large_inputs: true,
        snapshot_every: Some(50),
        damages: &[Damage::Zero, Damage::Tear],
        triggers: [LogWrite; CUTS_PER_STORE],
    },
    Profile {
        large_inputs: false,
        snapshot_every: Some(20),
        damages: Damage::ALL,
        triggers: [Progress, Flush("state"), LogWrite, ManifestWrite("state")],
    },
    // This profile adds no damage: the block device stays exactly as the power cut left it.
    Profile {
        large_inputs: true,
        snapshot_every: Some(20),
        damages: &[Damage::Lose],
        triggers: [Flush("state"), Progress, LogWrite, Progress],
    },
    Profile {
        large_inputs: false,
        snapshot_every: None,
        damages: Damage::ALL,
        triggers: [LogWrite, LogWrite, Progress, LogWrite],
    },
    Profile {
        large_inputs: true,
        snapshot_every: None,
        damages: Damage::ALL,
        triggers: [LogWrite, Progress, LogWrite, Flush("log")],
    },
    Profile {
        large_inputs: false,
        snapshot_every: Some(20),
        damages: &[Damage::Zero, Damage::Tear],
        triggers: [ManifestWrite("state"); CUTS_PER_STORE],
    },
];

/// Totals of one test.
#[derive(Debug, Default, Serialize)]
struct Figures {
    nodes: usize,
    seed: u64,
    cuts: usize,
    stores: u64,
    failed_stores: u64,
    executions: usize,
    large_executions: usize,
    /// Number of write-ahead log files that had unsynced data at a power cut.
    unsynced_wals: usize,
    /// Number of SST files that had unsynced data at a power cut.
    unsynced_tables: usize,
    /// The longest time that the nodes took to become ready after a power cut.
    restart_max_ms: u128,
}

fn run(names: &[&str], default_cuts: u64) {
    let (cuts, seed) = (number("POWER_CUTS", default_cuts) as usize, number("POWER_SEED", 1));
    let mut random = SmallRng::seed_from_u64(seed);
    let mut figures = Figures { nodes: names.len(), seed, ..Figures::default() };
    let profiles = match std::env::var("POWER_PROFILE") {
        Ok(index) => std::slice::from_ref(&PROFILES[index.parse::<usize>().unwrap()]),
        Err(_) => &PROFILES,
    };
    for (first_cut, profile) in (0..cuts).step_by(CUTS_PER_STORE).zip(profiles.iter().cycle()) {
        figures.stores += 1;
        println!("store {}: {profile:?}", figures.stores);
        let world = world(&format!("power-cut-{}", names.len()));
        let outcome = catch_unwind(AssertUnwindSafe(|| {
            world.run(async |world| {
                let mut store = Store::start(world, names, profile, random.random()).await;
                for trigger in profile.triggers.iter().take(cuts - first_cut) {
                    store.cut_and_check(*trigger, &mut figures).await;
                }
                store.finish(&mut figures).await;
            });
        }));
        figures.failed_stores += u64::from(outcome.is_err());
        if figures.failed_stores == FAILED_STORES_MAX {
            break;
        }
    }
    println!("figures: {}", serde_json::to_string(&figures).unwrap());
    assert_eq!(figures.failed_stores, 0, "stores failed with POWER_SEED={seed}; see the panics above");
}

#[test]
fn single_node_loses_no_acknowledged_work_in_power_cuts() {
    run(&["n1"], 12);
}

#[test]
fn three_nodes_lose_no_acknowledged_work_in_power_cuts() {
    run(&["n1", "n2", "n3"], 12);
}
