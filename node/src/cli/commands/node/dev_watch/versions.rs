//! Chooses the versions and pins of watched documents. The node's registry is the only state, so a restart changes
//! nothing.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use semver::Version;
use serde::Deserialize;
use serde_json::Value as Json;
use workflow::definition::Definition;
use workflow::document::Format;
use workflow::internal::compile_documents;

#[derive(Deserialize)]
pub(super) struct Registered {
    pub(super) name: String,
    pub(super) version: String,
    definition_hash: String,
    withdrawn_at_ms: Option<u64>,
}

/// The versions that the changed documents of one file get, by workflow.
type Planned<'d> = HashMap<&'d str, Version>;

#[derive(Default)]
pub(super) struct Versions {
    registered: HashMap<String, BTreeMap<Version, Registered>>,
    /// The versions in the files.
    written: HashMap<String, BTreeSet<Version>>,
}

impl Versions {
    pub(super) fn new<'d>(registered: Vec<Registered>, documents: impl Iterator<Item = &'d Definition>) -> Self {
        let mut versions = Self::default();
        registered.into_iter().for_each(|one| versions.add(one));
        for document in documents {
            versions.written.entry(document.name.clone()).or_default().insert(document.version.clone());
        }
        versions
    }

    pub(super) fn add(&mut self, registered: Registered) {
        if let Ok(version) = registered.version.parse() {
            self.registered.entry(registered.name.clone()).or_default().insert(version, registered);
        }
    }

    /// The documents of one file that must be registered, each with its text.
    pub(super) fn changed(&self, documents: &[Definition]) -> Vec<(Registered, String)> {
        let (older, newest): (Vec<_>, Vec<_>) = documents.iter().partition(|it| self.is_older(&it.name, &it.version));
        let mut planned = Planned::new();
        // A new version changes the pins of other documents, which may call each other.
        while let Some(document) =
            newest.iter().find(|it| !planned.contains_key(&*it.name) && !self.is_current(it, &planned))
        {
            planned.insert(&document.name, self.next(document));
        }
        let missing = older.into_iter().filter(|it| self.of(&it.name).all(|(version, _)| *version != it.version));
        let changed = newest.into_iter().filter_map(|it| Some((it, planned.get(&*it.name)?)));
        missing
            .map(|it| (it, &it.version))
            .chain(changed)
            .map(|(it, version)| self.rewrite(it, version, &planned))
            .collect()
    }

    /// The registered versions of a workflow, highest first.
    fn of(&self, name: &str) -> impl Iterator<Item = (&Version, &Registered)> {
        self.registered.get(name).into_iter().flatten().rev()
    }

    /// True for a version that has a file of its own, beside that of a higher one. It keeps its number and its callers.
    fn is_older(&self, name: &str, version: &Version) -> bool {
        self.written.get(name).is_some_and(|all| all.contains(version) && all.last() != Some(version))
    }

    /// The version that a plain start runs.
    fn latest(&self, name: &str) -> Option<(&Version, &Registered)> {
        let usable = self.of(name).filter(|(_, registered)| registered.withdrawn_at_ms.is_none());
        usable.max_by_key(|(version, _)| (version.pre.is_empty(), *version))
    }

    fn is_current(&self, document: &Definition, planned: &Planned<'_>) -> bool {
        self.latest(&document.name).is_some_and(|(version, latest)| {
            *version >= document.version
                && self.rewrite(document, version, planned).0.definition_hash == latest.definition_hash
        })
    }

    /// A free version that becomes the latest. That rules out a pre-release, except as the first version.
    fn next(&self, document: &Definition) -> Version {
        let Version { major, minor, patch, .. } = document.version;
        self.of(&document.name).next().map_or_else(
            || document.version.clone(),
            |(top, _)| {
                Version::new(top.major, top.minor, top.patch.saturating_add(1)).max(Version::new(major, minor, patch))
            },
        )
    }

    fn rewrite(&self, document: &Definition, version: &Version, planned: &Planned<'_>) -> (Registered, String) {
        let mut json: Json = serde_json::from_str(&document.normal_form).unwrap_or_default();
        json["version"] = version.to_string().into();
        let repin = |name: &str, child: &mut Json| {
            let pinned: Version = child["version"].as_str()?.parse().ok()?;
            let newest = planned.get(name).or_else(|| Some(self.latest(name)?.0));
            child["version"] = newest.filter(|_| !self.is_older(name, &pinned))?.to_string().into();
            Some(())
        };
        for (name, child) in json.get_mut("workflows").and_then(Json::as_object_mut).into_iter().flatten() {
            repin(name, child);
        }
        visit_children(&mut json, &repin);
        let text = format!("{json:#}");
        // If the text is invalid, the node says why.
        let compiled = compile_documents(&text, Format::Json).ok().and_then(|mut all| all.pop());
        let definition_hash = compiled.map(|it| it.compiled.hash).unwrap_or_default();
        let (name, version) = (document.name.clone(), version.to_string());
        (Registered { name, version, definition_hash, withdrawn_at_ms: None }, text)
    }
}

/// Visits the `workflow` of each step and compensation, but no data that only looks like one.
fn visit_children(value: &mut Json, visit: &impl Fn(&str, &mut Json) -> Option<()>) {
    if let Json::Array(steps) = value {
        steps.iter_mut().for_each(|step| visit_children(step, visit));
    }
    for (field, member) in value.as_object_mut().into_iter().flatten() {
        match field.as_str() {
            "workflow" => {
                let name = member["name"].as_str().unwrap_or_default().to_owned();
                visit(&name, member);
            }
            "event" => member.as_object_mut().into_iter().flatten().for_each(|(_, it)| visit_children(it, visit)),
            "steps" | "compensate" | "handlers" | "failure" | "cancel" | "timeout" | "exit" => {
                visit_children(member, visit)
            }
            _ => {}
        }
    }
}
