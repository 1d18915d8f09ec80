- name: an SMS and then the newsletter
  input: {to: ann, channel: sms, kind: newsletter}
  expect: {status: completed, output: sent, calls: {notify.sms: 1, notify.mail: 0}}

- name: an undeclared task fails the step
  input: {to: ann, channel: fax, kind: newsletter}
  expect: {status: failed, error: UNKNOWN_TASK}

- name: an undeclared workflow fails the step
  input: {to: ann, channel: mail, kind: spam}
  expect: {status: failed, error: UNKNOWN_WORKFLOW}
