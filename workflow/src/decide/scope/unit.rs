//! A step, or an element of its `units`, as expressions see it.

use std::rc::Rc;

use super::error_value;
use super::reader::{Part, Reader};
use crate::decide::Role;
use crate::decide::facts::Facts;
use crate::expression::{EvalError, Operand, View};
use crate::key::{self, Key};
use crate::state::{FanOut, Status, Unit};
use crate::value::{Payload, Value};

const STEP: [&str; 7] = ["status", "output", "error", "started_at", "finished_at", "iteration", "units"];
const ELEMENT: [&str; 4] = ["index", "status", "output", "error"];

/// Memory for the view or the output of one element, without its key and its payload.
pub(super) const ELEMENT_BYTES: usize = 128;

/// Memory limit that decides whether a parsed output is cached. The memory of the whole history, if parsed, is
/// estimated from this output's ratio of memory to text. The output is cached if that estimate is within the limit.
const CACHED_HISTORY_BYTES_MAX: u64 = 512 << 20;

pub(super) struct UnitView<'a> {
    pub context: Rc<ViewContext<'a>>,
    pub key: Key,
    pub index: Option<u32>,
}

/// The data that all views (`steps`, a step, an element) of one scope share.
pub(super) struct ViewContext<'a> {
    pub facts: Facts<'a>,
    pub reader: Reader,
    /// The key of the unit or block whose expressions are evaluated.
    pub reading: &'a str,
}

impl<'a> UnitView<'a> {
    fn members(&self) -> &'static [&'static str] {
        if self.index.is_some() { &ELEMENT } else { &STEP }
    }

    fn units(&self, unit: &Unit) -> Result<Operand<'a>, EvalError> {
        let count = unit.fan_out.as_ref().map_or(0, |fan_out| fan_out.total);
        self.context.reader.budget.memory(count as usize * (ELEMENT_BYTES + self.key.len()))?;
        let units = (0..count).map(|index| UnitView {
            context: Rc::clone(&self.context),
            key: key::element(&self.key, index),
            index: Some(index),
        });
        Ok(Operand::list(units.map(Operand::view).collect()))
    }

    /// The unit's output as expressions see it. The output of a `for` is assembled from its elements. A running
    /// `repeat` shows the output of its last finished iteration (L6, L2).
    fn output(&self, unit: &Unit) -> Result<Value, EvalError> {
        if let (Some(fan_out), None, Role::For) = (&unit.fan_out, &unit.output, self.context.facts.role(&self.key)) {
            return if unit.status == Status::Succeeded { self.elements_output(fan_out) } else { Ok(Value::Null) };
        }
        let output = match unit.status {
            Status::Succeeded => unit.output.as_ref(),
            status if !status.is_resolved() => unit.last_output.as_ref(),
            _ => None,
        };
        let Some(output) = output else { return Ok(Value::Null) };
        self.context.reader.pay_for(output)?;
        self.context.reader.last_output.replace(Some(output.clone()));
        Ok(if self.is_worth_caching(output) { output.shared_value() } else { output.value() })
    }

    /// True if the parsed output should stay cached. The output of a `for` element is never cached, because few
    /// expressions read it. Once the history is long, a step's output is cached only if the reader is inside a fan-out
    /// and the step is not.
    fn is_worth_caching(&self, output: &Payload) -> bool {
        let ViewContext { facts, reading, .. } = *self.context;
        let density = (output.estimated_bytes() / output.len().max(1)) as u64;
        let in_fan_out = |key| key::chain(key).any(|at| key::last_segment(at).element.is_some());
        key::last_segment(&self.key).element.is_none()
            && (facts.state.head.history_bytes.saturating_mul(density) <= CACHED_HISTORY_BYTES_MAX
                || in_fan_out(reading) && !in_fan_out(&self.key))
    }

    /// The outputs of a `for` step's elements, in item order. An element that had not succeeded when the step began
    /// closing is null.
    fn elements_output(&self, fan_out: &FanOut) -> Result<Value, EvalError> {
        let ViewContext { facts, reader, .. } = &*self.context;
        reader.budget.memory(fan_out.total as usize * ELEMENT_BYTES)?;
        let closed = facts.state.closing(&self.key).map(|closing| closing.seq);
        let outputs = (0..fan_out.total).map(|index| {
            let unit = facts.unit(&key::element(&self.key, index))?;
            let in_time = closed.is_none_or(|closed| unit.done.is_some_and(|done| done <= closed));
            unit.output.as_ref().filter(|_| unit.status == Status::Succeeded && in_time)
        });
        let outputs: Vec<_> = outputs.collect();
        outputs.iter().flatten().try_for_each(|output| reader.pay_for(output))?;
        Ok(Value::list(outputs.into_iter().map(|output| Value::from(output.map(Payload::value)))))
    }

    fn error(&self, unit: &Unit) -> Result<Value, EvalError> {
        let (Some(error), Status::Failed | Status::Suspended) = (&unit.error, unit.status) else {
            return Ok(Value::Null);
        };
        let reader = &self.context.reader;
        reader.budget.memory(error.message.len())?;
        error.details.iter().try_for_each(|details| reader.pay_for(details))?;
        Ok(error_value(error))
    }
}

impl<'a> View<'a> for UnitView<'a> {
    fn member(&self, name: &str) -> Result<Operand<'a>, EvalError> {
        if name == "index" {
            return Ok(Operand::value(self.index));
        }
        let ViewContext { facts, reader, .. } = &*self.context;
        let Some(unit) = facts.unit(&self.key) else {
            return Ok(if name == "status" { Operand::value("pending") } else { Operand::null() });
        };
        Ok(match name {
            "status" => Operand::value(unit.visible_status()),
            "output" => Operand::value(reader.once(&self.key, Part::Output, || self.output(unit))?),
            "error" => Operand::value(reader.once(&self.key, Part::Error, || self.error(unit))?),
            "started_at" => Operand::value(unit.started_at_ms),
            "finished_at" => Operand::value(unit.finished_at_ms),
            "iteration" => Operand::value(unit.iteration),
            "units" => self.units(unit)?,
            _ => Operand::null(),
        })
    }

    fn has(&self, name: &str) -> bool {
        self.members().contains(&name)
    }

    fn to_value(&self) -> Result<Value, EvalError> {
        let names = if self.index.is_some() { &ELEMENT[..] } else { &STEP[..3] };
        let members = names.iter().map(|name| Ok((*name, self.member(name)?.to_value()?)));
        members.collect::<Result<Vec<_>, _>>().map(Value::map)
    }
}
