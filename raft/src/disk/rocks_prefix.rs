//! Prefix Bloom filters, with which a scan of one id's rows skips the tables that have none.
//!
//! Ids are hashed, so every table of every level overlaps such a range. Without a filter, each would load a block.

use rocksdb::{ReadOptions, SliceTransform};

use super::KeyRange;

/// Length of the group, table, namespace and slot that precede the id in a [key](crate::state_store::key).
const ID_OFFSET: usize = 7;

/// The key up to the zero byte that ends its id. In a table without ids this is an arbitrary prefix, which is harmless.
fn prefix(key: &[u8]) -> Option<&[u8]> {
    let id_length = key.get(ID_OFFSET..)?.iter().position(|byte| *byte == 0)?;
    Some(&key[..=ID_OFFSET + id_length])
}

/// Each table records the extractor's name, and its filter is used only under that name. A change to [`prefix`]
/// therefore needs a new name.
pub(super) fn extractor() -> SliceTransform {
    SliceTransform::create("orbit.id.1", |key| prefix(key).unwrap_or(key), Some(|key| prefix(key).is_some()))
}

/// Lets a forward scan use the filters, if all keys of its range have the same prefix.
pub(super) fn filtered(mut options: ReadOptions, range: &KeyRange) -> ReadOptions {
    let is_one_prefix = prefix(&range.from).is_some_and(|prefix| range.to <= KeyRange::prefix(prefix).to);
    options.set_prefix_same_as_start(is_one_prefix);
    options
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::ops::ControlFlow;

    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    use super::*;
    use crate::disk::{Batch, Disk, RocksDisk, RocksRole, View};

    fn keys(disk: &RocksDisk, range: &KeyRange) -> Vec<Vec<u8>> {
        let mut keys = Vec::new();
        let mut visit = |key: &[u8], _: &[u8]| {
            keys.push(key.to_vec());
            ControlFlow::Continue(())
        };
        disk.scan(range, &mut visit).unwrap();
        keys
    }

    fn random_key(random: &mut SmallRng) -> Vec<u8> {
        let mut key = vec![1; ID_OFFSET - 1];
        key.extend((0..random.random_range(0..6)).map(|_| random.random_range(0..3u8)));
        key
    }

    /// A rollback and a new upgrade leave tables with and without the filter.
    #[test]
    fn scans_match_a_model_in_tables_with_and_without_the_filter() {
        let (mut random, dir) = (SmallRng::seed_from_u64(1), tempfile::tempdir().unwrap());
        drop(RocksDisk::create(dir.path(), RocksRole::State).unwrap());
        let mut model = BTreeSet::<Vec<u8>>::new();
        for round in 0..12 {
            let disk = RocksDisk::open(dir.path(), RocksRole::State).unwrap();
            if round % 3 == 1 {
                disk.db().set_options(&[("prefix_extractor", "nullptr")]).unwrap();
            }
            for step in 0..500 {
                let (mut batch, key) = (Batch::default(), random_key(&mut random));
                let other = random_key(&mut random);
                let range = match random.random_bool(0.3) && key < other {
                    true => KeyRange { from: key.clone(), to: other },
                    false => KeyRange::prefix(&key),
                };
                let expected: Vec<_> = model.range(range.from.clone()..range.to.clone()).cloned().collect();
                assert_eq!(keys(&disk, &range), expected, "round {round}, step {step}");
                match random.random_range(0..200) {
                    0 => {
                        model.retain(|key| !range.contains(key));
                        batch.delete_range(range);
                    }
                    1..3 => disk.db().flush().unwrap(),
                    3..60 => {
                        model.remove(&key);
                        batch.delete(key);
                    }
                    _ => {
                        model.insert(key.clone());
                        batch.put(key, vec![1; 3_000]);
                    }
                }
                disk.write(batch).unwrap();
            }
            disk.db().flush().unwrap();
        }
    }
}
