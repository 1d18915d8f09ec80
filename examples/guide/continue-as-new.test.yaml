- name: three days until winter
  mocks: {garden.water: {output: {litres: 2.5}}}
  signals: [{at: 60h, name: winter}]
  queries: [{at: 50h, name: litres, value: 5}]
  expect: {status: completed, output: {days: 3, litres: 7.5}, runs: 3, calls: {garden.water: 3}}

- name: an unconsumed signal carries over to the next run
  mocks: {garden.water: [{when: "input.day == 1", output: {litres: 1}}, {after: 2h, output: {litres: 1}}]}
  signals: [{at: 25h, name: winter}]
  expect: {status: completed, output: {days: 2, litres: 2}, runs: 2, ends_by: 27h}
