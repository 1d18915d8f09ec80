//! Random workflows that make payments.
//!
//! A payment's *path* identifies it within its order, such as `round-1/s1-2/s3` or `invoice-4/s7`. It is built from
//! business data only, so every attempt, rerun and restore computes the same one.

use std::collections::BTreeMap;

use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::{Value, json};

use super::execution::items;
use super::features::Feature;
use super::function::program;
use super::worker::{Flaw, TASK_TIMEOUT_MS};
use super::{has_functions, pick};
use crate::Plan;

/// The versions of each workflow. The second one corrects the amount of every charge.
pub(super) const VERSIONS: [&str; 2] = ["1.0.0", "1.1.0"];
/// The order's name. Each occurrence of a schedule is an order of its own.
const ORDER: &str = "input.order + (has(input.scheduled) ? toJson(execution.scheduled_at) : '')";
const DEPTH_MAX: usize = 2;

/// A payment that a run or an event handler owes.
#[derive(Debug, Clone)]
pub(super) struct Payment {
    /// True if it and all the child steps around it have a compensation.
    pub(super) is_refundable: bool,
    /// The constructs around it.
    pub(super) features: Vec<Feature>,
}

/// A workflow with its children.
#[derive(Debug, Default)]
pub(super) struct Document {
    name: String,
    /// The definitions, children first.
    workflows: Vec<Value>,
    /// The payments, by their path without its first segment.
    pub(super) payments: BTreeMap<String, Payment>,
    /// The ids of the root block's steps.
    pub(super) steps: Vec<String>,
    /// The signals that the root workflow accepts.
    pub(super) signals: Vec<&'static str>,
    /// The number of runs of an execution.
    pub(super) rounds: u64,
    /// True if durable functions make all payments.
    pub(super) has_functions: bool,
    step_count: usize,
}

/// The surroundings of a step.
#[derive(Clone)]
struct Scope {
    /// The template of the path so far.
    template: String,
    /// The values of that template, without the first segment.
    paths: Vec<String>,
    features: Vec<Feature>,
    /// The probability that a step has a compensation.
    refund_probability: f64,
    is_refundable: bool,
    /// True if the steps will be translated into code.
    is_in_function: bool,
}

impl Scope {
    fn inside(&self, feature: Feature) -> Self {
        let feature = match feature {
            Feature::FanOut if self.is_in_function => Feature::ConcurrentScopes,
            Feature::Loop if self.is_in_function => Feature::Repeat,
            Feature::Child if self.is_in_function => Feature::ChildOfFunction,
            other => other,
        };
        Self { features: [&self.features[..], &[feature]].concat(), ..self.clone() }
    }

    /// The scope of a body that runs with `variable` set to 1 and to 2.
    fn twice(&self, feature: Feature, id: &str, variable: &str) -> Self {
        let paths = self.paths.iter().flat_map(|path| [1, 2].map(|count| format!("{path}/{id}-{count}"))).collect();
        Self { template: format!("{}/{id}-${{{variable}}}", self.template), paths, ..self.inside(feature) }
    }

    fn input(&self, id: &str) -> Value {
        json!({"order": format!("${{{ORDER}}}"), "path": format!("{}/{id}", self.template)})
    }

    fn task(&self, name: &str, id: &str, flaw: Flaw) -> Value {
        let mut input = self.input(id);
        input["flaw"] = json!(flaw);
        let retry = json!({"max_attempts": 2, "initial_delay": 150});
        json!({"task": name, "input": input, "timeout": TASK_TIMEOUT_MS, "retry": retry})
    }

    /// A compensation that selects its charges by the input `field`.
    fn refund(&self, id: &str, field: &str, value: &str, rng: &mut SmallRng) -> Value {
        let mut refund = self.task("refund", id, Flaw::any(0.15, rng));
        refund["input"][field] = json!(value);
        refund["on_failure"] = json!(pick(rng, &["fail", "suspend"]));
        refund
    }
}

/// Everything that a function of this workflow may use.
fn uses(workflow: &Value) -> Value {
    let names = |section: &str| workflow[section].as_object().into_iter().flatten().map(|(name, _)| name);
    let signals = |name: &str| names("signals").filter(|it| *it == name).collect::<Vec<_>>();
    let [tasks, workflows] = ["tasks", "workflows"].map(|section| names(section).collect::<Vec<_>>());
    json!({
        "tasks": tasks, "workflows": workflows, "sends": ["note"],
        "signals": signals("approval"), "keyed_signals": signals("verdict"),
    })
}

/// Gives a function that is alone in a block the `for`, `repeat` or `retry` of that block.
fn without_block_around_function(mut step: Value) -> Value {
    if let [only] = &items(&step["steps"]).to_vec()[..]
        && only.get("function").is_some()
        && ["for", "repeat", "retry"].iter().all(|field| only.get(field).is_none())
        && let Some(fields) = step.as_object_mut()
    {
        fields.remove("steps");
        fields.extend(["function", "input"].map(|field| (field.to_owned(), only[field].clone())));
    }
    step
}

impl Document {
    pub(super) fn any(name: &str, plan: &Plan, rng: &mut SmallRng) -> Self {
        let mut document = Self { name: name.to_owned(), rounds: pick(rng, &[1, 1, 1, 1, 2]), ..Self::default() };
        let scope = Scope {
            template: "round-${input.round}".to_owned(),
            paths: vec![String::new()],
            features: Vec::new(),
            refund_probability: pick(rng, &[0.0, 0.0, 0.5, 1.0, 1.0]),
            is_refundable: true,
            is_in_function: false,
        };
        document.has_functions = has_functions(plan);
        if document.has_functions {
            document.add_refund_workflow(rng);
        }
        let is_one_function = document.has_functions && rng.random();
        let mut root = json!({"name": name});
        let mut steps = document.block(&Scope { is_in_function: is_one_function, ..scope.clone() }, rng);
        if rng.random_ratio(1, 3) {
            let template = "invoice-${event.number}".to_owned();
            let handler = document.block(&Scope { template, ..scope.inside(Feature::EventHandler) }, rng);
            root["handlers"] = json!({"event": {"invoice": handler}});
            document.signals.push("invoice");
            steps.push(json!({"id": "open", "sleep": rng.random_range(1_000..3_000) / document.rounds}));
        }
        if is_one_function {
            steps = vec![document.function(&steps, &scope, rng)];
            steps[0]["input"]["continues"] = json!(format!("${{input.round < {}}}", document.rounds));
        }
        document.steps = steps.iter().filter_map(|step| Some(step["id"].as_str()?.to_owned())).collect();
        if document.rounds > 1 && !is_one_function {
            let next = json!({"input": {"order": format!("${{{ORDER}}}"), "round": 2}});
            let after = &document.steps;
            steps.push(json!({"id": "next", "after": after, "when": "input.round == 1", "continue_as_new": next}));
        }
        root["steps"] = json!(steps);
        root["signals"] = document.signals.iter().map(|signal| (*signal, json!({}))).collect();
        document.add_workflow(root, rng);
        document
    }

    /// All versions of all workflows, as one YAML stream.
    pub(super) fn text(&self) -> String {
        let text = self.workflows.iter().map(Value::to_string).collect::<Vec<_>>().join("\n---\n");
        VERSIONS.map(|version| text.replace("VERSION", version)).join("\n---\n")
    }

    pub(super) fn payment(&self, path: &str) -> Option<&Payment> {
        self.payments.get(&path[path.find('/')?..])
    }

    fn add_workflow(&mut self, mut workflow: Value, rng: &mut SmallRng) {
        let tasks = [&format!("{}.charge", self.name), "refund", "notify"];
        workflow["tasks"] = tasks.into_iter().map(|task| (task, json!({"version": "1.0.0"}))).collect();
        let children = self.workflows.iter().filter_map(|child| child["name"].as_str());
        workflow["workflows"] = children.map(|child| (child, json!({"version": "VERSION"}))).collect();
        workflow["version"] = json!("VERSION");
        if workflow.get("attributes").is_none() {
            workflow["attributes"] = json!({"order": {"type": "string", "value": ORDER}});
        }
        if self.has_functions {
            let function = json!({"version": pick(rng, &["1.0.0", "VERSION"]), "uses": uses(&workflow)});
            workflow["functions"][&self.name] = function;
            workflow["signals"]["note"] = json!({});
        }
        workflow["cancel_grace"] = json!(pick(rng, &[50, 500]));
        workflow["result"] = json!("${execution.id}");
        match rng.random_range(0..8) {
            0 => workflow["on_failure"] = json!("suspend"),
            1 => workflow["timeout"] = json!(rng.random_range(300..2_500)),
            _ => {}
        }
        self.workflows.push(workflow);
    }

    /// A compensation that is a function.
    fn add_refund_workflow(&mut self, rng: &mut SmallRng) {
        let input = json!({"order": "${input.input.order}", "undone": "${input}", "code": program::refund()});
        let workflow = json!({
            "name": format!("{}-refund", self.name),
            "attributes": {"order": {"type": "string", "value": "input.input.order"}},
            "steps": [{"id": "main", "function": self.name, "input": input}],
        });
        self.add_workflow(workflow, rng);
    }

    /// A step whose function does the work of `steps`. Sometimes the second version changes its input.
    fn function(&self, steps: &[Value], scope: &Scope, rng: &mut SmallRng) -> Value {
        let input = json!({
            "order": format!("${{{ORDER}}}"), "path": scope.template, "price_list": pick(rng, &["", "", "VERSION"]),
            "code": program::translate(steps, &self.name, rng),
        });
        json!({"id": "main", "function": self.name, "input": input})
    }

    /// Steps with at least one payment. Most of them wait for their predecessor.
    fn block(&mut self, scope: &Scope, rng: &mut SmallRng) -> Vec<Value> {
        let count = if scope.features.is_empty() { rng.random_range(2..=4) } else { rng.random_range(1..=2) };
        let (paying, mut steps) = (rng.random_range(0..count.max(2) - 1), Vec::<Value>::new());
        for position in 0..count {
            self.step_count += 1;
            let id = format!("s{}", self.step_count);
            let mut step = match position == paying || rng.random_ratio(1, 6) {
                true => self.paying_step(&id, scope, rng),
                false => self.other_step(&id, scope, rng),
            };
            step["id"] = json!(id);
            if let Some(previous) = steps.last().filter(|_| rng.random_ratio(5, 6)) {
                step["after"] = json!([previous["id"]]);
            }
            if step.get("steps").is_none() && step.get("await").is_none() && rng.random_ratio(1, 8) {
                step["on_failure"] = json!("suspend");
            }
            steps.push(without_block_around_function(step));
        }
        steps
    }

    fn paying_step(&mut self, id: &str, scope: &Scope, rng: &mut SmallRng) -> Value {
        if self.has_functions && !scope.is_in_function && rng.random_ratio(1, 4) {
            let steps = self.block(&Scope { is_in_function: true, ..scope.clone() }, rng);
            return self.function(&steps, scope, rng);
        }
        match rng.random_range(0..10) {
            _ if scope.features.len() >= DEPTH_MAX => self.charge(id, scope, rng),
            0..3 => self.child(id, scope, rng),
            3 => {
                let variable = format!("{id}_item");
                let steps = self.block(&scope.twice(Feature::FanOut, id, &variable), rng);
                let each = json!({"each": "[1, 2]", "as": variable, "concurrency": rng.random_range(1..=2)});
                json!({"for": each, "steps": steps})
            }
            // An inner loop would hide the outer one's `iteration`.
            4 if !scope.features.contains(&Feature::Loop) => {
                let steps = self.block(&scope.twice(Feature::Loop, id, "iteration"), rng);
                json!({"repeat": {"until": "iteration == 2"}, "steps": steps})
            }
            // Each attempt of a block charges anew, so a correct document refunds all of them.
            choice if choice == 5 || choice == 6 && scope.is_in_function => {
                let steps = self.block(&Scope { refund_probability: 1.0, ..scope.inside(Feature::RetriedBlock) }, rng);
                json!({"retry": {"max_attempts": 2, "initial_delay": 100}, "steps": steps})
            }
            _ => self.charge(id, scope, rng),
        }
    }

    fn charge(&mut self, id: &str, scope: &Scope, rng: &mut SmallRng) -> Value {
        let mut step = scope.task(&format!("{}.charge", self.name), id, Flaw::any(0.4, rng));
        step["input"]["price_list"] = json!("VERSION");
        let has_refund = rng.random_bool(scope.refund_probability);
        if has_refund {
            step["compensate"] = scope.refund(id, "key", "${idempotency_key}", rng);
        }
        let features = if scope.features.is_empty() { vec![Feature::TopLevel] } else { scope.features.clone() };
        let payment = Payment { is_refundable: has_refund && scope.is_refundable, features };
        self.payments.extend(scope.paths.iter().map(|path| (format!("{path}/{id}"), payment.clone())));
        if self.has_functions && !scope.is_in_function {
            step["id"] = json!(id);
            return self.function(&[step], scope, rng);
        }
        step
    }

    fn child(&mut self, id: &str, scope: &Scope, rng: &mut SmallRng) -> Value {
        let (name, has_refund) = (format!("{}-{id}", self.name), rng.random_bool(scope.refund_probability));
        let inner = Scope {
            template: "${input.path}".to_owned(),
            paths: scope.paths.iter().map(|path| format!("{path}/{id}")).collect(),
            is_refundable: has_refund && scope.is_refundable,
            is_in_function: false,
            ..scope.inside(Feature::Child)
        };
        let steps = self.block(&inner, rng);
        self.add_workflow(json!({"name": name, "steps": steps}), rng);
        let mut step = json!({"workflow": {"name": name}, "input": scope.input(id)});
        if has_refund {
            step["compensate"] = scope.refund(id, "child", "${output}", rng);
        }
        step
    }

    fn other_step(&mut self, id: &str, scope: &Scope, rng: &mut SmallRng) -> Value {
        match rng.random_range(0..9) {
            0 => json!({"sleep": rng.random_range(50..600)}),
            1 => {
                let mut lock = scope.task("notify", id, Flaw::None);
                lock["compensate"] = lock.clone();
                lock["compensate"]["always"] = json!(true);
                lock
            }
            2..5 if scope.features.is_empty() => {
                let (signal, on_timeout) = (pick(rng, &["approval", "verdict"]), pick(rng, &["fail", "continue"]));
                self.signals.push(signal);
                let mut wait = json!({"signal": signal, "timeout": 1_000, "on_timeout": on_timeout});
                if signal == "verdict" {
                    wait["key"] = json!(format!("${{{ORDER}}}"));
                }
                // The operator retries suspended steps until they succeed, which this one may never do.
                json!({"await": wait, "on_failure": "fail"})
            }
            _ => {
                scope.task("notify", id, pick(rng, &[Flaw::None, Flaw::Refuses(1), Flaw::Refuses(1), Flaw::Refuses(2)]))
            }
        }
    }
}
