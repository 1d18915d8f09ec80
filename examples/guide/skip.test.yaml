- name: a parcel for abroad is declared
  input: {parcel: p-1, country: "NO"}
  mocks: {customs.declare: {output: {number: c-9}}, labels.print: {output: "${input}"}}
  expect: {status: completed, output: {label: {parcel: p-1, customs: c-9}, customs: succeeded}}

- name: a domestic parcel skips customs
  input: {parcel: p-1, country: SE}
  mocks: {labels.print: {output: "${input}"}}
  expect:
    status: completed
    output: {label: {parcel: p-1, customs: none}, customs: skipped}
    includes: [StepSkipped customs, StepScheduled label]
    calls: {customs.declare: 0}
