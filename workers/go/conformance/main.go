// Command conformance is the worker that docs/conformance.md describes.
package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"orbit-sdk/orbit"
)

type failInput struct {
	Mode, Code, Message string
	Retryable           *bool
	Unknown             bool
	Details             any
	RetryAfterMs        int64 `json:"retry_after_ms"`
}

func fail(_ context.Context, in failInput) (float64, error) {
	switch in.Mode {
	case "exception":
		panic(in.Message)
	case "invalid_output":
		return math.NaN(), nil
	}
	failure := &orbit.Failure{
		Code: in.Code, Message: in.Message, Details: in.Details,
		NonRetryable: in.Retryable != nil && !*in.Retryable, OutcomeUnknown: in.Unknown,
	}
	return 0, failure.WithRetryAfter(time.Duration(in.RetryAfterMs) * time.Millisecond)
}

type waitInput struct {
	Ms         int64
	Until, Log string
}

func (in waitInput) record(line string) error {
	if in.Log == "" {
		return nil
	}
	file, err := os.OpenFile(in.Log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, line)
	return errors.Join(err, file.Close())
}

func (in waitInput) wait(ctx context.Context) error {
	if err := in.record("started"); err != nil {
		return err
	}
	end := time.After(time.Duration(in.Ms) * time.Millisecond)
	for {
		select {
		case <-end:
			return nil
		case <-ctx.Done():
			return errors.Join(ctx.Err(), in.record("cancelled"))
		case <-time.After(20 * time.Millisecond):
			if _, err := os.Stat(in.Until); err == nil {
				return nil
			}
		}
	}
}

func sleep(ctx context.Context, in waitInput) (string, error) { return "slept", in.wait(ctx) }

func block(ctx context.Context, in waitInput) (string, error) {
	return "blocked", in.wait(context.WithoutCancel(ctx))
}

type beatInput struct {
	Count int
	Fail  bool
}

func beat(ctx context.Context, in beatInput) (json.RawMessage, error) {
	task := orbit.TaskFrom(ctx)
	for n := range in.Count {
		if err := task.Heartbeat(map[string]int{"n": n + 1}); err != nil {
			return nil, err
		}
	}
	if in.Fail {
		return nil, orbit.Fail("BEAT_FAILED", nil)
	}
	return task.LastDetails, nil
}

type bigInput struct {
	Bytes int `json:"bytes"`
}

func big(_ context.Context, in bigInput) (string, error) { return strings.Repeat("x", in.Bytes), nil }

func echo(_ context.Context, in any) (any, error) { return in, nil }

func number(variable, fallback string) int {
	value, err := strconv.Atoi(cmp.Or(os.Getenv(variable), fallback))
	if err != nil {
		log.Fatalf("%s: %v", variable, err)
	}
	return value
}

func main() {
	worker := orbit.NewWorker(cmp.Or(os.Getenv("ORBIT_ADDRESSES"), "127.0.0.1:7401"), orbit.WorkerOptions{
		ID:          cmp.Or(os.Getenv("ORBIT_WORKER_ID"), "conformance-go"),
		Slots:       number("ORBIT_SLOTS", "4"),
		Grace:       cmp.Or(time.Duration(number("ORBIT_GRACE_MS", "30000"))*time.Millisecond, -1),
		SessionFile: os.Getenv("ORBIT_SESSION_FILE"),
	})
	orbit.Handle(worker, "echo", "1.0.0", echo)
	orbit.Handle(worker, "fail", "1.0.0", fail)
	orbit.Handle(worker, "sleep", "1.0.0", sleep)
	orbit.Handle(worker, "block", "1.0.0", block)
	orbit.Handle(worker, "beat", "1.0.0", beat)
	orbit.Handle(worker, "big", "1.0.0", big)
	registerFunction(worker)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
