// Command driver puts a system under the closed-loop load of `orbit bench`, and prints a JSON report.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// Time for the last executions to finish after the measurement.
const drainTime = 2 * time.Minute

// A payload is the input and the result of an execution. Its JSON has 32 bytes.
type payload struct {
	Data string `json:"data"`
}

// An executor runs one execution to its end and returns the result.
type executor func(ctx context.Context, id string, input payload) (payload, error)

// A sample is one finished execution.
type sample struct{ began, ended time.Time }

func main() {
	connectors := map[string]func(address, workflow string) (executor, error){
		"orbit": orbit, "restate": restate, "temporal": temporal,
	}
	system := flag.String("system", "", "orbit, restate or temporal")
	address := flag.String("address", "", "HOST:PORT of the server; for Restate, a list separated by commas")
	workflow := flag.String("workflow", "RemoteSteps", "name of the workflow")
	callers := flag.Int("callers", 1, "concurrent executions")
	warmUp := flag.Duration("warm-up", 2*time.Second, "time before the measurement")
	period := flag.Duration("time", 8*time.Second, "duration of the measurement")
	flag.Parse()
	if connectors[*system] == nil || *address == "" {
		log.Fatal("give --address, and orbit, restate or temporal as --system")
	}
	execute, err := connectors[*system](*address, *workflow)
	if err != nil {
		log.Fatal(err)
	}
	from := time.Now().Add(*warmUp)
	to := from.Add(*period)
	samples, err := load(execute, *callers, to)
	if err == nil {
		err = report(samples, from, to)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// load starts executions until the given time, and waits for all of them. Any failure or wrong result ends it.
func load(execute executor, callers int, until time.Time) ([]sample, error) {
	ctx, cancel := context.WithDeadline(context.Background(), until.Add(drainTime))
	defer cancel()
	group, ctx := errgroup.WithContext(ctx)
	samples := make([][]sample, callers)
	for caller := range callers {
		group.Go(func() error {
			for began := time.Now(); began.Before(until); began = time.Now() {
				id := fmt.Sprintf("bench-%d-%d", began.UnixNano(), caller)
				input := payload{fmt.Sprintf("%021d", rand.Uint64())}
				result, err := execute(ctx, id, input)
				if err != nil {
					return fmt.Errorf("%s: %w", id, err)
				}
				if result != input {
					return fmt.Errorf("%s returned %v instead of %v", id, result, input)
				}
				samples[caller] = append(samples[caller], sample{began, time.Now()})
			}
			return nil
		})
	}
	err := group.Wait()
	return slices.Concat(samples...), err
}

// report prints the figures of a period. An execution counts with the share of its duration that lies in the period,
// so that a server is not penalized for finishing slow executions in waves.
func report(samples []sample, from, to time.Time) error {
	var executions float64
	var latenciesMs []float64
	for _, sample := range samples {
		if inside := min(sample.ended.Sub(from), to.Sub(from)) - max(sample.began.Sub(from), 0); inside > 0 {
			seconds := sample.ended.Sub(sample.began).Seconds()
			executions += inside.Seconds() / seconds
			latenciesMs = append(latenciesMs, seconds*1000)
		}
	}
	if len(latenciesMs) == 0 {
		return errors.New("no execution ran during the measurement")
	}
	slices.Sort(latenciesMs)
	percentile := func(percent int) float64 { return latenciesMs[len(latenciesMs)*percent/100] }
	return json.NewEncoder(os.Stdout).Encode(map[string]any{
		"executions":       len(samples),
		"executions_per_s": executions / to.Sub(from).Seconds(),
		"execution_ms":     map[string]float64{"p50": percentile(50), "p99": percentile(99)},
	})
}
