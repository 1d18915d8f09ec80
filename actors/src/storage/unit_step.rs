//! Maps a unit to the step of the document that it belongs to.

/// The key without its element, iteration, attempt and handler numbers: `order[2]~1.charge` → `order.charge`.
pub(crate) fn step_of(key: &str) -> String {
    let mut step = String::with_capacity(key.len());
    for segment in key.split('.') {
        step.extend(segment.split(['[', '#', '~', '@']).next());
        step.extend(segment.starts_with('@').then_some('@'));
        step.push('.');
    }
    step.pop();
    step
}

#[cfg(test)]
mod tests {
    use super::step_of;

    #[test]
    fn numbers_are_removed_and_prefixes_are_kept() {
        assert_eq!(step_of("order[2]#3~1.charge2"), "order.charge2");
        assert_eq!(step_of("compensate:ship[3]"), "compensate:ship");
        assert_eq!(step_of("on:event:paid@7.log"), "on:event:paid.log");
        assert_eq!(step_of("on:exit~2.log"), "on:exit.log");
        assert_eq!(step_of(""), "");
    }
}
