//! `on_repeat`, which lets a batch skip the executions whose redrive or rerun needs consent.

use std::process::Command;

use super::*;

#[test]
fn bulk_rerun_skips_the_order_that_it_would_charge_again() {
    let shop = Shop::new(&[&document("pay", "steps: [{id: charge, task: t}]")]);
    shop.start("pay", "charged");
    shop.succeed("charge");
    shop.start("pay", "declined");
    shop.fail("charge");
    let request = json!({"action": "rerun", "from_step": "charge", "filter": {"workflow": "pay"}});
    let dry_run = shop.post("executions:batch", merged(request, &json!({"dry_run": true, "predict": true})));
    let groups = &dry_run["prediction"]["needs_consent"];
    assert_eq!(column(groups, "execution_ids"), [json!(["charged"])]);
    assert_says(&groups[0]["message"], "work of ID that was not undone runs again");
    let rerun = "rerun --filter workflow=pay --from charge";
    assert_says(shop.run(&format!("{rerun} --dry-run")), "(charged) would need consent");

    assert_says(shop.node.cli(&format!("{rerun} --on-repeat skip --yes")).unwrap(), "skipped: 1");
    assert_eq!(pick(&shop.get("batches")["batches"][0], "done skipped needed_consent"), json!([1, 1, 1]));
    assert_says(&shop.succeed("charge")["execution_id"], "declined-rerun");
    assert_eq!(shop.ids("id_prefix=charged"), ["charged"]);

    let batch = shop.batch(json!({"action": "rerun", "from_step": "charge", "execution_ids": ["charged"]}));
    assert_eq!(pick(&batch, "done skipped needed_consent"), json!([1, null, 1]));
    assert_says(&shop.succeed("charge")["execution_id"], "charged-rerun");
    shop.verify();
}

#[test]
fn bulk_redrive_skips_the_parent_whose_child_would_charge_again() {
    let pay = document("pay", "steps: [{id: charge, task: t}, {id: mail, task: t, after: [charge]}]");
    let order = document("order", &format!("steps: [{{id: pay, {}}}]", calls("pay")));
    let shop = Shop::new(&[&pay, &order, &fixed(&pay, "", ""), &fixed(&order, "", "")]);
    for id in ["lost", "kept"] {
        shop.start("order", id);
        shop.succeed("charge");
        shop.fail("mail");
        shop.ends(id, "FAILED");
    }
    // Without its child, the parent cannot tell that the charge was made.
    shop.run("delete lost.pay");
    let redrive = "redrive --filter workflow=order,status=failed --on-repeat skip";
    assert_says(shop.run(&format!("{redrive} --dry-run")), "(lost) would be skipped");
    assert_says(shop.run(&format!("{redrive} --yes")), "lost: skipped, because");
    assert_eq!(shop.succeed("mail")["execution_id"], "kept.pay");
    shop.ends("kept", "COMPLETED");
    let request = json!({"action": "redrive", "execution_ids": ["lost"], "version": "latest", "on_repeat": "skip"});
    assert_eq!(pick(&shop.batch(request), "done failed skipped needed_consent"), json!([0, 0, 1, 1]));
    assert_eq!(pick(&shop.state("lost"), "status version"), json!(["FAILED", "1.0.0"]));

    for fields in [json!({"action": "cancel", "on_repeat": "skip"}), json!({"action": "redrive", "on_repeat": "ask"})] {
        let answer = shop.send("executions:batch", merged(json!({"execution_ids": ["lost"]}), &fields));
        assert_eq!(answer.code(), "INVALID_REQUEST", "{fields}");
    }
}

#[test]
fn a_terminal_asks_for_consent() {
    if let Err(error) = Command::new("script").arg("--version").output() {
        assert!(std::env::var_os("CI").is_none(), "{error}");
        return eprintln!("skipped: `script` is not installed");
    }
    let shop = Shop::new(&[&document("pay", "steps: [{id: charge, task: t}]")]);
    shop.start("pay", "charged");
    shop.succeed("charge");
    let orbit = crate::process::orbit().get_program().to_string_lossy().into_owned();
    let rerun = format!("'{orbit}' rerun --filter workflow=pay --from charge --address http://{}", shop.node.http);
    for (answers, executions) in [("n\ny\n", 1), ("y\ny\n", 2)] {
        let mut script = Command::new("script");
        script.args(["--quiet", "--return", "--command", &rerun, "/dev/null"]);
        script.stdin(std::fs::File::open(shop.node.write("answers", answers)).unwrap());
        assert_says(crate::process::run(&mut script).unwrap(), "Include the executions that need consent?");
        assert_eq!(shop.ids("").len(), executions);
    }
}
