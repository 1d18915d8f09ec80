package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
)

// Enough for every caller to keep its connection.
const idleConnectionsMax = 10_000

// restate calls a workflow through each ingress in turn. One request starts it and returns its result.
func restate(address, workflow string) (executor, error) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: idleConnectionsMax}}
	ingresses := strings.Split(address, ",")
	var calls atomic.Int64
	return func(ctx context.Context, id string, input payload) (result payload, err error) {
		body, err := json.Marshal(input)
		if err != nil {
			return result, err
		}
		url := fmt.Sprintf("http://%s/%s/%s/run", ingresses[int(calls.Add(1))%len(ingresses)], workflow, id)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(body))
		if err != nil {
			return result, err
		}
		request.Header.Set("Content-Type", "application/json")
		response, err := client.Do(request)
		if err != nil {
			return result, err
		}
		defer response.Body.Close()
		if body, err = io.ReadAll(response.Body); err != nil {
			return result, err
		}
		if response.StatusCode != http.StatusOK {
			return result, fmt.Errorf("%s: %s", response.Status, body)
		}
		err = json.Unmarshal(body, &result)
		return result, err
	}, nil
}
