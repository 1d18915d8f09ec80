//! The compiled expressions of limits and webhooks.
//!
//! A short text can compile to megabytes of patterns, so their catalogs hold only the texts. When the cache is full, it
//! starts again with the expressions that are in use.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use workflow::expression::Expression;
use workflow::internal::{Footprint, FootprintBudget};

const BYTES_MAX: usize = 64 << 20;

/// All nodes in a process share the cache, as they share compiled patterns.
static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(|| Mutex::new(Cache::new(BYTES_MAX)));

/// Compiles an expression unless it is cached.
pub(crate) fn compiled(text: &str) -> Result<Arc<Expression>, String> {
    let cache = || CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = cache().by_text.get(text) {
        return Ok(Arc::clone(known));
    }
    let expression = Arc::new(Expression::compile(text).map_err(|error| error.message)?);
    cache().insert(text, &expression);
    Ok(expression)
}

struct Cache {
    bytes_max: usize,
    budget: FootprintBudget,
    by_text: HashMap<String, Arc<Expression>>,
}

impl Cache {
    fn new(bytes_max: usize) -> Self {
        Self { bytes_max, budget: FootprintBudget::new(bytes_max), by_text: HashMap::new() }
    }

    /// Keeps even an expression that alone exceeds the limit, until the cache is full again.
    fn insert(&mut self, text: &str, expression: &Arc<Expression>) {
        let footprint = Footprint::of_expression(expression);
        if !self.budget.admit(&footprint) {
            *self = Self::new(self.bytes_max);
            self.budget.admit(&footprint);
        }
        self.by_text.insert(text.to_owned(), Arc::clone(expression));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expressions_with_large_patterns_are_evicted_long_before_plain_ones() {
        let kept = |text: fn(usize) -> String| {
            let mut cache = Cache::new(1 << 20);
            (0..30).map(text).for_each(|text| cache.insert(&text, &Arc::new(Expression::compile(&text).unwrap())));
            assert!(cache.by_text.contains_key(&text(29)));
            cache.by_text.len()
        };
        assert_eq!(kept(|number| format!("input.n + {number}")), 30);
        assert!(kept(|number| format!(r"input.text.matches(r'\pL{{8}}{number}')")) < 15);
    }
}
