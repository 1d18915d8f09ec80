//! The generator of faults: a seed selects the cluster size and a sequence of phases.

use std::fmt;
use std::str::FromStr;

use orbit_harness::Disk;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};

use crate::nemesis::{self, Family, Nemesis, Requirement};
use crate::settings::Settings;

/// Number of single-fault phases in a generated schedule.
const SINGLES: usize = 5;
/// Number of two-fault phases in a generated schedule.
const PAIRS: usize = 2;
const DISK_MIB: u32 = 512;

/// The nemeses that are active together in one phase of a run. There are one or two, in the order in which they start.
#[derive(Debug, Clone)]
pub struct Phase(pub Vec<&'static Nemesis>);

impl Phase {
    fn new(mut nemeses: Vec<&'static Nemesis>) -> Result<Self, String> {
        nemeses.sort_by_key(|nemesis| nemesis.family);
        match nemeses[..] {
            [first, second] if first.family == second.family => {
                Err(format!("{} and {} belong to the same family and cannot overlap", first.name, second.name))
            }
            [_] | [_, _] => Ok(Self(nemeses)),
            _ => Err("a phase has one or two nemeses".to_owned()),
        }
    }

    pub fn requires(&self, requirement: Requirement) -> bool {
        self.0.iter().any(|nemesis| nemesis.requires == Some(requirement))
    }
}

/// Parses `NAME` or `NAME+NAME`.
impl FromStr for Phase {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let find = |name: &str| {
            let found = nemesis::ALL.iter().find(|nemesis| nemesis.name.eq_ignore_ascii_case(name.trim()));
            found.ok_or_else(|| format!("there is no nemesis {name:?}; `scripts/chaos list` shows all"))
        };
        Self::new(text.split('+').map(find).collect::<Result<_, _>>()?)
    }
}

impl fmt::Display for Phase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.iter().map(|nemesis| nemesis.name).collect::<Vec<_>>().join("+"))
    }
}

/// Everything that defines a run.
#[derive(Debug, Clone)]
pub struct Schedule {
    /// Seeds the workload, and the targets and parameters of the faults.
    pub seed: u64,
    pub nodes: usize,
    /// True if replicas keep moving during the faults.
    pub moves: bool,
    pub phases: Vec<Phase>,
    /// A deliberate bug to enable in the nodes.
    pub failpoint: Option<String>,
}

impl Schedule {
    /// Five nodes for an even seed. An odd one has three, or seven if replicas move.
    pub fn default_nodes(seed: u64, moves: bool) -> usize {
        match (seed.is_multiple_of(2), moves) {
            (true, _) => 5,
            (false, false) => 3,
            (false, true) => 7,
        }
    }

    /// Generates the phases from the `available` nemeses. Single-fault phases cycle through the list, so that ten
    /// consecutive seeds run each nemesis alone on both cluster sizes. Two-fault phases are random.
    pub fn generate(seed: u64, nodes: usize, available: &[&'static Nemesis]) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let fits = |nemesis: &&Nemesis| nemesis.runs_on(nodes);
        let eligible: Vec<_> = available.iter().copied().filter(fits).collect();
        // The two cluster sizes start the rotation at different points, so that a few seeds cover many nemeses.
        let first = (seed / 2 % eligible.len() as u64) as usize * SINGLES + if nodes >= 5 { SINGLES } else { 0 };
        let singles = eligible.iter().cycle().skip(first).take(SINGLES);
        let mut phases: Vec<_> = singles.map(|nemesis| Phase(vec![nemesis])).collect();
        let draws = std::iter::repeat_with(|| Phase::new(eligible.sample(&mut random, 2).copied().collect()));
        phases.extend(draws.flatten().take(PAIRS));
        phases.shuffle(&mut random);
        // Upgrade first: the cluster starts on the previous release, and the other faults should test the current one.
        phases.sort_by_key(|phase| !phase.requires(Requirement::PreviousRelease));
        Self { seed, nodes, moves: false, phases, failpoint: None }
    }

    pub fn requires(&self, requirement: Requirement) -> bool {
        self.phases.iter().any(|phase| phase.requires(requirement))
    }

    /// Checks that the schedule can run with these settings. The error explains why it cannot.
    pub fn validate(&self, settings: &Settings) -> Result<(), String> {
        let mut programs = [&settings.binary, &settings.porcupine].into_iter().chain(&settings.previous_binary);
        if let Some(missing) = programs.find(|program| !program.is_file()) {
            Err(format!("{} is not a file", missing.display()))
        } else if ![3, 5, 7].contains(&self.nodes) {
            Err(format!("a cluster has 3, 5 or 7 nodes, not {}", self.nodes))
        } else if self.nodes < 5 && self.moves {
            Err("--moves needs five or seven nodes".to_owned())
        } else if self.nodes < 5 && self.requires(Requirement::FiveNodes) {
            Err(format!("a nemesis in {} needs --nodes 5", self.faults()))
        } else if self.moves && !self.phases.is_sorted_by_key(|phase| !phase.requires(Requirement::PreviousRelease)) {
            Err("with --moves, rolling-upgrade must come first, because moves need the new format".to_owned())
        } else if self.upgrades() && settings.previous_binary.is_none() {
            Err("rolling-upgrade needs ORBIT_BIN_BEFORE; scripts/previous-release builds that binary".to_owned())
        } else {
            Ok(())
        }
    }

    /// True if the cluster starts on the previous release.
    pub fn upgrades(&self) -> bool {
        self.requires(Requirement::PreviousRelease)
    }

    pub fn skews_clocks(&self) -> bool {
        self.phases.iter().flat_map(|phase| &phase.0).any(|nemesis| nemesis.family == Family::Clock)
    }

    /// The cheapest kind of disk that supports all phases.
    pub fn disk(&self) -> Disk {
        if self.requires(Requirement::DiskImage) {
            Disk::Image { mib: DISK_MIB }
        } else if self.requires(Requirement::SmallDisk) {
            Disk::Tmpfs { mib: DISK_MIB }
        } else {
            Disk::Folder
        }
    }

    /// The phases in the syntax of `--faults`.
    pub fn faults(&self) -> String {
        self.phases.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
    }

    /// The command that repeats the run. It names the phases, so it stays valid when nemeses are added.
    pub fn command(&self, settings: &Settings) -> String {
        let previous = settings.previous_binary.as_ref().filter(|_| self.upgrades());
        let previous = previous.map_or_else(String::new, |path| format!("ORBIT_BIN_BEFORE='{}' ", path.display()));
        let failpoint = self.failpoint.as_ref().map_or_else(String::new, |name| format!(" --failpoint {name}"));
        let moves = if self.moves { " --moves" } else { "" };
        let Self { seed, nodes, .. } = self;
        format!(
            "{previous}scripts/chaos run --seed {seed} --nodes {nodes}{moves} --faults {}{failpoint}",
            self.faults()
        )
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn generate(seed: u64) -> Schedule {
        Schedule::generate(seed, Schedule::default_nodes(seed, false), &nemesis::ALL.iter().collect::<Vec<_>>())
    }

    #[test]
    fn ten_consecutive_seeds_run_each_nemesis_alone_on_both_cluster_sizes() {
        for first in [0, 1, 37, u64::MAX - 10] {
            let mut alone = BTreeSet::new();
            for schedule in (first..first + 10).map(generate) {
                alone.extend(schedule.phases.iter().map(|phase| (schedule.nodes, phase.to_string())));
            }
            for nemesis in nemesis::ALL {
                let on = |nodes| alone.contains(&(nodes, nemesis.name.to_owned()));
                assert!(on(5), "{} from seed {first}", nemesis.name);
                assert_eq!(on(3), nemesis.requires != Some(Requirement::FiveNodes), "{}", nemesis.name);
            }
        }
    }

    #[test]
    fn generated_phases_are_repeatable_and_parse_back() {
        for seed in 0..500 {
            let schedule = generate(seed);
            assert_eq!(schedule.faults(), generate(seed).faults());
            assert_eq!(schedule.phases.iter().filter(|phase| phase.0.len() == 2).count(), PAIRS);
            assert_eq!(schedule.upgrades(), schedule.phases[0].requires(Requirement::PreviousRelease));
            for text in schedule.faults().split(',') {
                assert_eq!(text.parse::<Phase>().unwrap().to_string(), text);
            }
        }
    }

    #[test]
    fn nemeses_of_a_phase_are_sorted_by_family() {
        assert_eq!("Partition-One + kill".parse::<Phase>().unwrap().to_string(), "kill+partition-one");
    }

    #[test]
    fn invalid_phases_are_rejected_with_a_reason() {
        let error = |text: &str| text.parse::<Phase>().unwrap_err();
        assert!(error("").contains("no nemesis"));
        assert!(error("kill+meteor").contains("no nemesis \"meteor\""));
        assert!(error("kill+pause").contains("cannot overlap"));
        assert!(error("kill+delay+clock-skew").contains("one or two"));
    }
}
