//! The effects that a preview reports.

use workflow::command::{Cancel, Command};
use workflow::event::RedriveAction;
use workflow::internal::preview;

use super::driver::{Driver, redrive, signal};
use super::rules::{ORDER, charging, fix_and_retry};

fn effects(driver: &Driver, command: impl Command) -> Vec<String> {
    let effects = preview(driver.copy(), 0, command).unwrap().1.effects;
    effects.iter().map(|effect| format!("{} {}", effect.count, effect.message)).collect()
}

#[test]
fn cancel_lists_compensations_that_wait_for_a_task_in_flight() {
    let mut driver = charging(ORDER);
    driver.dispatch("charge");
    let cancel = |force| Cancel { reason: String::new(), force };
    assert_eq!(
        effects(&driver, cancel(false)),
        [
            "1 cancels `charge`",
            "1 compensates `charge` with task `refund`, because it may have taken effect",
            "3 compensates `reserve` with task `release`",
            "1 ends the execution as cancelled",
        ]
    );
    assert_eq!(effects(&driver, cancel(true)), ["1 ends the execution as cancelled"]);
    let (previewed, before) = (preview(driver.copy(), 0, cancel(false)).unwrap().1, driver.history.len());
    driver.apply(cancel(false)).unwrap();
    assert_eq!(previewed.events, driver.history[before..]);
}

#[test]
fn redrive_and_signal_say_what_follows() {
    let mut driver = charging(ORDER);
    driver.fail("charge", false, false);
    assert_eq!(effects(&driver, signal("note")), ["1 buffers the signal `note`"]);
    assert_eq!(effects(&driver, redrive(RedriveAction::Retry, &[])), ["1 retries `charge`"]);
    assert_eq!(effects(&driver, redrive(RedriveAction::Resolve, &[])), ["1 completes `charge`", "1 sleeps at `rest`"]);
    assert_eq!(effects(&driver, fix_and_retry()), ["1 retries `charge` with a new input and a new idempotency key"]);
}
