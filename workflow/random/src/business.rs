//! Generates correct workflows that move money, for a search that adds failures and an operator's actions.
//!
//! Each call says what it means, so that a bank can judge it without knowing the document:
//!
//! | Task | Input | Meaning |
//! |---|---|---|
//! | `pay` | `ref`, `amount`, `needs`, `undoable` | The business effect `ref`. It relies on the effect `needs`. |
//! | `refund` | `key` | Undoes the effect that was made under this idempotency key |
//! | `refund` | `prefix` | Undoes every effect whose `ref` begins like this |
//! | `lock`, `unlock` | | No money |
//!
//! A `ref` begins with `signal-` if a client's signal asks for the payment, with `transfer-` if another execution's
//! signal does, and with `fee` in an end handler.

use serde_json::{Value as Json, json};

use crate::Tape;

/// The workflows of one business, and their test cases.
#[derive(Clone, Debug)]
pub struct Business {
    /// The workflow `order`, its next version, and its children.
    pub documents: Vec<Json>,
    /// Cases that differ in their input.
    pub cases: Json,
}

/// The way in which a workflow deals with its failure.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Style {
    /// Every payment has a compensation.
    Saga,
    /// A `failure` handler refunds everything.
    Handler,
    /// Payments stay, and an operator redrives.
    Forward,
}

/// The surroundings of a list of steps.
#[derive(Clone)]
struct Place {
    style: Style,
    depth: usize,
    /// A template that begins the `ref` of all effects here.
    prefix: String,
    /// False in children and handlers, which neither wait nor read the order's input.
    is_main: bool,
}

struct Generator<'t> {
    tape: &'t mut Tape,
    ids: usize,
    children: Vec<Json>,
    signals: Vec<Json>,
    /// The executions that run beside the order.
    accounts: Vec<Json>,
}

/// Generates the business that `tape` determines.
pub fn business(tape: &mut Tape) -> Business {
    let mut generator = Generator { tape, ids: 0, children: Vec::new(), signals: Vec::new(), accounts: Vec::new() };
    let place = Place { style: generator.style(), depth: 0, prefix: "r${execution.run}".to_owned(), is_main: true };
    let mut order = generator.workflow("order", &place);
    generator.add_handler(&mut order);
    generator.add_fee(&mut order);
    order["stable_keys"] = json!(true);
    if generator.tape.chance(25) {
        order["timeout"] = json!("40s");
    }
    let mut next = order.clone();
    next["version"] = json!("1.1.0");
    let last = order["steps"].as_array().and_then(|steps| steps.last()).map(|step| step["id"].clone());
    let added = generator.pay(&place, None);
    if let Some(steps) = next["steps"].as_array_mut() {
        steps.push(merged(added, json!({"after": [last]})));
    }
    let inputs = [(100, "c"), (900, "c"), (100, "typo")];
    let case = |(amount, payee): (u32, &str)| {
        let input = json!({"amount": amount, "to": ["a", "b", payee]});
        let order = json!({"id": "x", "input": input});
        json!({
            "name": format!("{amount} to {payee}"),
            "input": input,
            "starts": Vec::from_iter(generator.accounts.first().map(|_| &order).into_iter().chain(&generator.accounts)),
            "mocks": {
                "pay": [{"when": "input.ref.contains('typo')", "error": {"code": "UNKNOWN", "retryable": false}}],
            },
            "signals": generator.signals,
            "checks": ["function_error"],
        })
    };
    let cases = Json::from_iter(inputs.map(case));
    Business { documents: [vec![order, next], generator.children].concat(), cases }
}

fn merged(mut object: Json, more: Json) -> Json {
    if let (Some(object), Json::Object(more)) = (object.as_object_mut(), more) {
        object.extend(more);
    }
    object
}

impl Place {
    fn inside(&self, name: &str) -> Self {
        Self { depth: self.depth + 1, prefix: format!("{}/{name}", self.prefix), ..self.clone() }
    }
}

impl Generator<'_> {
    fn style(&mut self) -> Style {
        self.tape.pick(&[Style::Saga, Style::Saga, Style::Forward, Style::Handler])
    }

    fn id(&mut self) -> String {
        self.ids += 1;
        format!("s{}", self.ids)
    }

    fn workflow(&mut self, name: &str, place: &Place) -> Json {
        let version = json!({"version": "1.0.0"});
        let mut document = json!({
            "name": name,
            "version": "1.0.0",
            "tasks": {"pay": version, "refund": version, "lock": version, "unlock": version},
            "signals": {"approve": {}, "keyed": {}, "order": {}, "request": {}},
            "steps": self.steps(place, if place.is_main { 4 } else { 2 }),
        });
        if place.style == Style::Handler {
            let refund = json!({"id": self.id(), "task": "refund", "input": {"prefix": format!("{}/", place.prefix)}});
            document["handlers"] = json!({"failure": [refund]});
        }
        document
    }

    /// An event handler that pays once per signal, and a wait that keeps the execution open for it.
    fn add_handler(&mut self, document: &mut Json) {
        if !self.tape.chance(30) {
            return;
        }
        let style = self.tape.pick(&[Style::Saga, Style::Forward]);
        let place = Place { style, depth: 1, prefix: "signal-${event.id}".to_owned(), is_main: false };
        document["handlers"]["event"] = json!({"order": self.steps(&place, 2)});
        for id in ["h1", "h2"] {
            let dedup_id = self.tape.chance(50).then_some(id);
            self.signals.push(json!({"name": "order", "at": "5ms", "payload": {"id": id}, "dedup_id": dedup_id}));
        }
        let sleep = json!({"id": self.id(), "sleep": "20s"});
        document["steps"].as_array_mut().into_iter().for_each(|steps| steps.insert(0, sleep.clone()));
    }

    /// A payment in an end handler, which a recovery may not repeat.
    fn add_fee(&mut self, document: &mut Json) {
        let handler = self.tape.pick(&["exit", "failure"]);
        if self.tape.chance(15) && document.pointer(&format!("/handlers/{handler}")).is_none() {
            let place = Place { style: Style::Forward, depth: 2, prefix: "fee".to_owned(), is_main: false };
            document["handlers"][handler] = json!([self.pay(&place, None)]);
        }
    }

    /// Steps in a sequence. Each payment relies on the one before it, unless that is optional.
    fn steps(&mut self, place: &Place, count_max: usize) -> Vec<Json> {
        let mut steps: Vec<Json> = Vec::new();
        let mut needs: Option<String> = None;
        for _ in 0..self.tape.within(2, count_max.max(2)) {
            let mut step = self.step(place, needs.as_deref(), &mut steps);
            if let Some(before) = steps.last() {
                step["after"] = json!([before["id"]]);
            }
            let is_plain = ["for", "when", "repeat", "deadline"].iter().all(|field| step[field].is_null());
            if step["task"] == "pay" && is_plain && step["on_failure"] != "continue" {
                needs = step["input"]["ref"].as_str().map(str::to_owned);
            }
            steps.push(step);
        }
        steps
    }

    /// The next step. A decision that it depends on is added to `before`.
    fn step(&mut self, place: &Place, needs: Option<&str>, before: &mut Vec<Json>) -> Json {
        let can_nest = place.depth < 2;
        let mut step = match self.tape.below(100) {
            14..24 if !place.is_main => {
                let delay = json!({"id": self.id(), "sleep": self.tape.pick(&["10s", "45s"])});
                let payment = json!({"after": [delay["id"]]});
                return json!({"id": self.id(), "steps": [delay, merged(self.pay(place, needs), payment)]});
            }
            24..30 if place.is_main && place.depth == 0 => return self.requests(),
            30..40 if place.is_main && place.depth == 0 => return self.transfers(),
            40..52 if can_nest => self.block(place),
            52..62 if can_nest => self.child(place),
            62..70 if place.is_main && can_nest => self.fan_out(place),
            70..74 if can_nest => self.repeat(place),
            74..78 if place.style == Style::Saga && can_nest => self.race(place),
            78..84 => json!({"id": self.id(), "task": "lock", "compensate": {"task": "unlock", "always": true}}),
            84..100 if place.is_main && place.depth < 2 && !place.prefix.contains("${v") => {
                return self.decided(place, needs, before);
            }
            _ => self.pay(place, needs),
        };
        match self.tape.below(10) {
            0 => step["on_failure"] = json!("suspend"),
            1 if step["task"] == "pay" && step["for"].is_null() => step["on_failure"] = json!("continue"),
            2 if step["task"].is_null() && place.style == Style::Saga => step["on_failure"] = json!("continue"),
            3 => step["deadline"] = json!("30s"),
            4 | 5 if step["workflow"].is_object() => step["deadline"] = json!("30s"),
            _ => {}
        }
        step
    }

    fn pay(&mut self, place: &Place, needs: Option<&str>) -> Json {
        let id = self.id();
        let amount = if place.is_main && self.tape.chance(50) { json!("${input.amount}") } else { json!(1) };
        let undoable = place.style == Style::Saga;
        let input =
            json!({"ref": format!("{}/{id}", place.prefix), "amount": amount, "needs": needs, "undoable": undoable});
        let mut step =
            json!({"id": id, "task": "pay", "input": input, "retry": {"max_attempts": self.tape.within(1, 2)}});
        if self.tape.chance(50) {
            step["timeout"] = json!("5s");
        }
        if undoable {
            step["compensate"] = self.refund(json!({"key": "${idempotency_key}"}));
        }
        step
    }

    fn refund(&mut self, input: Json) -> Json {
        let refund = json!({"task": "refund", "input": input, "retry": {"max_attempts": 1}});
        if self.tape.chance(25) { merged(refund, json!({"on_failure": "suspend"})) } else { refund }
    }

    fn block(&mut self, place: &Place) -> Json {
        let id = self.id();
        let inner = place.inside(&id);
        let mut step = json!({"id": id, "steps": self.steps(&inner, 2)});
        if place.style == Style::Saga && self.tape.chance(50) {
            step["retry"] = json!({"max_attempts": 2, "initial_delay": "1s"});
        }
        step
    }

    fn child(&mut self, place: &Place) -> Json {
        let id = self.id();
        let prefix = format!("{}/{id}", place.prefix);
        let style = if place.style == Style::Saga { Style::Saga } else { self.style() };
        let inner = Place { style, depth: place.depth + 1, prefix: "${input.prefix}".to_owned(), is_main: false };
        let document = self.workflow(&format!("child-{id}"), &inner);
        let workflow = json!({"name": document["name"], "version": "1.0.0"});
        self.children.push(document);
        let mut step = json!({"id": id, "workflow": workflow, "input": {"prefix": prefix}});
        if place.style == Style::Saga {
            step["compensate"] = self.refund(json!({"prefix": format!("{prefix}/")}));
        }
        step
    }

    fn fan_out(&mut self, place: &Place) -> Json {
        let variable = format!("v{}", self.id());
        let inner = place.inside(&format!("${{{variable}}}"));
        let body = if self.tape.chance(70) { self.pay(&inner, None) } else { self.block(&inner) };
        merged(body, json!({"for": {"each": "input.to", "as": variable, "concurrency": self.tape.within(1, 3)}}))
    }

    fn repeat(&mut self, place: &Place) -> Json {
        let until = if place.is_main { "iteration >= (input.amount < 500 ? 2 : 1)" } else { "iteration >= 2" };
        merged(self.pay(&place.inside("${iteration}"), None), json!({"repeat": {"until": until, "max": 2}}))
    }

    /// A loop that pays for each of `count` signals, and goes on if that fails. Each `ref` begins with the payload's.
    fn pay_per_signal(&mut self, signal: &str, count: u32, style: Style, timeout: &str) -> Json {
        let wait = self.id();
        let place = Place { style, depth: 2, prefix: format!("${{steps.{wait}.output.ref}}"), is_main: false };
        let work = if signal == "request" { self.steps(&place, 2) } else { vec![self.pay(&place, None)] };
        let steps = [
            json!({"id": wait, "await": {"signal": signal, "timeout": timeout, "on_timeout": "continue"}}),
            json!({"id": self.id(), "when": format!("steps.{wait}.output != null"), "steps": work}),
        ];
        let round = json!({"id": self.id(), "steps": steps, "on_failure": "continue"});
        json!({"id": self.id(), "steps": [round], "repeat": {"until": format!("iteration >= {count}")}})
    }

    fn requests(&mut self) -> Json {
        let id = self.id();
        let payload = json!({"ref": format!("signal-{id}")});
        self.signals.push(json!({"name": "request", "at": "2ms", "payload": payload, "dedup_id": id}));
        let style = self.tape.pick(&[Style::Saga, Style::Forward]);
        self.pay_per_signal("request", 2, style, "3s")
    }

    /// Signals to the accounts of the payees, which pay for each. A misspelled payee has none.
    fn transfers(&mut self) -> Json {
        if self.accounts.is_empty() {
            let account = json!({
                "name": "account",
                "version": "1.0.0",
                "tasks": {"pay": {"version": "1.0.0"}},
                "signals": {"transfer": {}},
                "steps": [self.pay_per_signal("transfer", 2, Style::Forward, "1h")],
            });
            self.children.push(account);
            self.accounts.extend(["a", "b", "c"].map(|payee| json!({"id": payee, "workflow": "account"})));
        }
        let id = self.id();
        let signal =
            json!({"execution": "${item}", "name": "transfer", "payload": {"ref": format!("transfer-{id}-${{item}}")}});
        json!({"id": id, "signal": signal, "for": {"each": self.tape.pick(&["input.to", "input.to.reverse()"])}})
    }

    fn race(&mut self, place: &Place) -> Json {
        let rivals = [(); 2].map(|()| self.pay(place, None));
        let won =
            rivals.each_ref().map(|it| format!("steps.{}.status == 'succeeded'", it["id"].as_str().unwrap_or("")));
        json!({"id": self.id(), "steps": rivals, "done_when": won.join(" || ")})
    }

    /// A payment that only a small amount authorises, through one of the language's kinds of decision.
    fn decided(&mut self, place: &Place, needs: Option<&str>, before: &mut Vec<Json>) -> Json {
        let id = self.id();
        let wait =
            |signal: &str, more| merged(json!({"signal": signal, "timeout": "10s", "on_timeout": "continue"}), more);
        let approval = json!({"name": "approve", "at": "1ms", "payload": {"amount": 100}});
        let (decision, holds, signal) = match self.tape.below(7) {
            0 => return merged(self.pay(place, needs), json!({"when": "input.amount < 500"})),
            1 => (json!({"compute": "input.amount < 500"}), "", None),
            2 => (json!({"steps": [{"id": self.id(), "compute": "1"}], "result": "${input.amount < 500}"}), "", None),
            3 => (
                json!({"await": wait("approve", json!({"where": "payload.amount == input.amount"}))}),
                " != null",
                Some(approval),
            ),
            4 => {
                let until = json!({"until": "last.payload.amount >= input.amount", "on_timeout": "fail"});
                (json!({"await": wait("approve", until)}), " != null", Some(approval))
            }
            5 => {
                let rule = json!({"when": "input.amount < 500", "then": "continue"});
                (json!({"compute": "1 / 0", "on_failure": [rule]}), " == null", None)
            }
            _ => {
                let signal = json!({"name": "keyed", "at": "1ms", "key": format!("{id}-100"), "payload": {}});
                (
                    json!({"await": wait("keyed", json!({"key": format!("{id}-${{input.amount}}")}))}),
                    " != null",
                    Some(signal),
                )
            }
        };
        self.signals.extend(signal);
        let after = Vec::from_iter(before.last().map(|step| step["id"].clone()));
        before.push(merged(decision, json!({"id": id, "after": after})));
        merged(self.pay(place, needs), json!({"when": format!("steps.{id}.output{holds}")}))
    }
}
