- name: two orders for one table
  starts:
    - {id: t7, workflow: table}
    - {id: o1, workflow: kitchen-order, input: {table: t7, dish: soup}, at: 1s}
    - {id: o2, workflow: kitchen-order, input: {table: t7, dish: fish}, at: 2s}
  mocks: {kitchen.cook: {after: 10m}}
  expect: {of: t7, status: completed, output: {dishes: [soup, fish]}, ends_by: 11m}

- name: the table does not exist
  workflow: kitchen-order
  input: {table: t8, dish: soup}
  expect: {status: completed, output: {told: false, why_not: EXECUTION_NOT_FOUND}}
