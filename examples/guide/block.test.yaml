- name: the shop gets its own domain
  harmless: [certificates.order]
  input: {shop: lamps}
  mocks: {certificates.order: {output: {until: "2027-01-01"}}, shops.create: {output: "${input.address}"}}
  expect: {status: completed, output: "https://lamps.example", calls: {domains.release: 0}}

- name: the certificate fails and the block is compensated
  input: {shop: lamps}
  mocks: {certificates.order: {error: {code: CA_DOWN, retryable: false}}, shops.create: {output: "${input.address}"}}
  expect:
    status: completed
    output: "https://shops.example/lamps"
    includes: [StepOpened site, StepFailed site.certificate CA_DOWN handled=false, StepClosing site failed, CompensationStarted site site.domain,
      "StepSucceeded compensate:site.domain", StepFailed site CA_DOWN handled=true, StepScheduled create]
