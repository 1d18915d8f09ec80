name: publish-article
version: 1.0.0
input:
  type: object
  required: [article]
  properties: {article: {type: string}}
tasks:
  images.shrink: {version: 1.0.0}
  search.index: {version: 1.0.0}
  site.publish: {version: 1.0.0}
steps:
  - id: images                         # optional
    task: images.shrink
    input: {article: "${input.article}"}
    retry: {max_attempts: 1}
    on_failure: continue
  - id: publish                        # required: on_failure defaults to fail
    after: [images]
    task: site.publish
    input: {article: "${input.article}", images: "${steps.images.output}"}
    retry: {max_attempts: 1}
  - id: index                          # the error code selects the action
    after: [publish]
    task: search.index
    input: {article: "${input.article}"}
    retry: {max_attempts: 1}
    on_failure:
      - {when: "error.code == 'ALREADY_INDEXED'", then: continue}
      - {when: "error.code == 'LANGUAGE_UNKNOWN'", then: fail}
      - {then: suspend}
result: {images: "${steps.images.error.code}", index: "${steps.index.status}"}
