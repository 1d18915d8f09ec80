- name: a plan change and then an unsubscribe
  input: {customer: ann}
  signals:
    - {at: 40d, name: change_plan, payload: {plan: gold}}
    - {at: 70d, name: unsubscribe}
  expect:
    status: completed
    output: {periods: 3}
    runs: 3
    ends_by: 71d
    calls: {billing.charge: 3, accounts.close: 1}
    inputs:
      billing.charge:
        - {customer: ann, plan: basic, period: 1}
        - {customer: ann, plan: basic, period: 2}
        - {customer: ann, plan: gold, period: 3}

- name: a year has thirteen runs
  input: {customer: ann}
  until: 365d
  queries: [{at: 364d, name: plan, value: basic}]
  expect: {status: running, runs: 13, calls: {billing.charge: 13}}

- name: a charge that keeps failing ends the subscription
  input: {customer: ann}
  mocks: {billing.charge: {error: {code: NO_MONEY}}}
  expect: {status: failed, error: NO_MONEY, calls: {billing.charge: 6}}
