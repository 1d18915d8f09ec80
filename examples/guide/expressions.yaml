name: invoice
version: 1.0.0
input:
  type: object
  required: [customer, lines]
  properties:
    customer: {type: object}
    lines: {type: array, items: {type: object}}
steps:
  - id: values
    compute: >-
      {
        'run': execution.run,
        'typed': input.lines.size(),
        'missing': input.customer.company.vat,
        'has': has(input.customer.email),
        'first': coalesce(input.customer.nick, input.customer.name),
        'halves': [7 / 2, 7.0 / 2, 4.0 / 2],
        'skus': input.lines.map(l, l.sku).distinct().sort(),
        'expensive': input.lines.filter(l, l.cents > 1000).map(l, l.sku),
        'pages': range(5).chunk(2),
        'merged': merge({'currency': 'EUR'}, input.customer),
        'hour': duration('1h'),
        'day': timestamp('2026-05-01T00:00:00Z'),
        'stamp': size(sha256('a')),
        'shout': 'lamp'.upperAscii().split('A')
      }
result:
  values: "${steps.values.output}"
  text: "${input.customer.name} has ${size(input.lines)} lines; nothing here: '${input.customer.nick}'; ${input.lines[0]}"
  literal: "$${not an expression}"
  list: ["${input.lines[0].cents}", 2]
