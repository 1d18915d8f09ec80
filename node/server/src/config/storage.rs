//! The settings that protect stored data.

use std::os::unix::fs::PermissionsExt;

use super::key::duration;
use super::{Key, Kind, NodeConfig};

pub(super) const STORAGE_KEYS: &[Key<NodeConfig>] = &[Key {
    name: "storage.erase_interval",
    kind: Kind::Text,
    default: "off",
    help: "Time between erasures, which rewrite the store to remove deleted data from its files, or off",
    set: |config, text| {
        let interval = Some(text).filter(|text| !text.eq_ignore_ascii_case("off")).map(duration);
        interval.transpose().map(|interval| config.erase_interval = interval)
    },
}];

impl NodeConfig {
    /// A warning for each place in which others could read the node's data.
    pub(crate) fn exposure_warnings(&self) -> Vec<String> {
        let (mut warnings, dir, backup) = (Vec::new(), self.data_dir.display(), &self.backup);
        if self.data_dir.metadata().is_ok_and(|found| found.is_dir() && found.permissions().mode() & 0o005 != 0) {
            warnings.push(format!("all users of this machine can read the data directory; run `chmod o-rwx {dir}`"));
        }
        if (backup.target.is_some() || !backup.targets.is_empty()) && backup.files.key.is_none() {
            warnings.push("backups hold all payloads in plain text; set backup.key_file to encrypt them".to_owned());
        }
        warnings
    }
}
