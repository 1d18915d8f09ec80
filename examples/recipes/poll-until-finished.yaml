name: transcode-video
version: 1.0.0
stable_keys: true
input:
  type: object
  required: [video]
  properties: {video: {type: string}}
tasks:
  transcoder.submit: {version: 1.0.0}
  transcoder.status: {version: 1.0.0}
  transcoder.abort: {version: 1.0.0}
  catalogue.publish: {version: 1.0.0}
  catalogue.withdraw: {version: 1.0.0}
steps:
  - id: submit
    task: transcoder.submit
    input: {video: "${input.video}"}
    compensate: {task: transcoder.abort, input: {job: "${output.job}", key: "${idempotency_key}"}}
  - id: poll
    task: transcoder.status
    input: {job: "${steps.submit.output.job}"}
    repeat: {until: "output.state != 'RUNNING'", delay: 5s, multiplier: 1.5, max_delay: 1m}
    deadline: 6h
  - id: bad
    when: "steps.poll.output.state == 'FAILED'"
    fail: {code: TRANSCODING_FAILED, message: "job ${steps.submit.output.job}: ${steps.poll.output.reason}"}
  - id: publish
    after: [bad]
    task: catalogue.publish
    input: {video: "${input.video}", files: "${steps.poll.output.files}"}
    compensate: {task: catalogue.withdraw, input: {key: "${idempotency_key}"}, on_failure: suspend}
result: {files: "${steps.poll.output.files}", polls: "${steps.poll.iteration}"}
