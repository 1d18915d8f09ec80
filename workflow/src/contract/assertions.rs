//! Assertion keywords, which check a value without applying another subschema. Examples are `type`, `enum`, `minimum`
//! and `format`.
//!
//! The `jsonschema` crate checks them. Their cost is known in advance, so it is charged before the call. A long `enum`
//! is searched here instead. It is still charged as a scan, because histories record which payloads were too costly.

use jsonschema::{Draft, ValidationError, Validator};
use serde_json::{Map, Value as Json, json};

use super::Formats;
use super::budget::text_steps;
use super::pattern::group_name_comparisons;
use super::unique::compare;

const KEYWORDS: [&str; 17] = [
    "type",
    "const",
    "enum",
    "minimum",
    "maximum",
    "exclusiveMinimum",
    "exclusiveMaximum",
    "multipleOf",
    "minLength",
    "maxLength",
    "minItems",
    "maxItems",
    "minProperties",
    "maxProperties",
    "required",
    "dependentRequired",
    "format",
];
/// Keywords that are assertions in drafts 6 and 7, and only annotations in the other drafts.
const CONTENT_KEYWORDS: [&str; 2] = ["contentEncoding", "contentMediaType"];

/// The base cost, in budget steps, of checking a fractional `multipleOf`, which needs big-number arithmetic. The full
/// cost also grows with the binary exponents of the operands.
const DIVISION_STEPS: usize = 20;
/// The number of `enum` entries that a value can be compared with for one budget step.
const COMPARISONS_PER_STEP: usize = 4;
/// Maximum entries of an `enum` that are compared one by one.
const SCANNED_OPTIONS_MAX: usize = 8;

/// A long `enum`, prepared for binary search.
struct SortedEnum {
    options: Vec<Json>,
    /// The other assertions of its subschema.
    others: Validator,
}

pub(super) struct Assertions {
    validator: Validator,
    sorted_enum: Option<SortedEnum>,
    /// The value of `const`, if there is no other assertion than `type`.
    pub(super) constant: Option<Json>,
    /// The cost of comparing a scalar with the values of `const` and `enum`.
    scalar_steps: usize,
    /// The cost of comparing an array or object with the values of `const` and `enum`.
    container_steps: usize,
    /// True if the `enum` holds only strings (or, for the next field, only integers). A value is then found by one
    /// lookup, instead of being compared with each entry.
    is_enum_of_strings: bool,
    is_enum_of_integers: bool,
    /// The cost of looking up the required properties.
    required_steps: usize,
    parses_strings: bool,
    parses_patterns: bool,
    divisor: Option<f64>,
}

impl Assertions {
    /// The assertions among the keywords of a subschema.
    pub(super) fn select(keywords: &Map<String, Json>, draft: Draft) -> Map<String, Json> {
        let content = CONTENT_KEYWORDS.iter().filter(|_| matches!(draft, Draft::Draft6 | Draft::Draft7));
        let present = KEYWORDS.iter().chain(content).filter_map(|name| keywords.get_key_value(*name));
        let mut selected: Map<_, _> = present.map(|(name, value)| (name.clone(), value.clone())).collect();
        if let Some(Json::Object(dependencies)) = keywords.get("dependencies") {
            let lists = dependencies.iter().filter(|(_, value)| value.is_array());
            selected
                .insert("dependencies".to_owned(), lists.map(|(name, list)| (name.clone(), list.clone())).collect());
        }
        selected
    }

    /// Compiles the result of [`select`](Self::select).
    pub(super) fn compile(keywords: &Json, draft: Draft, formats: Formats) -> Result<Self, ValidationError<'static>> {
        let options = keywords["enum"].as_array().map_or(&[][..], Vec::as_slice);
        let compared = || options.iter().chain(keywords.get("const"));
        let is_enum_of = |is_kind: fn(&Json) -> bool| {
            keywords.get("const").is_none() && options.iter().all(|option| option.is_null() || is_kind(option))
        };
        let has = |name: &str| keywords.get(name).is_some();
        // The library already hashes an `enum` of strings.
        let is_long = options.len() > SCANNED_OPTIONS_MAX && !is_enum_of(Json::is_string);
        let sorted_enum = is_long.then(|| {
            let mut options = options.to_vec();
            options.sort_unstable_by(|left, right| compare(left, right, &mut 0));
            let others = keywords.as_object().into_iter().flatten().filter(|(name, _)| *name != "enum");
            let others = others.map(|(name, value)| (name.clone(), value.clone())).collect();
            validator(&others, draft, formats).map(|others| SortedEnum { options, others })
        });
        let is_constant = keywords.as_object().is_some_and(|all| all.len() == 1 + usize::from(has("type")));
        Ok(Self {
            constant: keywords.get("const").filter(|_| is_constant && draft != Draft::Draft4).cloned(),
            validator: validator(keywords, draft, formats)?,
            sorted_enum: sorted_enum.transpose()?,
            scalar_steps: compared().map(|value| value.as_str().map_or(1, text_steps)).sum::<usize>()
                / COMPARISONS_PER_STEP,
            container_steps: compared().map(steps_to_walk).sum::<usize>() / COMPARISONS_PER_STEP,
            is_enum_of_strings: is_enum_of(Json::is_string),
            is_enum_of_integers: is_enum_of(Json::is_i64),
            required_steps: ["required", "dependentRequired", "dependencies"]
                .into_iter()
                .filter_map(|name| keywords.get(name).map(steps_to_walk))
                .sum(),
            parses_strings: (formats == Formats::Checked && has("format")) || CONTENT_KEYWORDS.into_iter().any(has),
            parses_patterns: formats == Formats::Checked && keywords["format"] == "regex",
            divisor: keywords["multipleOf"].as_f64(),
        })
    }

    /// An upper bound of the cost of [`is_valid`](Self::is_valid), in budget steps.
    pub(super) fn steps(&self, value: &Json) -> usize {
        1 + match value {
            Json::String(text) => {
                let compare = if self.is_enum_of_strings { 0 } else { self.scalar_steps };
                let names = if self.parses_patterns { group_name_comparisons(text) / COMPARISONS_PER_STEP } else { 0 };
                compare + names + if self.parses_strings { text.len() } else { text_steps(text) - 1 }
            }
            Json::Number(number) => {
                let compare = if self.is_enum_of_integers && number.is_i64() { 0 } else { self.scalar_steps };
                let divide = |divisor| division_steps(number.as_f64().unwrap_or_default(), divisor);
                compare + self.divisor.map_or(0, divide)
            }
            Json::Object(_) => self.container_steps + self.required_steps,
            Json::Array(_) => self.container_steps,
            Json::Null | Json::Bool(_) if self.is_enum_of_strings || self.is_enum_of_integers => 0,
            Json::Null | Json::Bool(_) => self.scalar_steps,
        }
    }

    /// An upper bound of the cost of [`errors`](Self::errors), in budget steps. It is higher than that of `is_valid`,
    /// because each error copies its keyword's value.
    pub(super) fn error_steps(&self, value: &Json) -> usize {
        16 * (self.steps(value) + self.container_steps)
    }

    pub(super) fn is_valid(&self, value: &Json) -> bool {
        match &self.sorted_enum {
            // The library has a faster search for an integer among integers.
            Some(SortedEnum { options, others }) if !(self.is_enum_of_integers && value.is_i64()) => {
                options.binary_search_by(|option| compare(option, value, &mut 0)).is_ok() && others.is_valid(value)
            }
            _ => self.validator.is_valid(value),
        }
    }

    pub(super) fn errors<'v>(&'v self, value: &'v Json) -> impl Iterator<Item = ValidationError<'v>> {
        self.validator.iter_errors(value)
    }
}

fn validator(keywords: &Json, draft: Draft, formats: Formats) -> Result<Validator, ValidationError<'static>> {
    // Put the keywords behind a `$ref`, so that the library does not check them against the meta-schema. Subschemas
    // under unknown keywords were never checked, and may list a required property twice, for example.
    jsonschema::options()
        .with_draft(if draft == Draft::Unknown { Draft::Draft202012 } else { draft })
        .offline()
        .should_validate_formats(formats == Formats::Checked)
        .build(&json!({"$ref": "#/assertions", "assertions": keywords}))
}

fn division_steps(dividend: f64, divisor: f64) -> usize {
    let exponent = |number: f64| if number == 0.0 { 0 } else { ((number.to_bits() >> 52) & 0x7ff).abs_diff(1023) };
    DIVISION_STEPS + (exponent(dividend) + exponent(divisor)) as usize
}

/// The cost of visiting every part of a value, in budget steps.
pub(super) fn steps_to_walk(value: &Json) -> usize {
    match value {
        Json::String(text) => text_steps(text),
        Json::Array(items) => 1 + items.iter().map(steps_to_walk).sum::<usize>(),
        Json::Object(members) => {
            1 + members.iter().map(|(name, member)| text_steps(name) + steps_to_walk(member)).sum::<usize>()
        }
        Json::Null | Json::Bool(_) | Json::Number(_) => 1,
    }
}
