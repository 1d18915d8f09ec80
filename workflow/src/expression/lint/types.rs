//! Static types of values, for warnings.

use std::collections::BTreeMap;
use std::rc::Rc;

use serde_json::Value as Json;

use crate::collect::CollectTree;
use crate::contract::Shape;
use crate::value::Value;

/// Maximum types nested in one list or map type. Larger types become [`Type::Unknown`], to bound time and recursion.
const PARTS_MAX: usize = 200;

/// Maximum values of an `enum` that are inspected.
const ENUM_MAX: usize = 1_000;

/// The static type of a value.
#[derive(Clone, Default)]
pub(crate) enum Type<'a> {
    /// The analysis cannot tell, so nothing is reported.
    #[default]
    Unknown,
    /// Any JSON from a caller or a worker.
    Data,
    /// Data that a contract describes.
    Declared(Shape<'a>),
    Integer,
    Double,
    /// An integer or a double, depending on the value or on how it was written.
    Number,
    /// The milliseconds of `timestamp()`.
    Timestamp,
    /// Any string.
    Text,
    /// A string that needs no encoding in a URL, or that the author chose.
    SafeText,
    /// The beginning of a URL that reaches into its path or query.
    Url,
    List(Rc<Type<'a>>),
    Map(Rc<BTreeMap<String, Type<'a>>>),
}

impl<'a> Type<'a> {
    pub(super) fn of_literal(value: &Value) -> Self {
        match value {
            Value::Int(_) => Type::Integer,
            Value::Double(_) => Type::Double,
            Value::String(text) if is_url(text) && reaches_path(text) => Type::Url,
            Value::String(_) => Type::SafeText,
            _ => Type::Unknown,
        }
    }

    pub(crate) fn list(element: Self) -> Self {
        Type::List(Rc::new(element)).bounded()
    }

    pub(crate) fn map<K: Into<String>>(members: impl IntoIterator<Item = (K, Self)>) -> Self {
        Type::Map(Rc::new(members.into_iter().map(|(name, member)| (name.into(), member)).collect_tree())).bounded()
    }

    fn bounded(self) -> Self {
        if self.parts() > PARTS_MAX { Type::Unknown } else { self }
    }

    fn parts(&self) -> usize {
        1 + match self {
            Type::List(element) => element.parts(),
            Type::Map(members) => members.values().map(Type::parts).sum(),
            _ => 0,
        }
    }

    /// The type of the value once it is stored as a result. Whole doubles then become integers.
    pub(crate) fn stored(&self) -> Self {
        match self {
            Type::Double => Type::Number,
            Type::List(element) => Type::list(element.stored()),
            Type::Map(members) => Type::map(members.iter().map(|(name, member)| (name, member.stored()))),
            other => other.clone(),
        }
    }

    pub(super) fn member(&self, name: &str) -> Self {
        match self {
            Type::Data => Type::Data,
            Type::Declared(shape) => Self::below(shape, shape.property(name)),
            Type::Map(members) => members.get(name).cloned().unwrap_or_default(),
            _ => Type::Unknown,
        }
    }

    /// The type of the elements of a list.
    pub(crate) fn element(&self) -> Self {
        match self {
            Type::Data => Type::Data,
            Type::Declared(shape) => Self::below(shape, shape.items()),
            Type::List(element) => Type::clone(element),
            _ => Type::Unknown,
        }
    }

    fn below(outer: &Shape<'a>, inner: Option<Shape<'a>>) -> Self {
        if outer.is_conditional() { Type::Unknown } else { inner.map_or(Type::Data, Type::Declared) }
    }

    /// Converts a `Declared` type to the scalar type that its schema describes. Other types are unchanged.
    pub(crate) fn scalar(&self) -> Self {
        let Type::Declared(shape) = self else { return self.clone() };
        let listed = shape.keyword("enum").find_map(Json::as_array).map(Vec::as_slice);
        let listed = listed.or_else(|| shape.keyword("const").next().map(std::slice::from_ref));
        let all = |holds: fn(&Json) -> bool| listed.is_some_and(|values| values.iter().take(ENUM_MAX).all(holds));
        let has_safe_format = || shape.keyword("format").any(|format| format == "uuid" || format == "date");
        match shape.kind() {
            Some("integer") => Type::Integer,
            _ if all(Json::is_i64) => Type::Integer,
            Some("number") => Type::Number,
            _ if all(Json::is_string) || shape.keyword("pattern").next().is_some() || has_safe_format() => {
                Type::SafeText
            }
            Some("string") => Type::Text,
            None if !shape.is_conditional() && listed.is_none() => Type::Data,
            _ => Type::Unknown,
        }
    }

    /// True if the value may contain characters that change the meaning of a URL.
    pub(crate) fn needs_url_encoding(&self) -> bool {
        matches!(self.scalar(), Type::Data | Type::Text)
    }

    /// The type of a value that has either `self` or `other` as its type.
    pub(super) fn either(self, other: Self) -> Self {
        match (self.scalar(), other.scalar()) {
            (Type::Data, Type::Integer | Type::Double | Type::Number) | (Type::Integer | Type::Double, Type::Data) => {
                Type::Number
            }
            (Type::Data, _) | (_, Type::Data) => Type::Data,
            (Type::Text, _) | (_, Type::Text) => Type::Text,
            (Type::Integer, Type::Integer) => Type::Integer,
            (Type::Double, Type::Double) => Type::Double,
            (Type::Timestamp, Type::Timestamp) => Type::Timestamp,
            (Type::Number, _) | (_, Type::Number) => Type::Number,
            // Keep the declared type if the alternative is a list or map, as in `coalesce(input.items, [])`.
            _ if matches!(other, Type::List(_) | Type::Map(_)) && matches!(self, Type::Declared(_)) => self,
            _ => Type::Unknown,
        }
    }

    /// The type of `+`, `-`, `*` or `/` on two numbers.
    pub(super) fn arithmetic(&self, other: &Self) -> Self {
        let is_number = |side: &Self| matches!(side, Type::Data | Type::Integer | Type::Number | Type::Timestamp);
        match (self.scalar(), other.scalar()) {
            (Type::Double, _) | (_, Type::Double) => Type::Double,
            (Type::Integer | Type::Timestamp, Type::Integer | Type::Timestamp) => Type::Integer,
            (left, right) if is_number(&left) && is_number(&right) => Type::Number,
            _ => Type::Unknown,
        }
    }
}

/// True if a text begins like an HTTP URL.
pub(crate) fn is_url(text: &str) -> bool {
    let starts_with = |scheme: &str| text.get(..scheme.len()).is_some_and(|start| start.eq_ignore_ascii_case(scheme));
    starts_with("http://") || starts_with("https://")
}

/// True if a URL prefix extends beyond its host.
pub(crate) fn reaches_path(url: &str) -> bool {
    url.split_once("://").map_or(url, |(_, rest)| rest).contains(['/', '?', '#'])
}
