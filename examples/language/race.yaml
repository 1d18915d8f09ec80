# A race: the first good answer closes the block, the loser is stopped and what it did is undone.
# Expected, doctor answers first: the block closes (done) with doctor's reply, nurse is cancelled (its late answer:
# StaleResultIgnored); completed.
# Expected, nurse fails, doctor answers later: still completed by doctor. Expected, both fail: nobody ends it with
# NOBODY_CAME.
# Expected, loser with compensation that also finishes: waited for (cancel_grace), compensate:alarm.nurse runs, then
# the block succeeds with doctor's reply.
name: raise-alarm
version: 1.0.0
tasks: {page.nurse: {version: 1.0.0}, page.doctor: {version: 1.0.0}, page.call_off: {version: 1.0.0}}
steps:
  - id: alarm
    done_when: "steps.nurse.status == 'succeeded' || steps.doctor.status == 'succeeded'"
    steps:
      - id: nurse
        task: page.nurse
        retry: {max_attempts: 1}
        on_failure: continue
        # orbit: allow (`output` is null after an unknown outcome)
        compensate: {task: page.call_off, input: {who: nurse, page: "${output.page}"}}
      - {id: doctor, task: page.doctor, retry: {max_attempts: 1}, on_failure: continue}
      - id: nobody
        when: "steps.nurse.status == 'failed' && steps.doctor.status == 'failed'"
        fail: {code: NOBODY_CAME, message: "${steps.doctor.error.code}"}
    result: {by: "${steps.nurse.status == 'succeeded' ? 'nurse' : 'doctor'}", reply: "${coalesce(steps.nurse.output, steps.doctor.output)}"}
result: "${steps.alarm.output}"
