// The worker, types and bodies that all generated Go programs share. It is copied beside their module.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"log"
	"os"
	"strconv"
	"time"

	"orbit-sdk/orbit"
)

const (
	version = "1.0.0"
	ms      = time.Millisecond
	month   = 30 * 24 * time.Hour
)

type (
	Flow   = orbit.Flow
	Future = orbit.Future[int]

	Order struct {
		Run   int `json:"run"`
		Value int `json:"value"`
		// Go has no defaults in types, so a program that needs an id derives one.
		ID string `json:"-"`
	}
	Charge struct {
		Label string `json:"label"`
		Value int    `json:"value"`
		Order string `json:"order"`
	}
	Charge2 struct {
		Charge
		Note *string `json:"note"`
	}
	Quote struct {
		Value int       `json:"value"`
		Due   time.Time `json:"due"`
	}
	Report struct {
		Label string `json:"label"`
		Seen  int    `json:"seen"`
	}
)

var (
	due      = time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)
	address  = os.Getenv("PROGRAMS_ADDRESS")
	slots, _ = strconv.Atoi(os.Getenv("PROGRAMS_SLOTS"))
	worker   = orbit.NewWorker(address, orbit.WorkerOptions{
		Slots: slots, ID: os.Getenv("PROGRAMS_WORKER"), SessionFile: os.Getenv("PROGRAMS_SESSION"),
	})
	functions = map[string]orbit.Dependency{}

	chargeTask = orbit.HandleTask(worker, "charge", version, charge)
	quoteTask  = orbit.HandleTask(worker, "quote", version, quote)
	refund     = orbit.HandleTask(worker, "refund", version, recordRefund)

	signals = map[string]orbit.Signal[int]{}
	dated   = orbit.SignalRef[Quote]("dated")
)

func record(ctx context.Context, effect map[string]any) error {
	task := orbit.TaskFrom(ctx)
	effect["execution"], effect["key"] = task.ExecutionID, task.IdempotencyKey
	ledger, err := os.OpenFile(os.Getenv("PROGRAMS_LEDGER"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer ledger.Close()
	return json.NewEncoder(ledger).Encode(effect)
}

func charge(ctx context.Context, c Charge) (int, error) {
	return (c.Value*31 + 7) % 9973, record(ctx, map[string]any{"label": c.Label, "value": c.Value, "order": c.Order})
}

func charge2(ctx context.Context, c Charge2) (int, error) { return charge(ctx, c.Charge) }

func newCharge(label string, value int, order Order) Charge { return Charge{label, value, order.ID} }

func newCharge2(label string, value int, order Order) Charge2 {
	return Charge2{Charge: newCharge(label, value, order)}
}

func quote(ctx context.Context, c Charge) (Quote, error) {
	value, err := charge(ctx, c)
	return Quote{value, due}, err
}

func decline(ctx context.Context, c Charge) (int, error) {
	if _, err := charge(ctx, c); err != nil {
		return 0, err
	}
	return 0, orbit.Fail("DECLINED", nil).Final()
}

func recordRefund(ctx context.Context, step orbit.Compensation[any, any]) (any, error) {
	return nil, record(ctx, map[string]any{"refunds": step.IdempotencyKey})
}

func late(policy string) orbit.Option {
	return map[string]orbit.Option{"run": orbit.LateRun(), "skip": orbit.LateSkip()}[policy]
}

// block is a list of statements. at is the prefix of its labels.
type block func(f *Flow, v int, at string) (int, error)

func (b block) with(v int, at string) func(*Flow) (int, error) {
	return func(f *Flow) (int, error) { return b(f, v, at) }
}

func sum(values []int, err error) (total int, _ error) {
	for _, value := range values {
		total += value
	}
	return total, err
}

// valueOf returns the value of the winner of a race.
func valueOf(winner orbit.AnyFuture, err error) (int, error) {
	if err != nil || winner == nil {
		return 0, err
	}
	return winner.(*Future).Get()
}

// program registers a function. A description of its input has no equivalent in Go.
func program(name, input string, retired []string, code func(*Flow, Order) (int, error)) {
	uses := []orbit.Dependency{chargeTask, quoteTask, refund, dated}
	for _, signal := range []string{"left", "right", "note", "go", "stop", "item", "vote", "bid", "spare", "part"} {
		signals[signal] = orbit.SignalRef[int](signal)
		uses = append(uses, signals[signal])
	}
	functions[name] = orbit.Function(worker, name, version, func(f *Flow, order Order) (int, error) {
		if input == "NumberedOrder" || input == "DescribedNumberedOrder" {
			order.ID = f.UUID("order")
		}
		return code(f, order)
	}, orbit.Uses(uses...), orbit.Retired(retired...))
}

func main() {
	if len(os.Args) == 1 {
		deploy()
		if _, err := bufio.NewReader(os.Stdin).ReadString('\n'); err != nil {
			log.Fatal(err)
		}
	}
	worker.Main()
}

func deploy() {
	client, err := orbit.NewClient(address, orbit.ClientOptions{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	errors := map[string]string{}
	for name, function := range functions {
		if os.Getenv("PROGRAMS_DEPLOY") == "" {
			break
		}
		if err := client.DeployFunction(context.Background(), function); err != nil {
			errors[name] = err.Error()
		}
	}
	if err := json.NewEncoder(os.Stdout).Encode(errors); err != nil {
		log.Fatal(err)
	}
}
