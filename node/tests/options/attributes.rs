//! Mutable attributes, and filters with lists of values.

use super::*;

const REQUEST: &str = r#"attributes:
  owner: {type: string, value: execution.id}
  stage: {type: string, mutable: true, value: '"new"'}
  assignee: {type: string, mutable: true}
steps:
  - {id: assign, await: {signal: go}}
  - {id: review, set_attributes: {stage: review, assignee: '${steps.assign.output.to}'}}
  - {id: work, task: t, after: [review]}
  - {id: done, set_attributes: {stage: done, assignee: null}, after: [work]}"#;

impl Shop {
    fn assign(&self, workflow: &str, id: &str, to: Value) {
        self.start(workflow, id);
        self.post(&format!("executions/{id}/signals/go"), json!({"to": to}));
    }
}

#[test]
fn filters_see_each_update_with_its_commit_and_a_deletion_leaves_no_index_row() {
    let shop = Shop::new(&[&document("request", REQUEST)]);
    shop.start("request", "idle");
    shop.assign("request", "r", json!("ana"));
    assert_eq!([shop.ids("attr.stage=new"), shop.ids("attr.stage=review&attr.assignee=ana")], [["idle"], ["r"]]);
    assert_says(shop.node.cli("history r").unwrap(), r#"sets {"assignee":"ana","stage":"review"}"#);
    shop.succeed("work");
    assert_eq!(shop.state("r")["attributes"], json!({"owner": "r", "stage": "done"}));
    assert_eq!([shop.ids("attr.stage=review"), shop.ids("attr.assignee=ana")], [[""; 0]; 2]);
    shop.verify();

    assert_says(shop.run("delete --filter attr.stage=done --yes"), "`stage` is mutable");
    assert!(!shop.run("delete --filter attr.owner=r --yes").contains("mutable"));
    assert_eq!(shop.ids(""), ["idle"]);
    shop.verify();
}

#[test]
fn update_of_the_wrong_type_or_size_fails_its_step_and_sets_nothing() {
    let shop = Shop::new(&[&document("request", REQUEST)]);
    for (id, to, cause) in [("a", json!(7), "takes a string"), ("b", json!("x".repeat(1_001)), "the limit is 1000")] {
        shop.assign("request", id, to);
        let state = shop.ends(id, "FAILED");
        assert_says(&state["error"]["message"], cause);
        assert_eq!(state["attributes"], json!({"owner": id, "stage": "new"}));
    }
}

#[test]
fn rerun_has_the_attributes_of_its_kept_steps_that_its_version_declares() {
    let first = document("request", REQUEST);
    let shop = Shop::new(&[&first, &fixed(&first, "assignee", "approver")]);
    shop.assign("request", "r", json!("ana"));
    shop.fail("work");
    shop.post("executions/r/rerun", json!({"from_step": "work", "new_execution_id": "same", "version": "1.0.0"}));
    assert_eq!(shop.ids("attr.assignee=ana&status=RUNNING"), ["same"]);
    shop.fail("work");
    shop.post("executions/same/rerun", json!({"from_step": "work", "new_execution_id": "newer", "version": "2.0.0"}));
    assert_eq!(shop.state("newer")["attributes"], json!({"owner": "newer", "stage": "review"}));
    shop.verify();
}

#[test]
fn next_run_evaluates_its_attributes_again() {
    let body = "attributes: {round: {type: integer, mutable: true}, seen: {type: boolean, mutable: true}}
steps:
  - {id: round, set_attributes: {round: '${execution.run}'}}
  - {id: wait, await: {signal: go}, after: [round]}
  - {id: seen, set_attributes: {seen: true}, after: [wait]}
  - {id: again, continue_as_new: {input: {}}, after: [seen]}";
    let shop = Shop::new(&[&document("rounds", body)]);
    shop.assign("rounds", "r", json!(0));
    eventually("the next run", || (shop.ids("attr.round=2") == ["r"]).then_some(()));
    assert_eq!([shop.ids("attr.round=1"), shop.ids("attr.seen=true")], [[""; 0]; 2]);
    shop.verify();
}

#[tokio::test(flavor = "multi_thread")]
async fn lists_counts_and_batches_match_any_value_of_a_list() {
    let shop = Shop::new(&[&["a", "b", "c"].map(|name| document(name, REQUEST)).join("---\n")]);
    for (workflow, id, to) in [("a", "1", "Lee, Ana"), ("b", "2", "Lee"), ("c", "3", "bo"), ("c", "4", "Ana")] {
        shop.assign(workflow, id, json!(to));
    }
    assert_eq!(shop.ids("attr.assignee.in=%5B%22Lee,+Ana%22,%22bo%22%5D"), ["1", "3"]);
    assert_eq!(shop.ids("attr_in=owner:%5B1,4%5D"), ["1", "4"]);
    assert_eq!(shop.ids("workflows=a,b"), ["1", "2"]);
    assert_eq!([shop.ids("attr.*=Lee"), shop.ids("attr.*=4")], [["2"], ["4"]]);
    let count = "list --count --workflow a --workflow c --attr assignee=bo --attr assignee=Lee";
    assert_eq!(shop.node.cli(count).unwrap(), "1\n");
    let attributes = [("$workflows", "b,c"), ("owner.in", "[1, 2, 4]")].map(|(key, text)| (key.into(), text.into()));
    let request = pb::ListExecutionsRequest { attributes: attributes.into(), ..Default::default() };
    assert_eq!(grpc(&shop.node).await.list_executions(request).await.unwrap().into_inner().executions.len(), 2);

    shop.batch(json!({"action": "pause", "filter": {"workflows": ["a", "c"], "attr.assignee.in": ["Lee", "Ana"]}}));
    assert_eq!(shop.ids("status=PAUSED"), ["4"]);
    for filter in [json!({"attr.assignee.in": []}), json!({"attr.assignee.in": null}), json!({"workflows": []})] {
        assert_eq!(shop.send("executions:batch", json!({"action": "cancel", "filter": filter})).status, 400);
    }
}

#[test]
fn unordered_update_and_misspelt_expectation_are_reported() {
    let node = NodeProcess::new();
    let says = |command: &str, body: &str| {
        let path = node.write("request.yaml", document("request", body));
        let output = crate::process::orbit().arg(command).arg(path).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    assert!(!says("check", REQUEST).contains("at once"));
    assert_says(says("check", &REQUEST.replace(", after: [work]", "")), "`done` depends on no step");
    node.write("request.test.yaml", "- {name: typo, expect: {status: running, attributes: {stge: null}}}");
    assert_says(says("test", REQUEST), "attribute stge");
}
