//! Compares `Sizes` with a model that stores the size of every entry.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::sizes::Sizes;

/// Maximum overestimate from one partly removed piece.
const PIECE_BYTES: u64 = 1 << 20;

#[derive(Debug, Clone)]
enum Step {
    Append(u8, u32),
    Truncate(u8),
    Purge(u8),
    Restart,
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => (1..60_u8, 0..400_000_u32).prop_map(|(count, size)| Step::Append(count, size)),
        1 => (0..50_u8).prop_map(Step::Truncate),
        1 => (0..100_u8).prop_map(Step::Purge),
        1 => Just(Step::Restart),
    ];
    proptest::collection::vec(step, 1..40)
}

fn sum(log: &BTreeMap<u64, u64>, from: u64, to: u64) -> u64 {
    if from < to { log.range(from..to).map(|(_, size)| size).sum() } else { 0 }
}

proptest! {
    #[test]
    fn size_is_overestimated_by_at_most_one_piece_per_removal(steps in steps(), bytes_max in 0..40_000_000_u64) {
        let (mut sizes, mut log) = (Sizes::default(), BTreeMap::new());
        let (mut first, mut end, mut cuts) = (0, 0, 1);
        for step in steps {
            match step {
                Step::Append(count, size) => {
                    for index in end..end + u64::from(count) {
                        sizes.push(index, u64::from(size));
                        log.insert(index, u64::from(size));
                    }
                    end += u64::from(count);
                }
                Step::Truncate(count) => {
                    end = end.saturating_sub(u64::from(count)).max(first);
                    sizes.truncate_from(end);
                    cuts += 1;
                    log.retain(|index, _| *index < end);
                }
                Step::Purge(count) => {
                    first = (first + u64::from(count)).min(end);
                    sizes.purge_before(first);
                    log.retain(|index, _| *index >= first);
                }
                Step::Restart => {
                    let size = |from, to| Ok::<_, std::convert::Infallible>(sum(&log, from, to));
                    sizes = Sizes::load(Default::default(), first, end, &size).unwrap();
                    cuts = 1;
                }
            }
            let told = sizes.between(first, end);
            let is = sum(&log, first, end);
            let slack = cuts * PIECE_BYTES;
            prop_assert!((is..=is + slack).contains(&told), "{told} are told, {is} there are");

            // The retained entries fit within the limit. Any unused allowance is explained by rounding to whole pieces.
            let middle = first + (end - first) * 2 / 3;
            let from = sizes.first_within(middle, bytes_max);
            prop_assert!(first <= from && from <= middle, "{first} {from} {middle}");
            prop_assert!(sum(&log, from, middle) <= bytes_max);
            if from > first {
                let before = sum(&log, first, middle);
                prop_assert!(before + slack + 2 * PIECE_BYTES > bytes_max, "{before} of {bytes_max} and not all stay");
            }
        }
    }
}
