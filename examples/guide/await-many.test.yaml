- name: the close signal ends the auction
  signals:
    - {at: 1h, name: bid, payload: {by: ann, cents: 500}}
    - {at: 2h, name: bid, payload: {by: bob, cents: 700}}
    - {at: 3h, name: bid, payload: {by: eve, cents: 700}}
    - {at: 4h, name: close}
  expect: {status: completed, output: {winner: bob, cents: 700}, ends_by: 5h}

- name: the timeout ends the auction after a week
  signals: [{at: 1h, name: bid, payload: {by: ann, cents: 500}}]
  expect: {status: completed, output: {winner: ann, cents: 500}, not_before: 7d}

- name: nobody bids
  expect: {status: completed, output: {winner: null, cents: null}}
