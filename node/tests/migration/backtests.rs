//! Backtests over stored histories.

use super::*;

#[test]
fn backtest_pages_through_the_executions_of_its_workflow() {
    let node = node();
    post(&node, "executions", json!({"workflow": "other"}));
    // This input is large enough to have a row of its own.
    let input = json!({"price": 5, "text": "x".repeat(2_000)});
    post(&node, "executions/old/signals/due:start", json!({"workflow": "billing", "version": "1.0.0", "input": input}));
    start(&node, "fixed", "2.0.0");
    signal(&node, "fixed");
    let source = format!("\u{feff}{}", billing("3.0.0", "input.price").replace('\n', "\r\n"));
    let first = post(&node, "backtests", json!({"source": source, "limit": 1}));
    assert_eq!(fields(&first, "workflow unchanged changed untested groups"), json!(["billing", 1, 0, 0, []]));
    let second = post(&node, "backtests", json!({"source": source, "cursor": first["next_cursor"]}));
    assert_eq!(fields(&second, "unchanged changed untested next_cursor"), json!([0, 1, 0, null]));
    let group = second["groups"].as_array().unwrap().iter().find(|group| group["step"] == "charge").unwrap();
    assert_eq!(group["examples"], json!([{"execution_id": "old", "detail": "amount: 500 → 5"}]));

    let several = format!("{}---\n{source}", billing("1.0.0", "1").replace("billing", "first")).replace('\u{feff}', "");
    let filter = json!({"workflow": "billing", "version": "1.0.0"});
    assert_eq!(post(&node, "backtests", json!({"source": several, "filter": filter})), second);
    for (body, code, reason) in [
        (json!({"source": several}), "INVALID_REQUEST", "several documents"),
        (json!({"source": source, "filter": {"workflow": "other"}}), "INVALID_REQUEST", "`filter.workflow`"),
        (json!({"source": source, "cursor": "zz"}), "INVALID_REQUEST", "cursor"),
        (json!({"source": source, "limit": 0}), "INVALID_REQUEST", "`limit`"),
        (json!({"source": source, "format": "toml"}), "INVALID_REQUEST", "`format`"),
        (json!({"source": ""}), "INVALID_IR", ""),
        (json!({"source": "name: billing"}), "INVALID_IR", "version"),
    ] {
        refused(&node, "backtests", body, code, reason);
    }
    assert_eq!(get(&node, "workflows/billing")["version"], "2.0.0");
}
