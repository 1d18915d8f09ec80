//! Work that may have taken effect and was not undone.

use super::*;

#[test]
fn task_that_is_cancelled_in_flight_is_reported_unless_it_is_undone() {
    let saga = "cancel_grace: 1ms
steps: [{id: charge, task: t, compensate: {task: t}}, {id: ship, task: t, after: [charge]}]";
    let safe = saga.replace("after:", "compensate: {task: t}, after:");
    let shop = Shop::new(&[&document("unsafe", saga), &document("safe", &safe)]);
    for (id, workflow, flag, undone) in [
        ("lost", "unsafe", "", &["charge"][..]),
        ("recalled", "safe", "", &["ship", "charge"]),
        ("forced", "safe", "--force", &[]),
    ] {
        shop.start(workflow, id);
        shop.succeed("charge");
        shop.take("ship");
        shop.run(&format!("cancel {id} {flag}"));
        undone.iter().for_each(|step| drop(shop.succeed(&format!("compensate:{step}"))));
        shop.ends(id, "CANCELLED");
        let notes = shop.run(&format!("show {id}"));
        assert_eq!(notes.contains("may have taken effect, and was not undone: ship\n"), id != "recalled", "{notes}");
    }
    assert_eq!(shop.get("executions:count?problem=uncertain_effects")["count"], 2);
    assert_says(shop.node.cli("problems").unwrap(), "Step ship may have taken effect, and was not undone");
}
