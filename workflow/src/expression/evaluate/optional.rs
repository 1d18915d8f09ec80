//! Members and elements of optionals, and the macros that take an optional.

use super::{Evaluated, Evaluator, Operand, Value};
use crate::expression::node::{Macro, MacroKind};

impl<'s> Evaluator<'_, 's> {
    pub(super) fn optional_member(&mut self, content: Option<&Operand<'s>>, name: &str) -> Evaluated<'s> {
        let Some(content) = content else { return Ok(Operand::optional(None)) };
        let member = self.member_of(content, name)?;
        Ok(Operand::optional(content.has(name).then_some(member)))
    }

    pub(super) fn optional_element(&mut self, content: Option<&Operand<'s>>, index: &Value) -> Evaluated<'s> {
        let Some(content) = content else { return Ok(Operand::optional(None)) };
        let element = self.element_of(content, index)?;
        let index = index.as_i64().and_then(|index| usize::try_from(index).ok());
        let exists = index.zip(content.list_length()).is_some_and(|(index, length)| index < length);
        Ok(Operand::optional(exists.then_some(element)))
    }

    /// `or`, `orValue`, `optMap` and `optFlatMap`. The argument is evaluated only if it is needed.
    pub(super) fn optional_macro(&mut self, macro_: &Macro) -> Evaluated<'s> {
        let Macro { name, kind, over, body, .. } = macro_;
        let content = self.evaluate(over)?.content(name)?;
        let content = match (kind, content) {
            (MacroKind::OrValue, Some(content)) => return Ok(content),
            (MacroKind::OrValue, None) => return self.evaluate(body),
            (MacroKind::Or, None) => self.evaluate(body)?.content(name)?,
            (MacroKind::OptMap, Some(content)) => Some(self.bound(content, body)?),
            (MacroKind::OptFlatMap, Some(content)) => self.bound(content, body)?.content(name)?,
            (_, content) => content,
        };
        Ok(Operand::optional(content))
    }
}
