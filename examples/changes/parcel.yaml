name: parcel
version: 1.0.0
signals:
  scan: {type: object, required: [lost], properties: {lost: {type: boolean}}}
steps:
  - {id: scan, await: {signal: scan}}
  - {id: lost, when: "steps.scan.output.lost", fail: {code: LOST}}
