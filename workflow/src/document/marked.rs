//! The tree that YAML and JSON sources are parsed into: JSON values with source positions.

use crate::value::large_number::INTEGER_MAX;

/// A position in the source. Lines and columns start at 1, and columns count characters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct SourcePosition {
    /// Line number, from 1.
    pub line: u32,
    /// Column in characters, from 1.
    pub column: u32,
}

impl SourcePosition {
    /// The position `characters` further along the same line.
    #[must_use]
    pub(crate) fn moved(self, characters: u32) -> SourcePosition {
        SourcePosition { line: self.line, column: self.column.saturating_add(characters) }
    }
}

/// A value and its position.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Marked {
    pub(super) tree: Tree,
    pub(super) place: SourcePosition,
    /// The position of a string's first character, if the source has the string verbatim on one line. Offsets in the
    /// string then map to source positions.
    pub(super) inside: Option<SourcePosition>,
    pub(super) notation: Notation,
    /// The indexes of a large object's members, sorted by key. The checks look up a key for every expression, so a
    /// linear search would be too slow.
    pub(super) by_key: Box<[u32]>,
}

/// YAML notations that can differ from what the author meant.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) enum Notation {
    #[default]
    Other,
    /// A number without a tag, as written.
    Number(Box<str>),
    /// A scalar introduced by `|` or `>`.
    Block,
}

/// A JSON value. A whole number up to 2^53 is always an `Integer`.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Tree {
    Null,
    Boolean(bool),
    Integer(i64),
    /// The double, and the number as written (`1.10`).
    Number(f64, Box<str>),
    Text(String),
    List(Vec<Marked>),
    Map(Vec<Entry>),
}

/// One member of an object. Members are in source order, and keys are unique.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Entry {
    pub(super) key: String,
    pub(super) key_place: SourcePosition,
    pub(super) value: Marked,
}

pub(super) const BEYOND_INTEGER_MAX: &str = "numbers beyond 2^53 lose precision; write it as a string";

/// Maximum nesting of lists and objects, so that code that walks a tree can recurse safely.
pub(super) const NESTING_MAX: usize = 100;

/// Objects with at most this many members get no key index, and are searched linearly.
const UNINDEXED_MEMBERS_MAX: usize = 32;

impl Marked {
    pub(super) fn new(tree: Tree, place: SourcePosition) -> Marked {
        let mut by_key = Box::<[u32]>::default();
        if let Tree::Map(entries) = &tree
            && entries.len() > UNINDEXED_MEMBERS_MAX
        {
            by_key = (0..).take(entries.len()).collect();
            by_key.sort_by_key(|index| &entries[*index as usize].key);
        }
        Marked { tree, place, inside: None, notation: Notation::Other, by_key }
    }

    /// The member called `key`, when this is an object that has it.
    pub(super) fn get(&self, key: &str) -> Option<&Marked> {
        self.entry(key).map(|entry| &entry.value)
    }

    fn entry(&self, key: &str) -> Option<&Entry> {
        let entries = self.entries();
        if self.by_key.is_empty() {
            return entries.iter().find(|entry| entry.key == key);
        }
        let found = self.by_key.binary_search_by_key(&key, |index| &entries[*index as usize].key).ok()?;
        Some(&entries[self.by_key[found] as usize])
    }

    /// The members of an object; empty for any other value.
    pub(super) fn entries(&self) -> &[Entry] {
        match &self.tree {
            Tree::Map(entries) => entries,
            _ => &[],
        }
    }

    /// The items of a list; empty for any other value.
    pub(super) fn items(&self) -> &[Marked] {
        match &self.tree {
            Tree::List(items) => items,
            _ => &[],
        }
    }

    /// The string, if this is one.
    pub(super) fn text(&self) -> Option<&str> {
        match &self.tree {
            Tree::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The name of the value's type, for messages.
    pub(super) fn what(&self) -> &'static str {
        match self.tree {
            Tree::Null => "null",
            Tree::Boolean(_) => "a boolean",
            Tree::Integer(_) | Tree::Number(..) => "a number",
            Tree::Text(_) => "a string",
            Tree::List(_) => "a list",
            Tree::Map(_) => "an object",
        }
    }

    /// The value without positions.
    pub(super) fn to_json(&self) -> serde_json::Value {
        match &self.tree {
            Tree::Null => serde_json::Value::Null,
            Tree::Boolean(flag) => (*flag).into(),
            Tree::Integer(number) => (*number).into(),
            Tree::Number(number, written) => written.parse::<u64>().map_or_else(|_| (*number).into(), Into::into),
            Tree::Text(text) => text.as_str().into(),
            Tree::List(items) => items.iter().map(Marked::to_json).collect(),
            Tree::Map(entries) => entries
                .iter()
                .map(|entry| (entry.key.clone(), entry.value.to_json()))
                .collect::<serde_json::Map<_, _>>()
                .into(),
        }
    }

    /// The position of the key that `pointer` names, or else of the nearest existing value.
    pub(super) fn key_place_of(&self, pointer: &str) -> SourcePosition {
        let Some((around, name)) = pointer.rsplit_once('/') else { return self.place };
        let name = name.replace("~1", "/").replace("~0", "~");
        let entry = self.at(around).entry(&name);
        entry.map_or_else(|| self.place_of(pointer), |entry| entry.key_place)
    }

    /// The position of the value that `pointer` names, or of its nearest existing ancestor.
    pub(super) fn place_of(&self, pointer: &str) -> SourcePosition {
        self.at(pointer).place
    }

    fn at(&self, pointer: &str) -> &Marked {
        let mut node = self;
        for segment in pointer.split('/').skip(1) {
            let key = segment.replace("~1", "/").replace("~0", "~");
            let next = match &node.tree {
                Tree::List(items) => key.parse::<usize>().ok().and_then(|index| items.get(index)),
                _ => node.get(&key),
            };
            match next {
                Some(next) => node = next,
                None => break,
            }
        }
        node
    }
}

/// Converts a double to a tree, or returns an error message. Whole doubles become integers, as in all of Orbit's
/// output.
pub(super) fn number(value: f64, written: &str) -> Result<Tree, &'static str> {
    if !value.is_finite() {
        return Err("JSON cannot represent this number");
    }
    if value.abs() > INTEGER_MAX as f64 {
        return Err(BEYOND_INTEGER_MAX);
    }
    if value.fract() == 0.0 {
        return Ok(Tree::Integer(value as i64));
    }
    Ok(Tree::Number(value, written.into()))
}

/// Converts an integer to a tree, or returns an error message.
pub(super) fn integer(value: Option<i64>) -> Result<Tree, &'static str> {
    match value {
        Some(value) if (-INTEGER_MAX..=INTEGER_MAX).contains(&value) => Ok(Tree::Integer(value)),
        _ => Err(BEYOND_INTEGER_MAX),
    }
}
