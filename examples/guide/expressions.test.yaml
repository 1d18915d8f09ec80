- name: an invoice with three lines
  input: {customer: {name: Ann, email: a@example.com}, lines: [{sku: rug, cents: 4500}, {sku: lamp, cents: 900}, {sku: rug, cents: 4500}]}
  expect:
    status: completed
    output:
      values:
        run: 1
        typed: 3
        missing: null
        has: true
        first: Ann
        halves: [3, 3.5, 2]
        skus: [lamp, rug]
        expensive: [rug, rug]
        pages: [[0, 1], [2, 3], [4]]
        merged: {currency: EUR, name: Ann, email: a@example.com}
        hour: 3600000
        day: 1777593600000
        stamp: 64
        shout: [L, MP]
      text: "Ann has 3 lines; nothing here: ''; {\"cents\":4500,\"sku\":\"rug\"}"
      literal: "${not an expression}"
      list: [4500, 2]
