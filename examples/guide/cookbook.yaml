name: cookbook
version: 1.0.0
steps:
  - {id: nothing, compute: "null"}
result:
  round_to_cents: "${math.round(input.net * 1.19 * 100) / 100}"
  money_as_text: "${'%.2f EUR'.format([input.lines[1].price])}"
  pad_a_number: "${'INV-%06d'.format([input.number])}"
  count_pages: "${int(math.ceil(input.number / 10.0))}"
  clamp: "${math.least(math.greatest(input.number, 1), 25)}"
  due_date_as_text: "${formatTime(timestamp(input.placed) + duration('14d'), '%-d %B %Y', 'Europe/Berlin')}"
  time_for_an_api: "${formatTime(timestamp(input.placed) - duration('90m'))}"
  is_weekend: "${timestamp(input.placed).getDayOfWeek('Asia/Tokyo') in [0, 6]}"
  whole_days_between: "${div(timestamp('2026-06-01T00:00:00Z') - timestamp(input.placed), duration('1d'))}"
  domain_of_an_address: "${input.customer.email.substring(input.customer.email.indexOf('@', 0) + 1)}"
  number_in_a_text: "${int(input.title.find('[0-9]+'))}"
  slug: "${regex.replace(input.title.lowerAscii(), '[^a-z0-9]+', '-')}"
  safe_url: "${'https://example.com/search?q=' + urlEncode(input.title)}"
  sort_by_price: "${input.lines.sortBy(l, l.price).map(l, l.sku)}"
  most_expensive: "${input.lines.sortBy(l, -l.price)[0].sku}"
  group_into_a_map: "${input.lines.groupBy(l, l.room).transformMap(room, lines, lines.map(l, l.sku))}"
  index_by_key: "${input.lines.transformMapEntry(i, l, {l.sku: l.price})}"
  nested_defaults: "${mergeDeep({'mail': {'html': true, 'language': 'en'}}, input.settings)}"
  drop_a_key: "${input.customer.without('password')}"
  key_only_if_present: "${{'id': input.number, ?'coupon': input.?coupon}}"
