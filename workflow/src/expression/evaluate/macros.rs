//! The macros of CEL's extension libraries: loops with two variables, `sortBy`, `groupBy` and `cel.bind`.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{EvalError, Evaluated, Evaluator, Fold, Items, Node, Operand, Value, truth};
use crate::expression::function::sorted_indexes;
use crate::expression::node::{Macro, MacroKind};

/// The elements of a list with their indexes, or the values of a map with their keys.
struct Entries<'s> {
    /// The keys, if it is a map.
    keys: Option<Items<'s>>,
    values: Items<'s>,
}

impl<'s> Entries<'s> {
    fn key(&self, index: usize) -> Operand<'s> {
        self.keys.as_ref().map_or_else(|| Operand::value(index), |keys| keys.get(index))
    }

    /// The value of a single loop variable: an element of a list, or a key of a map.
    fn item(&self, index: usize) -> Operand<'s> {
        self.keys.as_ref().unwrap_or(&self.values).get(index)
    }
}

impl<'s> Evaluator<'_, 's> {
    pub(super) fn run_macro(&mut self, macro_: &Macro) -> Evaluated<'s> {
        let run = match macro_.kind {
            MacroKind::Bind => return self.bind(macro_),
            MacroKind::Or | MacroKind::OrValue | MacroKind::OptMap | MacroKind::OptFlatMap => {
                return self.optional_macro(macro_);
            }
            MacroKind::All | MacroKind::Exists => Self::quantify,
            MacroKind::ExistsOne => Self::exists_one,
            MacroKind::TransformList => Self::transform_list,
            MacroKind::TransformMap | MacroKind::TransformMapEntry => Self::transform_map,
            MacroKind::SortBy => Self::sort_by,
            MacroKind::GroupBy => Self::group_by,
        };
        let over = self.evaluate(&macro_.over)?;
        let entries = self.entries(over)?;
        run(self, macro_, &entries)
    }

    fn bind(&mut self, macro_: &Macro) -> Evaluated<'s> {
        match self.evaluate(&macro_.over) {
            Ok(value) => self.bound(value, &macro_.body),
            Err(error) if self.meter.is_exhausted() => Err(error),
            Err(error) => {
                self.failed_locals.push((self.locals.len(), error));
                let result = self.bound(Operand::null(), &macro_.body);
                self.failed_locals.pop();
                result
            }
        }
    }

    fn entries(&mut self, over: Operand<'s>) -> Result<Entries<'s>, EvalError> {
        let over = match over {
            Operand::View(_) => Operand::Value(self.whole_value(over)?),
            other => other,
        };
        let Operand::Value(Value::Map(map)) = &over else {
            return Ok(Entries { keys: None, values: Items::of(&over)? });
        };
        self.meter.elements(map.len().saturating_mul(2))?;
        let values = Items::Values(Arc::new(map.values().cloned().collect()));
        Ok(Entries { keys: Some(Items::of(&over)?), values })
    }

    /// Calls `evaluate` on `node` with the macro's variables bound to one entry.
    fn at_entry<T>(
        &mut self,
        (macro_, entries, index): (&Macro, &Entries<'s>, usize),
        node: &Node,
        evaluate: fn(&mut Self, &Node) -> Result<T, EvalError>,
    ) -> Result<T, EvalError> {
        let outer = self.locals.len();
        if macro_.variables == 2 {
            self.locals.extend([entries.key(index), entries.values.get(index)]);
        } else {
            self.locals.push(entries.item(index));
        }
        let result = evaluate(self, node);
        self.locals.truncate(outer);
        result
    }

    fn passes_filter(&mut self, entry: (&Macro, &Entries<'s>, usize)) -> Result<bool, EvalError> {
        entry.0.filter.as_ref().map_or(Ok(true), |filter| self.at_entry(entry, filter, Self::condition))
    }

    fn quantify(&mut self, macro_: &Macro, entries: &Entries<'s>) -> Evaluated<'s> {
        let decides = macro_.kind == MacroKind::Exists;
        let mut fold = Fold::new(decides);
        for index in 0..entries.values.len() {
            let result = self.at_entry((macro_, entries, index), &macro_.body, Self::condition);
            if fold.take(result, &self.meter)? {
                return Ok(truth(decides));
            }
        }
        fold.finish()
    }

    fn exists_one(&mut self, macro_: &Macro, entries: &Entries<'s>) -> Evaluated<'s> {
        let mut count = 0;
        for index in 0..entries.values.len() {
            count += usize::from(self.at_entry((macro_, entries, index), &macro_.body, Self::condition)?);
        }
        Ok(truth(count == 1))
    }

    fn transform_list(&mut self, macro_: &Macro, entries: &Entries<'s>) -> Evaluated<'s> {
        let mut results = Vec::new();
        for entry in (0..entries.values.len()).map(|index| (macro_, entries, index)) {
            if self.passes_filter(entry)? {
                results.push(self.at_entry(entry, &macro_.body, Self::evaluate)?);
            }
        }
        self.collected(results)
    }

    fn transform_map(&mut self, macro_: &Macro, entries: &Entries<'s>) -> Evaluated<'s> {
        let mut map = BTreeMap::new();
        for index in 0..entries.values.len() {
            if !self.passes_filter((macro_, entries, index))? {
                continue;
            }
            let result = self.at_entry((macro_, entries, index), &macro_.body, Self::value)?;
            if macro_.kind == MacroKind::TransformMap {
                map.insert(self.map_key(entries.key(index))?, result);
                continue;
            }
            let Value::Map(added) = result else {
                return Err(EvalError::new(format!("transformMapEntry() needs maps, not {}", result.kind())));
            };
            for (key, value) in added.iter() {
                if map.insert(self.map_key(Operand::value(Arc::clone(key)))?, value.clone()).is_some() {
                    let key = crate::excerpt::excerpt(key);
                    return Err(EvalError::new(format!("transformMapEntry() produces the key `{key}` twice")));
                }
            }
        }
        Ok(Operand::value(map))
    }

    /// Checks a key that is about to be inserted, and charges for it.
    fn map_key(&mut self, key: Operand<'s>) -> Result<Arc<str>, EvalError> {
        let Value::String(key) = self.whole_value(key)? else {
            return Err(EvalError::new("the key of a map is a string"));
        };
        self.meter.map_entry(&key)?;
        Ok(key)
    }

    fn sort_by(&mut self, macro_: &Macro, entries: &Entries<'s>) -> Evaluated<'s> {
        let keys =
            (0..entries.values.len()).map(|index| self.at_entry((macro_, entries, index), &macro_.body, Self::value));
        let keys = Value::from(keys.collect::<Result<Vec<_>, _>>()?);
        let order = sorted_indexes(&keys, &mut self.meter)?;
        self.collected(order.into_iter().map(|index| entries.item(index)).collect())
    }

    fn group_by(&mut self, macro_: &Macro, entries: &Entries<'s>) -> Evaluated<'s> {
        let mut groups: BTreeMap<Arc<str>, Vec<Value>> = BTreeMap::new();
        for index in 0..entries.values.len() {
            let key = self.at_entry((macro_, entries, index), &macro_.body, Self::evaluate)?;
            let (key, item) = (self.map_key(key)?, self.whole_value(entries.item(index))?);
            if groups.contains_key(&key) {
                self.meter.key_tie(&key)?;
            }
            groups.entry(key).or_default().push(item);
        }
        Ok(Operand::Value(Value::map(groups.into_iter().map(|(key, items)| (key, Value::from(items))))))
    }
}
