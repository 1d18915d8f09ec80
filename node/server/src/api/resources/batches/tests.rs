//! The fields that each batch action accepts.

use super::*;

fn refused(fields: Fields) -> String {
    let error = fields.into_action().unwrap_err();
    assert_eq!(error.code, Code::InvalidRequest);
    error.message
}

fn of(action: &str) -> Fields {
    Fields { action: action.to_owned(), ..Fields::default() }
}

#[test]
fn batch_action_accepts_only_its_own_fields() {
    let reason = || Some("enough".to_owned());
    let cancel = Fields { reason: reason(), force: Some(true), ..of("cancel") }.into_action();
    assert!(matches!(cancel, Ok(BatchAction::Cancel { reason, force: true }) if reason == "enough"));
    let signal = Fields { signal: Some("tell".to_owned()), ..of("signal") }.into_action();
    let whole = matches!(signal, Ok(BatchAction::Signal { name, payload })
            if name == "tell" && payload.as_str() == "{}");
    assert!(whole);
    for action in ["pause", "resume", "redrive", "delete"] {
        assert!(of(action).into_action().is_ok(), "{action}");
        assert!(refused(Fields { reason: reason(), ..of(action) }).starts_with("`reason` belongs to the action"));
    }
    assert!(refused(Fields { steps: Some(Vec::new()), ..of("cancel") }).contains("`steps`"));
    assert!(refused(Fields { payload: Some(Payload::default()), ..of("redrive") }).contains("`payload`"));
    assert!(refused(of("signal")).contains("`signal` is missing"));
    assert!(refused(of("Cancel")).contains("one of cancel, pause"), "one spelling each");
}
