//! Compiles a schema into a [`Graph`]. Each reachable subschema is compiled once, without recursion.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ptr;
use std::sync::Arc;

use referencing::{Draft, Registry, Resolved, Resolver, Vocabulary};
use serde_json::{Map, Value as Json};

use super::assertions::{Assertions, steps_to_walk};
use super::budget::text_steps;
use super::compile_budget::Patterns;
use super::constants::Constants;
use super::graph::{ANYTHING, Graph, Keyword, NOTHING, NodeId, Properties, Reach};
use super::pattern::SchemaPattern;
use super::references::References;
use super::{ContractFault, Formats, dialect, short};
use crate::footprint::Footprint;
use crate::value::estimated_bytes;
use crate::value::pointer::join;

/// Estimated memory of a node, and of a validator without the values of its keywords.
const NODE_BYTES: usize = 128;
const VALIDATOR_BYTES: usize = 512;

type Result<T> = std::result::Result<T, ContractFault>;

pub(super) fn compile(schema: &Json, formats: Formats, patterns: &mut Patterns<'_>) -> Result<Graph> {
    let unresolved = |error: referencing::Error| ContractFault::new("", error.to_string());
    let draft = dialect::of(schema).unwrap_or(Draft::Draft202012);
    let resource = draft.create_resource_ref(schema);
    let base = resource.id().unwrap_or_else(|| References::of(schema).implied_base());
    // Keep the registry's default retriever, which never fetches external schemas.
    let registry = Registry::new().draft(draft).add(base, resource);
    let registry = registry.and_then(referencing::RegistryBuilder::prepare).map_err(unresolved)?;
    let mut base = referencing::uri::from_str(base).map_err(unresolved)?;
    base.set_fragment(None);
    let mut compiler = Compiler {
        document: schema,
        formats,
        is_dynamic: mentions(schema, ["$dynamicAnchor", "$recursiveAnchor"]),
        has_unevaluated: mentions(schema, ["unevaluatedProperties", "unevaluatedItems"]),
        nodes: vec![Box::new([]), Box::new([Keyword::False])],
        ids: HashMap::new(),
        pending: Vec::new(),
        assertions: HashMap::new(),
        patterns,
        copy_steps: 0,
    };
    let resolver = registry.resolver(base).in_subresource(resource).map_err(unresolved)?;
    let root = compiler.node(schema, resolver, draft)?;
    let mut nullable = BTreeSet::new();
    while let Some((id, subschema)) = compiler.pending.pop() {
        nullable.extend((subschema.json["nullable"] == true).then_some(id));
        compiler.nodes[id] = compiler.keywords(&subschema)?.into();
    }
    let (reach, constants) = (Reach::of(&compiler.nodes), Constants::of_unions(&compiler.nodes));
    let has_look_around = compiler.patterns.compiled.values().any(|pattern| pattern.has_look_around());
    Ok(Graph {
        footprint: compiler.footprint(),
        reach,
        constants,
        nullable,
        has_look_around,
        nodes: compiler.nodes,
        root,
    })
}

/// A subschema in object form (not `true` or `false`), with its reference resolver and draft.
struct Subschema<'s> {
    json: &'s Json,
    members: &'s Map<String, Json>,
    resolver: Resolver<'s>,
    draft: Draft,
}

impl<'s> Subschema<'s> {
    /// The value of a keyword, if this draft has it.
    fn get(&self, keyword: &str) -> Option<&'s Json> {
        self.members.get(keyword).filter(|_| self.draft.is_known_keyword(keyword))
    }

    /// True if the vocabulary is enabled for this subschema. Only a custom meta-schema that is bundled in the schema
    /// can disable a vocabulary.
    fn has_vocabulary(&self, vocabulary: &Vocabulary) -> bool {
        self.draft != Draft::Unknown || {
            let resource = self.resolver.lookup("").map_or(self.json, |resolved| resolved.contents());
            self.resolver.find_vocabularies(self.draft, resource).contains(vocabulary)
        }
    }
}

struct Compiler<'s, 'p, 'b> {
    document: &'s Json,
    formats: Formats,
    /// True if the target of a reference can depend on the dynamic scope.
    is_dynamic: bool,
    has_unevaluated: bool,
    nodes: Vec<Box<[Keyword]>>,
    /// The nodes of each subschema, by dynamic scope.
    ids: HashMap<*const Json, HashMap<Vec<String>, NodeId>>,
    pending: Vec<(NodeId, Subschema<'s>)>,
    assertions: HashMap<(Draft, String), Arc<Assertions>>,
    patterns: &'p mut Patterns<'b>,
    copy_steps: usize,
}

impl<'s> Compiler<'s, '_, '_> {
    /// Returns the node of a subschema. If the subschema has no node yet, allocates one and queues it for compilation.
    fn node(&mut self, json: &'s Json, resolver: Resolver<'s>, draft: Draft) -> Result<NodeId> {
        let members = match json {
            Json::Bool(false) => return Ok(NOTHING),
            Json::Bool(true) => return Ok(ANYTHING),
            Json::Object(members) if members.is_empty() => return Ok(ANYTHING),
            Json::Object(members) => members,
            _ => return Err(self.fault(json, "a JSON Schema is an object or a boolean")),
        };
        let scope = self.dynamic_scope(&resolver);
        let copies = self.ids.entry(ptr::from_ref(json)).or_default();
        let id = *copies.entry(scope).or_insert(self.nodes.len());
        if id == self.nodes.len() {
            if copies.len() > 1 {
                self.copy_steps += steps_to_walk(json);
            }
            self.nodes.push(Box::new([]));
            self.pending.push((id, Subschema { json, members, resolver, draft }));
        }
        if self.copy_steps > self.patterns.budget.copy_steps_max {
            return Err(ContractFault::new("", "too costly: dynamic references reach subschemas in too many scopes"));
        }
        Ok(id)
    }

    /// The resources in the dynamic scope, outermost first. Repeats are omitted, because entering a resource again does
    /// not change the target of any dynamic reference.
    fn dynamic_scope(&mut self, resolver: &Resolver<'s>) -> Vec<String> {
        let (mut scope, uris) = (Vec::new(), resolver.dynamic_scope());
        if self.is_dynamic {
            for uri in uris.iter().map(|uri| uri.as_str()).collect::<Vec<_>>().into_iter().rev() {
                self.copy_steps += text_steps(uri) + scope.len() / 16;
                if !scope.iter().any(|outer| outer == uri) {
                    scope.push(uri.to_owned());
                }
            }
        }
        scope
    }

    fn child(&mut self, parent: &Subschema<'s>, json: &'s Json) -> Result<NodeId> {
        let draft = parent.draft.detect(json);
        let resolver = parent.resolver.in_subresource(draft.create_resource_ref(json));
        let resolver = resolver.map_err(|error| self.fault(json, error.to_string()))?;
        self.node(json, resolver, draft)
    }

    fn one(&mut self, parent: &Subschema<'s>, keyword: &str) -> Result<Option<NodeId>> {
        parent.get(keyword).map(|json| self.child(parent, json)).transpose()
    }

    /// Like [`one`](Self::one), but ignores a value that is not a schema.
    fn one_if_schema(&mut self, parent: &Subschema<'s>, keyword: &str) -> Result<Option<NodeId>> {
        let is_schema = parent.get(keyword).is_some_and(|json| json.is_object() || json.is_boolean());
        if is_schema { self.one(parent, keyword) } else { Ok(None) }
    }

    fn list(&mut self, parent: &Subschema<'s>, keyword: &str) -> Result<Option<Vec<NodeId>>> {
        let Some(json) = parent.get(keyword) else { return Ok(None) };
        let items = json.as_array().ok_or_else(|| self.fault(json, "expected an array of schemas"))?;
        items.iter().map(|item| self.child(parent, item)).collect::<Result<_>>().map(Some)
    }

    fn named(&mut self, parent: &Subschema<'s>, keyword: &str) -> Result<Vec<(&'s str, NodeId)>> {
        let Some(json) = parent.get(keyword) else { return Ok(Vec::new()) };
        let members = json.as_object().ok_or_else(|| self.fault(json, "expected an object of schemas"))?;
        // Skip the arrays in `dependencies`: they are assertions, not schemas.
        let schemas = members.iter().filter(|(_, member)| !(keyword == "dependencies" && member.is_array()));
        schemas.map(|(name, member)| Ok((name.as_str(), self.child(parent, member)?))).collect()
    }

    fn keywords(&mut self, schema: &Subschema<'s>) -> Result<Vec<Keyword>> {
        let mut keywords = Vec::new();
        if !dialect::is_only_reference(schema.draft, schema.json) {
            if schema.has_vocabulary(&Vocabulary::Validation) {
                self.assertions(schema, &mut keywords)?;
            }
            if schema.has_vocabulary(&Vocabulary::Applicator) {
                self.object_keywords(schema, &mut keywords)?;
                self.array_keywords(schema, &mut keywords)?;
                self.in_place_keywords(schema, &mut keywords)?;
            }
            if schema.has_vocabulary(&Vocabulary::Unevaluated) {
                keywords.extend(self.one(schema, "unevaluatedProperties")?.map(Keyword::UnevaluatedProperties));
                keywords.extend(self.one(schema, "unevaluatedItems")?.map(Keyword::UnevaluatedItems));
            }
        }
        // A workflow's input is closed with this keyword, so the root has it in every draft.
        if ptr::eq(schema.json, self.document)
            && schema.get("unevaluatedProperties").is_none()
            && schema.json["unevaluatedProperties"] == false
        {
            keywords.push(Keyword::UnevaluatedProperties(NOTHING));
        }
        for keyword in ["$ref", "$recursiveRef", "$dynamicRef"] {
            keywords.extend(self.reference(schema, keyword)?.map(Keyword::Ref));
        }
        Ok(keywords)
    }

    fn assertions(&mut self, schema: &Subschema<'s>, keywords: &mut Vec<Keyword>) -> Result<()> {
        let selected = Assertions::select(schema.members, schema.draft);
        if !selected.is_empty() {
            let selected = Json::Object(selected);
            let key = (schema.draft, selected.to_string());
            if !self.assertions.contains_key(&key) {
                let compiled = Assertions::compile(&selected, schema.draft, self.formats);
                let compiled = compiled.map_err(|error| self.fault(schema.json, error.to_string()))?;
                self.assertions.insert(key.clone(), Arc::new(compiled));
            }
            keywords.push(Keyword::Assertions(Arc::clone(&self.assertions[&key])));
        }
        if let Some(json) = schema.get("pattern") {
            let source = json.as_str().ok_or_else(|| self.fault(json, "a pattern is a string"))?;
            keywords.push(Keyword::Pattern(self.pattern(source, json)?));
        }
        if schema.get("uniqueItems") == Some(&Json::Bool(true)) {
            keywords.push(Keyword::UniqueItems);
        }
        Ok(())
    }

    fn pattern(&mut self, source: &str, at: &Json) -> Result<Arc<SchemaPattern>> {
        self.patterns.compile(source).map_err(|message| self.fault(at, message))
    }

    fn object_keywords(&mut self, schema: &Subschema<'s>, keywords: &mut Vec<Keyword>) -> Result<()> {
        let named: BTreeMap<_, _> = owned(self.named(schema, "properties")?);
        let is_tag = |property: &Json| {
            property.get("const").is_some() || property["enum"].as_array().is_some_and(|options| options.len() == 1)
        };
        let tags = named.iter().filter(|(name, _)| is_tag(&schema.json["properties"][name.as_str()]));
        let tags: Vec<_> = tags.map(|(name, node)| (name.clone(), *node)).collect();
        if !tags.is_empty() {
            keywords.insert(0, Keyword::Tags(tags));
        }
        let mut patterns = Vec::new();
        for (source, node) in self.named(schema, "patternProperties")? {
            patterns.push((self.pattern(source, &schema.json["patternProperties"][source])?, node));
        }
        let additional = self.one(schema, "additionalProperties")?;
        if !named.is_empty() || !patterns.is_empty() || additional.is_some() {
            keywords.push(Keyword::Properties(Box::new(Properties { named, patterns, additional })));
        }
        keywords.extend(self.one_if_schema(schema, "propertyNames")?.map(Keyword::PropertyNames));
        Ok(())
    }

    fn array_keywords(&mut self, schema: &Subschema<'s>, keywords: &mut Vec<Keyword>) -> Result<()> {
        if let Some(prefix) = self.list(schema, "prefixItems")? {
            keywords.push(Keyword::Items { prefix, rest: self.one_if_schema(schema, "items")? });
        } else if let Some(rest) = self.one_if_schema(schema, "items")? {
            keywords.push(Keyword::Items { prefix: Vec::new(), rest: Some(rest) });
        }
        if schema.get("items").is_some_and(Json::is_array) {
            let prefix = self.list(schema, "items")?.unwrap_or_default();
            keywords.push(Keyword::Items { prefix, rest: self.one(schema, "additionalItems")? });
        }
        if let Some(contains) = self.one(schema, "contains")? {
            let bound = |keyword, absent| schema.get(keyword).and_then(Json::as_f64).map_or(absent, |n| n as u64);
            let (min, max) = (bound("minContains", 1), bound("maxContains", u64::MAX));
            keywords.push(Keyword::Contains { schema: contains, min, max });
        }
        Ok(())
    }

    fn in_place_keywords(&mut self, schema: &Subschema<'s>, keywords: &mut Vec<Keyword>) -> Result<()> {
        let non_empty = |named: Vec<_>| (!named.is_empty()).then(|| owned(named));
        keywords.extend(non_empty(self.named(schema, "dependencies")?).map(Keyword::Dependencies));
        keywords.extend(non_empty(self.named(schema, "dependentSchemas")?).map(Keyword::DependentSchemas));
        keywords.extend(self.list(schema, "allOf")?.map(Keyword::AllOf));
        keywords.extend(self.list(schema, "anyOf")?.map(Keyword::AnyOf));
        keywords.extend(self.list(schema, "oneOf")?.map(Keyword::OneOf));
        if let Some(not) = self.one(schema, "not")? {
            keywords.push(Keyword::Not { schema: not, text: short(schema.json["not"].to_string()) });
        }
        // Compile an `if` that has no `then` or `else` only if the schema uses `unevaluatedProperties` or
        // `unevaluatedItems`. Otherwise it has no effect.
        let has_effect = self.has_unevaluated || schema.get("then").or(schema.get("else")).is_some();
        if has_effect && let Some(condition) = self.one_if_schema(schema, "if")? {
            let then = self.one(schema, "then")?.unwrap_or(ANYTHING);
            keywords.push(Keyword::If { condition, then, otherwise: self.one(schema, "else")?.unwrap_or(ANYTHING) });
        }
        Ok(())
    }

    fn reference(&mut self, schema: &Subschema<'s>, keyword: &str) -> Result<Option<NodeId>> {
        let is_recursive = keyword == "$recursiveRef";
        let Some(json) = schema.get(keyword).filter(|_| !is_recursive || schema.draft == Draft::Draft201909) else {
            return Ok(None);
        };
        let resolved = match json.as_str().ok_or_else(|| self.fault(json, "a reference is a string"))? {
            _ if is_recursive => schema.resolver.lookup_recursive_ref(),
            "" => return Ok(None),
            reference => schema.resolver.lookup(reference),
        };
        let (target, resolver, draft) =
            resolved.map(Resolved::into_inner).map_err(|error| self.fault(json, error.to_string()))?;
        if ptr::eq(target, schema.json) { Ok(None) } else { self.node(target, resolver, draft).map(Some) }
    }

    fn footprint(&self) -> Footprint {
        // Assertions hold up to three copies of an `enum` or a `const`.
        let assertions = self.assertions.keys().map(|(_, text)| VALIDATOR_BYTES + 3 * estimated_bytes(text));
        let mut footprint = Footprint::new(self.nodes.len() * NODE_BYTES + assertions.sum::<usize>());
        self.patterns.compiled.values().for_each(|pattern| pattern.add_to(&mut footprint));
        footprint
    }

    fn fault(&self, at: &Json, message: impl Into<String>) -> ContractFault {
        ContractFault::new(&pointer_to(self.document, at).unwrap_or_default(), message)
    }
}

fn owned<C: FromIterator<(String, NodeId)>>(named: Vec<(&str, NodeId)>) -> C {
    named.into_iter().map(|(name, node)| (name.to_owned(), node)).collect()
}

/// True if any object in `json` has a member with one of these names.
fn mentions(json: &Json, names: [&str; 2]) -> bool {
    match json {
        Json::Array(items) => items.iter().any(|item| mentions(item, names)),
        Json::Object(members) => {
            members.iter().any(|(name, member)| names.contains(&&**name) || mentions(member, names))
        }
        _ => false,
    }
}

/// The JSON pointer of a part of `json`.
fn pointer_to(json: &Json, part: &Json) -> Option<String> {
    match json {
        _ if ptr::eq(json, part) => Some(String::new()),
        Json::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| pointer_to(item, part).map(|rest| join("", index) + &rest)),
        Json::Object(members) => {
            members.iter().find_map(|(name, member)| pointer_to(member, part).map(|rest| join("", name) + &rest))
        }
        _ => None,
    }
}
