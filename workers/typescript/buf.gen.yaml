version: v2
clean: true
plugins:
  - local: protoc-gen-es
    out: src/gen
    opt: [target=ts, import_extension=js]
    types:
      - orbit.worker.v1.WorkerService.Work
      - orbit.worker.v1.WorkerService.TaskHeartbeat
      - orbit.worker.v1.WorkerService.Unregister
      - orbit.worker.v1.WorkerService.CreateCompletionToken
      - orbit.api.v1.OrbitService
      - orbit.api.v1.PayloadService
