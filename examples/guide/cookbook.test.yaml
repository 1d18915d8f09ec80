- name: twenty common tasks
  input:
    number: 42
    net: 99.98
    placed: "2026-05-15T08:30:00Z"
    title: "50% off: Rugs & Cups"
    customer: {email: ann@example.com, password: secret}
    settings: {mail: {language: de}}
    lines:
      - {sku: rug, price: 86.48, room: hall}
      - {sku: cup, price: 9.5, room: kitchen}
      - {sku: mug, price: 4, room: kitchen}
  expect:
    status: completed
    output:
      round_to_cents: 118.98
      money_as_text: "9.50 EUR"
      pad_a_number: INV-000042
      count_pages: 5
      clamp: 25
      due_date_as_text: "29 May 2026"
      time_for_an_api: "2026-05-15T07:00:00Z"
      is_weekend: false
      whole_days_between: 16
      domain_of_an_address: example.com
      number_in_a_text: 50
      slug: 50-off-rugs-cups
      safe_url: "https://example.com/search?q=50%25%20off%3A%20Rugs%20%26%20Cups"
      sort_by_price: [mug, cup, rug]
      most_expensive: rug
      group_into_a_map: {hall: [rug], kitchen: [cup, mug]}
      index_by_key: {cup: 9.5, mug: 4, rug: 86.48}
      nested_defaults: {mail: {html: true, language: de}}
      drop_a_key: {email: ann@example.com}
      key_only_if_present: {id: 42}
