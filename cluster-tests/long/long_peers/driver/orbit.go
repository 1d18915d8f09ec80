package main

import "context"

// orbit calls a workflow over HTTP. One request starts it and returns its result.
func orbit(address, workflow string) (executor, error) {
	type start struct {
		Workflow string  `json:"workflow"`
		ID       string  `json:"execution_id"`
		Input    payload `json:"input"`
		WaitMs   int64   `json:"wait_ms"`
	}
	url := "http://" + address + "/v1/executions"
	return func(ctx context.Context, id string, input payload) (payload, error) {
		var response struct{ State struct{ Output payload } }
		err := post(ctx, url, start{workflow, id, input, drainTime.Milliseconds()}, &response)
		return response.State.Output, err
	}, nil
}
