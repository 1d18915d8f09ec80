# The cases that every SDK passes. A case is a list of actions on one idempotency key and one wallet.
#
#   apply: SCRIPT      Delivers the step. The script's default is to debit 5 cents, and its `undo` credits them.
#   revert: INPUT      Delivers the compensation. `idempotency_key` is added unless it is given.
#     during: NAME     A disturbance of test_cases.py, while the delivery runs.
#     returns: VALUE   Its output. For a script, only the note is compared.
#     fails: [CODE, retryable | final, unknown | known], and `says`, a part of the message. CODE may be A|B.
#   sql: STATEMENT     Runs as the owner.
#   ledger: [CENTS]    The wallet's entries so far. Each case ends with it, and the balance must be their sum.

a step runs once and repeats its output:
  - {apply: {note: a}, returns: a}
  - {apply: {note: a}, returns: a}
  - {ledger: [-5]}
a repeat returns the stored output instead of a new one:
  - {apply: {note: a}, returns: a}
  - {sql: "UPDATE orbit.effects SET output = '{\"note\": \"stored\"}' WHERE idempotency_key = '$key'"}
  - {apply: {note: a}, returns: stored}
  - {ledger: [-5]}
null is an output:
  - {apply: {mode: "null"}, returns: null}
  - {apply: {mode: "null"}, returns: null}
  - {ledger: [-5]}
the order of the input's members does not matter:
  - {apply: {note: a, mode: ""}, returns: a}
  - {apply: {mode: "", note: a}, returns: a}
  - {ledger: [-5]}
another input under the key is an unknown outcome whose compensation gets the first output:
  - {apply: {note: a}, returns: a}
  - {apply: {note: b}, fails: [KEY_REUSED, final, unknown]}
  - {revert: {unknown: true}, returns: undid a}
  - {ledger: [-5, 5]}
a compensation runs once and ends its step for good:
  - {apply: {note: a}, returns: a}
  - {revert: {unknown: false}, returns: undid a}
  - {revert: {unknown: false}, returns: undid a}
  - {apply: {note: a}, fails: [ALREADY_COMPENSATED, final, known]}
  - {ledger: [-5, 5]}
a compensation blocks a step that arrives later:
  - {revert: {unknown: true}, returns: null}
  - {apply: {}, fails: [ALREADY_COMPENSATED, final, known]}
  - {revert: {unknown: true}, returns: null}
  - {ledger: []}
a success without a row does not cancel the refund in silence:
  - {revert: {unknown: false}, fails: [EFFECT_NOT_RECORDED, final, known], says: an operator resolved it}
  - {revert: {unknown: false}, fails: [EFFECT_NOT_RECORDED, final, known]}
  - {ledger: []}
a compensation needs the key and the outcome of its step:
  - {apply: {note: a}, returns: a}
  - {revert: {}, fails: [INVALID_INPUT, final, known], says: idempotency_key and the boolean unknown}
  - {revert: {unknown: "true"}, fails: [INVALID_INPUT, final, known]}
  - {revert: {unknown: true, idempotency_key: null}, fails: [INVALID_INPUT, final, known]}
  - {ledger: [-5]}
a failed step leaves nothing:
  - {apply: {mode: refuse}, fails: [REFUSED, final, known]}
  - {apply: {run: [$debit, SELECT 1 / 0]}, fails: [UNHANDLED_ERROR, retryable, unknown], says: division by zero}
  - {ledger: []}
  - {apply: {note: a}, returns: a}
  - {ledger: [-5]}
a failed compensation can run again:
  - apply: {note: a, undo: [$credit, "SELECT fail(1, '22000')"]}
    returns: a
  - {revert: {unknown: false}, fails: [UNHANDLED_ERROR, retryable, unknown]}
  - {ledger: [-5]}
  - {revert: {unknown: false}, returns: undid a}
  - {ledger: [-5, 5]}

an output that Orbit would refuse is rolled back:
  - {apply: {mode: nan}, fails: [INVALID_OUTPUT, final]}
  - {apply: {mode: surrogate}, fails: [INVALID_OUTPUT, final]}
  - {sql: UPDATE orbit.settings SET max_payload_bytes = 20}
  - {apply: {}, fails: [OUTPUT_TOO_LARGE, final, known], says: the limit is 20}
  - {ledger: []}
a step cannot defer:
  - {apply: {mode: defer}, fails: [INVALID_OUTPUT, final, unknown], says: cannot defer}
  - {ledger: []}
text stays as it is:
  - {apply: {note: "\0 \\u0000 \\ud800 '); -- %s $1 ? ü 🚀"}, returns: "\0 \\u0000 \\ud800 '); -- %s $1 ? ü 🚀"}
  - {apply: {note: "\0 \\u0000 \\ud800 '); -- %s $1 ? ü 🚀"}, returns: "\0 \\u0000 \\ud800 '); -- %s $1 ? ü 🚀"}
  - {revert: {unknown: false, input: "\0"}, returns: "undid \0 \\u0000 \\ud800 '); -- %s $1 ? ü 🚀"}
  - {ledger: [-5, 5]}

a connection that breaks after the commit is an unknown outcome:
  - {apply: {note: a, run: [$debit, $hang]}, during: break_commit, fails: [COMMIT_UNKNOWN, retryable, unknown]}
  - {ledger: [-5]}
  - {apply: {note: a, run: [$debit, $hang]}, returns: a}
  - {ledger: [-5]}
a connection that breaks before the commit is done is one too:
  - apply: {note: a, run: [$debit, "INSERT INTO at_commit VALUES ('disconnect')"]}
    fails: [COMMIT_UNKNOWN, retryable, unknown]
  - {revert: {unknown: true}, returns: null}
  - {ledger: []}
serialization failures are repeated ten times:
  - {apply: {note: a, run: [$debit, "SELECT fail(10, '40001')"]}, returns: a}
  - {ledger: [-5]}
the eleventh fails the attempt:
  - {apply: {run: [$debit, "SELECT fail(11, '40001')"]}, fails: [UNHANDLED_ERROR, retryable, unknown]}
  - {ledger: []}
a deadlock is repeated:
  - {apply: {note: a, undo: [$credit, "SELECT fail(2, '40P01')"]}, returns: a}
  - {revert: {unknown: false}, returns: undid a}
  - {ledger: [-5, 5]}
a serialization failure in the commit is repeated:
  - {apply: {note: a, run: [$debit, "INSERT INTO at_commit VALUES ('conflict')"]}, returns: a}
  - {ledger: [-5]}
a swallowed error is no success:
  - {apply: {mode: swallow, run: [$debit, SELECT 1 / 0]}, fails: [TRANSACTION_ABORTED, retryable, unknown]}
  - {ledger: []}
a body cannot commit half of its work:
  - {apply: {run: [$debit, COMMIT, $debit]}, fails: [TRANSACTION_ENDED, final, unknown]}
  - {apply: {mode: swallow, run: [$debit, COMMIT]}, fails: [TRANSACTION_ENDED, final, unknown]}
  - {ledger: []}
a body that rolls back is no success:
  - {apply: {run: [$debit, ROLLBACK]}, fails: [TRANSACTION_ENDED, final, unknown]}
  - {ledger: []}
a compensation cannot commit half of its work:
  - {apply: {note: a, undo: [$credit, COMMIT]}, returns: a}
  - {revert: {unknown: false}, fails: [TRANSACTION_ENDED, final, unknown]}
  - {ledger: [-5]}
a body may use savepoints:
  - {apply: {note: a, run: [SAVEPOINT s, $debit, ROLLBACK TO s, $debit]}, returns: a}
  - {ledger: [-5]}
a body has the chosen isolation level:
  - apply: {note: a, run: ["SELECT 1 / (current_setting('transaction_isolation') = '$isolation')::int"]}
    returns: a
  - {ledger: []}

a step waits for a concurrent delivery and takes its output:
  - {apply: {note: a}, during: rival_commits, returns: rival}
  - {ledger: [-5]}
a step runs if the concurrent delivery rolls back:
  - {apply: {note: a}, during: rival_rolls_back, returns: a}
  - {ledger: [-5]}
a compensation waits for its step and undoes it:
  - {revert: {unknown: true}, during: rival_commits, returns: undid rival}
  - {ledger: [-5, 5]}
the lock timeout ends a wait:
  - {sql: UPDATE orbit.settings SET lock_timeout_ms = 50}
  - {apply: {}, during: rival_stays, fails: [UNHANDLED_ERROR, retryable, unknown], says: lock timeout}
  - {ledger: []}
a frozen worker loses its row and its writes:
  - {sql: UPDATE orbit.settings SET idle_timeout_ms = 300}
  # An SDK that sends COMMIT together with orbit.finish cannot tell which of them met the closed connection.
  - apply: {run: [$debit, $gate]}
    during: freeze_and_compensate
    fails: [UNHANDLED_ERROR|COMMIT_UNKNOWN, retryable, unknown]
  - {sql: UPDATE orbit.settings SET idle_timeout_ms = DEFAULT}
  - {apply: {run: [$debit, $gate]}, fails: [ALREADY_COMPENSATED, final, known]}
  - {ledger: []}

a pruned step neither runs again nor loses its refund in silence:
  - {apply: {note: a}, returns: a}
  - {sql: SELECT orbit.prune('0')}
  - {apply: {note: a}, fails: [OUTPUT_PRUNED, final, unknown]}
  - {revert: {unknown: true}, fails: [OUTPUT_PRUNED, final, known]}
  - {ledger: [-5]}
a pruned compensation stays done:
  - {apply: {note: a}, returns: a}
  - {revert: {unknown: false}, returns: undid a}
  - {sql: SELECT orbit.prune('0')}
  - {revert: {unknown: false}, returns: null}
  - {apply: {note: a}, fails: [ALREADY_COMPENSATED, final, known]}
  - {ledger: [-5, 5]}
