//! The ECMA-262 patterns of `pattern` and `patternProperties`.

use jsonschema_regex::{PatternAnalysis, RepeatedClass, Search};

use super::budget::Exceeded;
use crate::pattern::{Matcher, OverBudget, Pattern};

/// Work for one byte when no automaton is needed.
const SCAN_WORK_PER_BYTE: u64 = 4;
/// Work for parsing one byte of a pattern, and for loading one character class.
const PARSE_WORK_PER_BYTE: u64 = 1_000;
const CLASS_WORK: u64 = 1_000_000;
const FOLDED_CLASS_WORK: u64 = 10_000_000;

pub(super) struct SchemaPattern {
    pub(super) source: String,
    engine: Engine,
}

/// The first two need no automaton, so its size limit does not apply to them.
enum Engine {
    /// `^(a|b|c)$`, sorted.
    Words(Vec<String>),
    /// `^[a-z]{1,5000}$`.
    RepeatedClass(RepeatedClass),
    Automaton(Pattern),
}

impl SchemaPattern {
    /// Compiles `source`, and subtracts the work from `work_left`. The result is `None` if the pattern is invalid, too
    /// large, or needs look-around or backreferences.
    pub(super) fn compile(source: &str, work_left: &mut u64) -> Result<Option<Self>, OverBudget> {
        let engine = if let Some(PatternAnalysis::Alternation(mut words)) = jsonschema_regex::analyze_pattern(source) {
            words.sort_unstable();
            Some(Engine::Words(words))
        } else {
            *work_left = work_left.checked_sub(translation_work(source)).ok_or(OverBudget)?;
            let Ok(translated) = jsonschema_regex::to_rust_regex(source) else { return Ok(None) };
            let form = jsonschema_regex::search_form(source, &translated);
            let mut automaton = |source| Ok(Pattern::compile_within(source, work_left)?.ok().map(Engine::Automaton));
            match &form {
                Some(Search::RepeatedClass(class)) => Some(Engine::RepeatedClass(class.clone())),
                Some(Search::Collapsed(collapsed)) => automaton(collapsed.as_str())?,
                None => automaton(&translated)?,
            }
        };
        Ok(engine.map(|engine| Self { source: source.to_owned(), engine }))
    }

    /// Matches `text`, and subtracts the work from `work_left`.
    pub(super) fn is_match(&self, text: &str, matcher: &mut Matcher, work_left: &mut u64) -> Result<bool, Exceeded> {
        let mut scan = || {
            *work_left = work_left.checked_sub(text.len() as u64 * SCAN_WORK_PER_BYTE).ok_or(Exceeded::PatternWork)?;
            Ok(())
        };
        match &self.engine {
            Engine::Words(words) => scan().map(|()| words.binary_search_by(|word| word.as_str().cmp(text)).is_ok()),
            Engine::RepeatedClass(class) => scan().map(|()| class.is_match(text)),
            Engine::Automaton(pattern) => matcher.is_match(pattern, text, work_left).map_err(|_| Exceeded::PatternWork),
        }
    }
}

/// An upper estimate of the work for translating a pattern from ECMA-262.
fn translation_work(source: &str) -> u64 {
    let count = |part: &str| source.matches(part).count() as u64;
    // The pattern is parsed again for each control escape, and moved for each other escape.
    let per_byte = PARSE_WORK_PER_BYTE * (1 + count(r"\c")) + count(r"\") / 8;
    let classes = count(r"\p") + count(r"\P");
    let may_fold_case = source.split("(?").skip(1).any(|group| group.starts_with(['i', 'm', 's']));
    let class_work = if may_fold_case { (classes + count("[")) * FOLDED_CLASS_WORK } else { classes * CLASS_WORK };
    (source.len() as u64).saturating_mul(per_byte).saturating_add(class_work)
}
