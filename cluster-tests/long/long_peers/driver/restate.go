package main

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
)

// restate calls a workflow through each ingress in turn. One request starts it and returns its result.
func restate(address, workflow string) (executor, error) {
	ingresses := strings.Split(address, ",")
	var calls atomic.Int64
	return func(ctx context.Context, id string, input payload) (result payload, err error) {
		url := fmt.Sprintf("http://%s/%s/%s/run", ingresses[int(calls.Add(1))%len(ingresses)], workflow, id)
		err = post(ctx, url, input, &result)
		return result, err
	}, nil
}
