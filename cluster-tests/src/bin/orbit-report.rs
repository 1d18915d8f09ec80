//! `orbit-report FOLDER` reads `run.json` and writes `report.html`, `plot.svg` and `history.edn` beside it.

use std::path::Path;
use std::process::ExitCode;

use orbit_cluster_tests::jepsen;
use orbit_cluster_tests::report::{self, Run};

fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args_os().skip(1).collect();
    let result = match arguments.as_slice() {
        [folder] if !folder.as_encoded_bytes().starts_with(b"-") => write_reports(Path::new(folder)),
        _ => Err("usage: orbit-report FOLDER, where FOLDER contains run.json".to_owned()),
    };
    if let Err(message) = result {
        eprintln!("orbit-report: {message}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn write_reports(folder: &Path) -> Result<(), String> {
    let path = folder.join("run.json");
    let text = std::fs::read_to_string(&path).map_err(|error| format!("cannot read {}: {error}", path.display()))?;
    let run: Run = serde_json::from_str(text.trim_start_matches('\u{feff}'))
        .map_err(|error| format!("{} is not the record of a run: {error}", path.display()))?;
    let files = [
        ("report.html", report::render(&run)),
        ("plot.svg", report::render_plot(&run)),
        ("history.edn", jepsen::run_history(&run)),
    ];
    files.into_iter().try_for_each(|(name, contents)| {
        let path = folder.join(name);
        std::fs::write(&path, contents).map_err(|error| format!("cannot write {}: {error}", path.display()))
    })
}
