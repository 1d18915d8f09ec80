//! Compiles a pattern within a budget.
//!
//! The size limit bounds only the NFA. Before the NFA is built, each `\w` takes 6 KB and each `(?i)[\s\S]` takes
//! milliseconds. So each stage is charged before it runs, with an upper estimate from the result of the previous stage.

use std::sync::Arc;

use regex_automata::meta;
use regex_automata::nfa::thompson::{Compiler, Config, NFA, WhichCaptures};
use regex_syntax::ast::{self, Ast, ClassPerl, ClassPerlKind, ClassSetItem, ClassUnicode, ClassUnicodeKind, Flag};
use regex_syntax::hir::translate::Translator;
use regex_syntax::hir::{Hir, HirKind};
use sha2::{Digest, Sha256};

use super::{Automata, OverBudget, Pattern, charge, shared};

/// Maximum size of an NFA.
const SIZE_MAX_BYTES: usize = 1 << 20;

/// Maximum NFA size for a list of words. It is higher, because the `regex` crate accepts such lists at any size.
const WORD_LIST_SIZE_MAX_BYTES: usize = 64 << 20;

const PATTERN_COST: u64 = 20_000;
const SOURCE_BYTE_COST: u64 = 1_000;
const NFA_BYTE_COST: u64 = 20;
/// The cost of moving a syntax tree node up by one level when nested groups are flattened.
const NESTING_COST: u64 = 50;
/// The cost of loading a class such as `\w`, including a charge for its memory.
const NAMED_CLASS_COST: u64 = 50_000;
/// The cost of loading a class such as `\p{age=15}`, which is a union of many tables.
const PROPERTY_COST: u64 = 1_000_000;
/// The cost per character range of re-sorting two character classes when they are merged.
const RANGE_COST: u64 = 20;
/// The cost of case-folding one character.
const FOLD_COST: u64 = 8;
/// The cost of inserting one byte of a word into a trie.
const TRIE_BYTE_COST: u64 = 20;

const ALL_CHARACTERS: u64 = 0x11_0000;
const WORD_CHARACTERS: u64 = 150_000;
const FEW_CHARACTERS: u64 = 1_000;

impl Pattern {
    /// Compiles a pattern without a budget. The error is a one-line message.
    #[cfg(test)]
    pub(crate) fn compile(source: &str) -> Result<Pattern, String> {
        Self::compile_within(source, &mut { u64::MAX }).unwrap_or_else(|OverBudget| Err(too_big()))
    }

    /// Compiles a pattern and charges the work, even if the pattern is invalid. Compilation allocates at most about one
    /// byte per three units of work.
    pub(crate) fn compile_within(source: &str, budget: &mut u64) -> Result<Result<Pattern, String>, OverBudget> {
        let source_cost = (source.len() as u64).saturating_mul(SOURCE_BYTE_COST);
        charge(budget, source_cost.saturating_add(PATTERN_COST))?;
        let id = Sha256::digest(source).iter().take(16).fold(0, |id, byte| id << 8 | u128::from(*byte));
        if let Some((pattern, cost)) = shared::find(id) {
            return charge(budget, cost).map(|()| Ok(pattern));
        }
        let before = *budget;
        let ast = match ast::parse::Parser::new().parse(source) {
            Ok(ast) => ast,
            Err(error) => return Ok(Err(error.kind().to_string())),
        };
        charge(budget, ast::visit(&ast, TranslationCost::default())?)?;
        let hir = match Translator::new().translate(source, &ast) {
            Ok(hir) => hir,
            Err(error) => return Ok(Err(error.kind().to_string())),
        };
        drop(ast);
        let pattern = |(forward, reverse)| Pattern(Arc::new(Automata { id, forward, reverse }));
        if let Some(nfas) = build(&hir, SIZE_MAX_BYTES, budget)? {
            return Ok(Ok(shared::insert(pattern(nfas), before - *budget)));
        }
        let extraction_cost = if hir.properties().is_alternation_literal() { 0 } else { source_cost };
        charge(budget, extraction_cost.saturating_add(trie_cost(&hir, 1)))?;
        charge(budget, SIZE_MAX_BYTES as u64 * NFA_BYTE_COST)?;
        let config = meta::Config::new().nfa_size_limit(Some(SIZE_MAX_BYTES));
        if meta::Builder::new().configure(config).build_from_hir(&hir).is_err() {
            return Ok(Err(too_big()));
        }
        // A long word list is not shared, because its size limit depends on the budget.
        let affordable = usize::try_from(*budget / NFA_BYTE_COST).unwrap_or(usize::MAX).saturating_add(1);
        Ok(build(&hir, WORD_LIST_SIZE_MAX_BYTES.min(affordable), budget)?.map(pattern).ok_or_else(too_big))
    }
}

/// The message for an oversized pattern. It keeps the wording of the `regex` crate, which histories have recorded.
fn too_big() -> String {
    format!("Compiled regex exceeds size limit of {SIZE_MAX_BYTES} bytes.")
}

/// The forward and the reverse NFA, unless one of them exceeds the limit.
fn build(hir: &Hir, bytes_max: usize, budget: &mut u64) -> Result<Option<(NFA, NFA)>, OverBudget> {
    charge(budget, trie_cost(hir, 1))?;
    let mut build_one = |config: Config| {
        let config = config.nfa_size_limit(Some(bytes_max)).shrink(false);
        let nfa = Compiler::new().configure(config).build_from_hir(hir).ok();
        charge(budget, nfa.as_ref().map_or(bytes_max, NFA::memory_usage) as u64 * NFA_BYTE_COST).map(|()| nfa)
    };
    let Some(forward) = build_one(Config::new())? else { return Ok(None) };
    let reverse = build_one(Config::new().which_captures(WhichCaptures::None).reverse(true))?;
    Ok(reverse.map(|reverse| (forward, reverse)))
}

/// The cost of building the tries for a pattern's word alternations, one per repetition of each alternation. Duplicate
/// words add no NFA states, so the NFA size limit does not bound this work.
fn trie_cost(hir: &Hir, copies: u64) -> u64 {
    // Cap the number of copies. The NFA size limit allows no more, because each copy takes at least one NFA state.
    const COPIES_MAX: u64 = SIZE_MAX_BYTES as u64 / 32;
    let of_word = |hir: &Hir| match hir.kind() {
        HirKind::Literal(word) => word.0.len() as u64 * copies * TRIE_BYTE_COST,
        _ => trie_cost(hir, copies),
    };
    match hir.kind() {
        HirKind::Repetition(repetition) => {
            let count = u64::from(repetition.max.unwrap_or(repetition.min.max(1)));
            trie_cost(&repetition.sub, (copies * count).min(COPIES_MAX))
        }
        HirKind::Alternation(branches) => branches.iter().map(of_word).fold(0, u64::saturating_add),
        kind => kind.subs().iter().map(|sub| trie_cost(sub, copies)).fold(0, u64::saturating_add),
    }
}

/// Estimates the cost of translating a pattern's syntax tree, a stage that builds every character class.
#[derive(Default)]
struct TranslationCost {
    cost: u64,
    depth: u64,
    /// True once the flag `i` has appeared anywhere in the pattern. It is never reset.
    ignores_case: bool,
    /// The number of brackets and set operations around the current class item. The item's characters are case-folded
    /// again at each of these levels.
    class_depth: u64,
    /// The number of ranges in all classes so far. An alternation may merge them into one class.
    ranges: u64,
}

impl TranslationCost {
    fn add(&mut self, cost: u64) {
        self.cost = self.cost.saturating_add(cost);
    }

    fn fold(&mut self, characters: u64, times: u64) {
        if self.ignores_case {
            self.add(characters * times * FOLD_COST);
        }
    }

    fn range(&mut self, characters: u64) {
        self.ranges += 1;
        self.add(self.ranges / 8);
        self.fold(characters, self.class_depth);
    }

    fn merge(&mut self) {
        self.add(self.ranges * RANGE_COST);
    }

    fn perl_class(&mut self, class: &ClassPerl) {
        self.add(NAMED_CLASS_COST);
        self.merge();
        let characters = if class.kind == ClassPerlKind::Word { WORD_CHARACTERS } else { FEW_CHARACTERS };
        self.fold(if class.negated { ALL_CHARACTERS } else { characters }, self.class_depth);
    }

    fn unicode_class(&mut self, class: &ClassUnicode) {
        let has_value = matches!(class.kind, ClassUnicodeKind::NamedValue { .. });
        self.add(if has_value { PROPERTY_COST } else { NAMED_CLASS_COST });
        self.merge();
        self.fold(ALL_CHARACTERS, self.class_depth + 1);
    }

    fn open_class(&mut self, negated: bool) {
        self.merge();
        self.fold(if negated { ALL_CHARACTERS } else { FEW_CHARACTERS }, self.class_depth);
        self.class_depth += 1;
    }
}

impl ast::Visitor for TranslationCost {
    type Output = u64;
    type Err = OverBudget;

    fn finish(self) -> Result<u64, OverBudget> {
        Ok(self.cost)
    }

    fn visit_pre(&mut self, ast: &Ast) -> Result<(), OverBudget> {
        self.add(self.depth * NESTING_COST);
        self.depth += 1;
        let flags = match ast {
            Ast::Flags(set) => Some(&set.flags),
            Ast::Group(group) => group.flags(),
            _ => None,
        };
        self.ignores_case |= flags.is_some_and(|flags| flags.flag_state(Flag::CaseInsensitive) == Some(true));
        match ast {
            Ast::ClassPerl(class) => self.perl_class(class),
            Ast::ClassUnicode(class) => self.unicode_class(class),
            Ast::ClassBracketed(class) => self.open_class(class.negated),
            _ => {}
        }
        Ok(())
    }

    fn visit_post(&mut self, _: &Ast) -> Result<(), OverBudget> {
        (self.depth, self.class_depth) = (self.depth - 1, 0);
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ClassSetItem) -> Result<(), OverBudget> {
        match item {
            ClassSetItem::Literal(_) => self.range(1),
            ClassSetItem::Range(range) => self.range(u64::from(range.end.c).abs_diff(range.start.c.into()) + 1),
            ClassSetItem::Ascii(class) => {
                self.merge();
                self.range(if class.negated { ALL_CHARACTERS } else { FEW_CHARACTERS });
            }
            ClassSetItem::Perl(class) => self.perl_class(class),
            ClassSetItem::Unicode(class) => self.unicode_class(class),
            ClassSetItem::Bracketed(class) => self.open_class(class.negated),
            ClassSetItem::Empty(_) | ClassSetItem::Union(_) => {}
        }
        Ok(())
    }

    fn visit_class_set_item_post(&mut self, item: &ClassSetItem) -> Result<(), OverBudget> {
        if let ClassSetItem::Bracketed(_) = item {
            self.merge();
            self.class_depth -= 1;
        }
        Ok(())
    }

    fn visit_class_set_binary_op_pre(&mut self, _: &ast::ClassSetBinaryOp) -> Result<(), OverBudget> {
        self.open_class(false);
        Ok(())
    }

    fn visit_class_set_binary_op_post(&mut self, _: &ast::ClassSetBinaryOp) -> Result<(), OverBudget> {
        self.merge();
        self.class_depth -= 1;
        Ok(())
    }
}
