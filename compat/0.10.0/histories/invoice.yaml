name: invoice
version: 1.0.0
signals:
  paid: {}
steps:
  - id: total
    compute: "math.round(input.lines.map(l, l.price).sum() * 100) / 100"
  - id: due
    compute: "formatTime(timestamp(input.issued) + duration('1d'), '%F %R %Z', 'Europe/Berlin')"
  - id: payment
    after: [total, due]
    await: {signal: paid}
result:
  line: "${'%s: %.2f EUR'.format([steps.payment.output.reference.find('[0-9]+'), steps.total.output])}, due ${steps.due.output}"
  skus: "${input.lines.sortBy(l, l.price).transformList(i, l, l.sku)}"
  note: "${cel.bind(payment, steps.payment.output, payment.?note.orValue('none'))}"
