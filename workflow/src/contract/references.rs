//! Resolves `$ref` within one schema.

use std::cell::{OnceCell, RefCell};
use std::collections::HashMap;
use std::ptr;

use percent_encoding::percent_decode_str;
use referencing::{Draft, Uri, uri};
use serde_json::Value as Json;

use super::dialect;
use super::schema::each;

/// Subschemas by their declared name.
type NamedSchemas<'a> = HashMap<&'a str, &'a Json>;

/// For each subschema whose reference is a URI, the resource that has it as its `$id` once both are absolute.
type RelativeTargets<'a> = HashMap<*const Json, &'a Json>;

/// The base URI of a schema that declares none.
const DEFAULT_BASE: &str = "json-schema:///";

/// A `$ref` resolver for one schema. It caches names on first use, because a schema can have many references.
pub(super) struct References<'a> {
    root: &'a Json,
    pub(super) draft: Draft,
    ids: OnceCell<NamedSchemas<'a>>,
    relative: OnceCell<RelativeTargets<'a>>,
    /// Cached anchors, keyed by the subschema that was searched for them.
    anchors: RefCell<HashMap<*const Json, NamedSchemas<'a>>>,
    /// Cached targets, keyed by the memory address of the reference string. The string itself is not the key, because
    /// it can be long.
    targets: RefCell<HashMap<*const str, Option<&'a Json>>>,
}

impl<'a> References<'a> {
    pub(super) fn of(root: &'a Json) -> Self {
        let draft = dialect::of(root).unwrap_or(Draft::Draft202012);
        Self {
            root,
            draft,
            ids: OnceCell::new(),
            relative: OnceCell::new(),
            anchors: RefCell::default(),
            targets: RefCell::default(),
        }
    }

    /// The subschema that the `$ref` or `$dynamicRef` in `part` points to.
    pub(super) fn target(&self, part: &'a Json) -> Option<&'a Json> {
        let target = part.get("$ref").or_else(|| part.get("$dynamicRef")).and_then(Json::as_str)?;
        *self.targets.borrow_mut().entry(ptr::from_ref(target)).or_insert_with(|| self.resolve(part, target))
    }

    /// True if the draft ignores the keywords beside the `$ref` of `part`.
    pub(super) fn is_only_reference(&self, part: &Json) -> bool {
        dialect::is_only_reference(self.draft, part)
    }

    /// The schema that a reference names.
    pub(super) fn resolve(&self, part: &Json, target: &str) -> Option<&'a Json> {
        let (resource, fragment) = target.split_once('#').unwrap_or((target, ""));
        let base = if resource.is_empty() { self.root } else { self.resource(part, resource)? };
        if fragment.is_empty() {
            return Some(base);
        }
        if !fragment.starts_with('/') {
            // Older drafts declare an anchor as `$id: "#name"`.
            let by_id = || self.ids().get(target).copied().filter(|_| self.draft != Draft::Draft202012);
            return self.anchor(base, fragment).or_else(by_id);
        }
        base.pointer(&String::from_utf8(percent_decode_str(fragment).collect()).unwrap_or_default())
    }

    /// The subschema whose `$id` a reference in `part` names, letter for letter or relative to its base URI.
    pub(super) fn resource(&self, part: &Json, name: &str) -> Option<&'a Json> {
        let relative = || self.relative.get_or_init(|| self.relative_targets()).get(&ptr::from_ref(part));
        self.ids().get(name).or_else(relative).copied()
    }

    /// The first reference to a resource that no `$id` spells in the same way.
    pub(super) fn first_relative(&self) -> Option<&'a str> {
        let mut first = None;
        each(self.root, &mut |_, part| first = first.or(resource_of(part).filter(|it| !self.ids().contains_key(it))));
        first
    }

    /// The base URI of a root without an `$id`. A file that embeds its neighbours is taken to lie beside them.
    pub(super) fn implied_base(&self) -> &'a str {
        let directory = |name: &str| {
            let ids = self.ids().keys().filter_map(|id| id.trim_end_matches('#').strip_suffix(name));
            ids.filter(|directory| directory.ends_with('/') && directory.contains(':')).min()
        };
        self.first_relative().and_then(|name| directory(name.trim_start_matches("./"))).unwrap_or(DEFAULT_BASE)
    }

    fn relative_targets(&self) -> RelativeTargets<'a> {
        let Ok(base) = uri::from_str(self.implied_base()) else { return HashMap::new() };
        // The resources around the current subschema, each with the prefix of its pointers.
        let mut around = vec![(String::new(), base)];
        let mut resources = HashMap::new();
        let mut wanted = Vec::new();
        each(self.root, &mut |pointer, part| {
            while around.pop_if(|(prefix, _)| !pointer.starts_with(prefix.as_str())).is_some() {}
            let absolute = |around: &[(String, Uri<String>)], name: &str| {
                uri::resolve_against(&around.last()?.1.borrow(), name.trim_end_matches('#')).ok()
            };
            let id = part.get(self.id_keyword()).and_then(Json::as_str).filter(|id| !id.starts_with('#'));
            if let Some(id) = id.and_then(|id| absolute(&around, id)) {
                resources.entry(id.as_str().to_owned()).or_insert(part);
                around.push((format!("{pointer}/"), id));
            }
            wanted.extend(resource_of(part).and_then(|name| absolute(&around, name)).map(|name| (part, name)));
        });
        wanted
            .into_iter()
            .filter_map(|(part, name)| Some((ptr::from_ref(part), *resources.get(name.as_str())?)))
            .collect()
    }

    fn id_keyword(&self) -> &'static str {
        if self.draft == Draft::Draft4 { "id" } else { "$id" }
    }

    /// True if any subschema has an `$id`. In that case, the target of a JSON pointer reference depends on where the
    /// reference appears.
    pub(super) fn has_ids(&self) -> bool {
        !self.ids().is_empty()
    }

    fn ids(&self) -> &NamedSchemas<'a> {
        self.ids.get_or_init(|| named(self.root, self.id_keyword()))
    }

    fn anchor(&self, base: &'a Json, name: &str) -> Option<&'a Json> {
        let mut anchors = self.anchors.borrow_mut();
        let named = anchors.entry(ptr::from_ref(base)).or_insert_with(|| {
            let mut anchors = named(base, "$dynamicAnchor");
            anchors.extend(named(base, "$anchor"));
            anchors
        });
        named.get(name).copied()
    }
}

/// The URI in the reference of a subschema, without its fragment.
fn resource_of(part: &Json) -> Option<&str> {
    let target = part.get("$ref").or_else(|| part.get("$dynamicRef"))?.as_str()?;
    target.split('#').next().filter(|resource| !resource.is_empty())
}

/// Indexes the subschemas of `base` by the value of `keyword`. If a name is repeated, the first subschema wins.
fn named<'a>(base: &'a Json, keyword: &str) -> NamedSchemas<'a> {
    let mut found = HashMap::new();
    each(base, &mut |_, part| {
        if let Some(name) = part.get(keyword).and_then(Json::as_str) {
            found.entry(name).or_insert(part);
        }
    });
    found
}
