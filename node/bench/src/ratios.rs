//! Ratios between the figures of two reports.

use std::collections::BTreeMap;

use super::Report;

/// Ratios by the name of the figure.
pub type Ratios = BTreeMap<&'static str, f64>;

/// Divides each figure by the baseline's. Skips a figure that is missing from either report or is zero in the baseline.
pub fn ratios(report: &Report, baseline: &Report) -> Ratios {
    let pairs = figures(report).into_iter().zip(figures(baseline));
    pairs.filter_map(|((name, this), (_, base))| Some((name, this? / base.filter(|base| *base > 0.0)?))).collect()
}

fn figures(report: &Report) -> [(&'static str, Option<f64>); 9] {
    [
        ("executions", Some(report.executions_per_s)),
        ("p50", report.execution_ms.as_ref().map(|times| times.p50)),
        ("p99", report.execution_ms.as_ref().map(|times| times.p99)),
        ("cpu", report.cpu_ms_per_execution),
        ("written", report.written_bytes_per_execution),
        ("settled", report.settled_bytes_per_execution),
        ("memory", report.rss_bytes_per_execution),
        ("timer_late", report.timer_late_ms.as_ref().map(|times| times.max)),
        ("sleep_late", report.sleep_late_ms.as_ref().map(|times| times.max)),
    ]
}

/// The median of each ratio over several rounds.
pub fn medians<'a>(rounds: impl Iterator<Item = &'a Ratios>) -> Ratios {
    let mut samples = BTreeMap::<_, Vec<f64>>::new();
    for (name, ratio) in rounds.flatten() {
        samples.entry(*name).or_default().push(*ratio);
    }
    let median = |mut values: Vec<f64>| {
        values.sort_by(f64::total_cmp);
        f64::midpoint(values[(values.len() - 1) / 2], values[values.len() / 2])
    };
    samples.into_iter().map(|(name, values)| (name, median(values))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medians_cover_the_figures_that_the_baseline_has() {
        let report =
            |executions_per_s, cpu| Report { executions_per_s, cpu_ms_per_execution: Some(cpu), ..Report::default() };
        let rounds = [90.0, 10.0, 20.0, 30.0].map(|rate| ratios(&report(rate, 1.0), &report(10.0, 0.0)));
        assert_eq!(medians(rounds[..3].iter()), Ratios::from([("executions", 2.0)]));
        assert_eq!(medians(rounds.iter()), Ratios::from([("executions", 2.5)]));
    }
}
