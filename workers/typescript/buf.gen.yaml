version: v2
clean: true
plugins:
  - local: protoc-gen-es
    out: src/gen
    opt: [target=ts, import_extension=js]
    types:
      - orbit.worker.v1.WorkerService.Work
      - orbit.worker.v1.WorkerService.Unregister
      - orbit.api.v1.OrbitService.RegisterWorkflows
      - orbit.api.v1.OrbitService.StartExecution
      - orbit.api.v1.OrbitService.GetExecution
      - orbit.api.v1.OrbitService.WaitExecution
      - orbit.api.v1.OrbitService.CancelExecution
      - orbit.api.v1.OrbitService.SignalExecution
      - orbit.api.v1.OrbitService.QueryExecution
      - orbit.api.v1.PayloadService.GetOutput
