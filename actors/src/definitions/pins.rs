//! The versions of children that new executions call: those that a latest version pins, and their own pins.

use std::collections::BTreeSet;
use std::sync::Arc;

use orbit_wire::api as pb;
use semver::Version;

use super::Definitions;
use super::index::IndexEntry;
use crate::error::Result;

const PINS_MAX: usize = 1_000;

impl Definitions {
    pub(crate) async fn pins(
        &self,
        request: &pb::ListPinsRequest,
        is_visible: impl Fn(&str) -> bool,
    ) -> Result<Vec<pb::ChildPin>> {
        let (mut parents, mut seen, mut pins) = (Vec::new(), BTreeSet::new(), Vec::new());
        for name in self.names().await? {
            if is_visible(&name)
                && let Some(latest) = self.local_latest(&name)?
            {
                parents.extend(self.index_entry(&name, &latest)?);
            }
        }
        while pins.len() < PINS_MAX
            && let Some(parent) = parents.pop()
        {
            if !seen.insert((parent.name.clone(), parent.version.clone())) {
                continue;
            }
            let summary = self.summary(&parent).await?;
            for (name, version) in summary.content.children().filter(|(name, _)| is_visible(name)) {
                let Some(child) = self.index_entry(name, version)? else { continue };
                let latest = self.local_latest(name)?;
                if request.child.as_deref().is_none_or(|wanted| wanted == name)
                    && (!request.outdated || latest.as_deref() != Some(version))
                {
                    pins.push(pb::ChildPin {
                        parent: parent.name.clone(),
                        parent_version: parent.version.clone(),
                        child: name.to_owned(),
                        child_version: version.to_owned(),
                        withdrawn: self.withdrawal_of(&child)?.is_some(),
                        latest,
                    });
                }
                parents.push(child);
            }
        }
        pins.sort_by(|one, other| one.parent.cmp(&other.parent));
        pins.truncate(PINS_MAX);
        Ok(pins)
    }

    fn index_entry(&self, name: &str, version: &str) -> Result<Option<Arc<IndexEntry>>> {
        let versions = self.local_versions(name)?;
        Ok(Version::parse(version).ok().and_then(|version| versions.get(&version).cloned()))
    }
}
