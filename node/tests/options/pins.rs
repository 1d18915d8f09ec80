//! Warnings about parents that still call an old child.

use super::*;

#[test]
fn deploy_and_withdraw_name_the_parents_until_they_take_the_fix() {
    let pay = document("pay", WAITS);
    let bill = document("bill", &format!("steps: [{{id: b, steps: [{{id: p, {}}}]}}]", calls("pay")));
    let order = document("order", "workflows: {bill: {version: 1.0.0}}\nsteps: [{id: b, workflow: {name: bill}}]");
    let shop = Shop::new(&[&pay, &bill, &order]);
    let deploy = |documents: &[&String]| {
        let write = |(n, one): (usize, &&String)| shop.node.write(&format!("{n}.yaml"), fixed(one, "", ""));
        let files: Vec<_> = documents.iter().enumerate().map(write).map(|path| path.display().to_string()).collect();
        shop.run(&format!("deploy {}", files.join(" ")))
    };
    assert_says(deploy(&[&pay]), "bill 1.0.0 still calls pay 1.0.0; to use 2.0.0");
    assert_says(deploy(&[&bill]), "order 1.0.0 still calls bill 1.0.0");
    assert_says(shop.run("withdraw pay 1.0.0"), "bill 1.0.0 still calls pay 1.0.0, which is withdrawn");
    assert_eq!(deploy(&[&pay, &bill, &order]), "");
    assert_eq!(shop.get("pins?outdated=true")["pins"], json!([]));
    assert_eq!(column(&shop.get("pins?child=pay")["pins"], "parent_version"), ["2.0.0"]);
}
