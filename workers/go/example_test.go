package orbit_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"strings"
	"time"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbittest"
)

// show runs the function that register returns on a throwaway node, and prints its result or its error code.
func show(register func(*orbit.Worker) orbit.Dependency, name string, input any, signals ...func(*orbit.Execution)) {
	node, err := orbittest.NewNode(orbittest.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	ctx, stop := context.WithCancel(context.Background())
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Logger: slog.New(slog.DiscardHandler)})
	if err := node.Client.DeployFunction(ctx, register(worker)); err != nil {
		log.Panic(err)
	}
	stopped := make(chan error)
	go func() { stopped <- worker.Run(ctx) }()
	defer func() { stop(); <-stopped }()
	execution, err := node.Client.Start(ctx, name, input, orbit.StartOptions{})
	if err != nil {
		log.Panic(err)
	}
	for _, send := range signals {
		send(execution)
	}
	var result any
	if failure, ok := errors.AsType[*orbit.ExecutionError](execution.Result(ctx, &result)); ok {
		result = failure.Code
	}
	fmt.Println(result)
}

func shout(_ context.Context, text string) (string, error) { return strings.ToUpper(text), nil }

func ExampleFunction() {
	show(func(worker *orbit.Worker) orbit.Dependency {
		return orbit.Function(worker, "greet", "1.0.0", func(f *orbit.Flow, name string) (string, error) {
			if _, err := f.Sleep("pause", 10*time.Millisecond).Get(); err != nil {
				return "", err
			}
			return orbit.Step(f, "shout", shout, "hello, "+name).Get()
		})
	}, "greet", "Ada")
	// Output: HELLO, ADA
}

func ExampleCompensate() {
	charge := func(_ context.Context, cents int) (string, error) { return "receipt-1", nil }
	refund := func(_ context.Context, step orbit.Compensation[int, string]) (any, error) {
		fmt.Println("refunded", step.Input, "cents of", *step.Output)
		return nil, nil
	}
	show(func(worker *orbit.Worker) orbit.Dependency {
		refund := orbit.HandleTask(worker, "payments.refund", "1.0.0", refund)
		return orbit.Function(worker, "order", "1.0.0", func(f *orbit.Flow, cents int) (string, error) {
			if _, err := orbit.Step(f, "pay", charge, cents, orbit.Compensate(refund)).Get(); err != nil {
				return "", err
			}
			return "", orbit.Fail("SOLD_OUT", nil)
		}, orbit.Uses(refund))
	}, "order", 500)
	// Output:
	// refunded 500 cents of receipt-1
	// SOLD_OUT
}

func ExampleRace() {
	approved := orbit.SignalRef[string]("approved")
	approve := func(execution *orbit.Execution) {
		if err := execution.Signal(context.Background(), "approved", "Grace"); err != nil {
			log.Panic(err)
		}
	}
	show(func(worker *orbit.Worker) orbit.Dependency {
		return orbit.Function(worker, "review", "1.0.0", func(f *orbit.Flow, _ any) (string, error) {
			review := orbit.Wait(f, "review", approved)
			winner, err := orbit.Race(f, "answer", review, f.Sleep("day", 24*time.Hour)).Get()
			if winner != review {
				return "", orbit.Fail("EXPIRED", err)
			}
			reviewer, err := review.Get()
			return "approved by " + reviewer, err
		}, orbit.Uses(approved))
	}, "review", nil, approve)
	// Output: approved by Grace
}

func ExampleSelect() {
	deposit, limit := orbit.SignalRef[int]("deposit"), time.Duration(0)
	remind := func(context.Context, string) (bool, error) { return true, nil }
	pay := func(execution *orbit.Execution) {
		if err := execution.Signal(context.Background(), "deposit", 300); err != nil {
			log.Panic(err)
		}
	}
	show(func(worker *orbit.Worker) orbit.Dependency {
		return orbit.Function(worker, "collect", "1.0.0", func(f *orbit.Flow, customer string) (total int, _ error) {
			first := orbit.Go(f, func(f *orbit.Flow) (int, error) {
				cents, err := orbit.Wait(f, "deposit", deposit).Get()
				total += cents
				return cents, err
			})
			if orbit.Select(f, first, f.Sleep("limit", limit)) != first {
				orbit.Step(f, "remind", remind, customer).Get()
				cents, _ := orbit.Wait(f, "late_deposit", deposit).Get()
				total += cents
			}
			return total, nil
		}, orbit.Uses(deposit))
	}, "collect", "Ada", pay)
	// Output: 300
}

func ExampleFlow_WaitUntil() {
	request := orbit.SignalRef[string]("request")
	send := func(execution *orbit.Execution) {
		if err := execution.Signal(context.Background(), "request", "rent"); err != nil {
			log.Panic(err)
		}
	}
	show(func(worker *orbit.Worker) orbit.Dependency {
		return orbit.Function(worker, "account", "1.0.0", func(f *orbit.Flow, _ any) (*[]string, error) {
			var queue, booked []string
			isBusy := false
			transfer := func(f *orbit.Flow, purpose string) error {
				isBusy = true
				entry, err := orbit.Step(f, "book", shout, purpose).Get()
				booked = append(booked, entry)
				return err
			}
			orbit.Go(f, func(f *orbit.Flow) (struct{}, error) {
				for {
					next, err := orbit.Wait(f, "request", request).Get()
					if err != nil {
						return struct{}{}, err
					}
					queue = append(queue, next)
				}
			})
			orbit.Go(f, func(f *orbit.Flow) (struct{}, error) {
				for {
					f.WaitUntil(func() bool { return len(queue) > 0 })
					next := queue[0]
					queue = queue[1:]
					if err := transfer(f, next); err != nil {
						return struct{}{}, err
					}
				}
			})
			f.WaitUntil(func() bool { return isBusy })
			return &booked, nil // The return waits for the transfer.
		}, orbit.Uses(request))
	}, "account", nil, send)
	// Output: [RENT]
}

func ExampleAll() {
	show(func(worker *orbit.Worker) orbit.Dependency {
		return orbit.Function(worker, "chorus", "1.0.0", func(f *orbit.Flow, words []string) ([]string, error) {
			var steps []*orbit.Future[string]
			for _, word := range words {
				steps = append(steps, orbit.Step(f, "shout", shout, word, orbit.Key(word)))
			}
			return orbit.All(f, steps...)
		})
	}, "chorus", []string{"one", "two", "three"})
	// Output: [ONE TWO THREE]
}

func ExampleRepeat() {
	double := func(_ context.Context, n int) (int, error) { return 2 * n, nil }
	show(func(worker *orbit.Worker) orbit.Dependency {
		return orbit.Function(worker, "grow", "1.0.0", func(f *orbit.Flow, goal int) (int, error) {
			return orbit.Repeat(f, "round", 1, func(f *orbit.Flow, size, _ int) (int, bool, error) {
				size, err := orbit.Step(f, "double", double, size).Get()
				return size, size >= goal, err
			}).Get()
		}, orbit.IsolatedBlocks())
	}, "grow", 100)
	// Output: 128
}

func ExampleReceive() {
	measure := orbit.ReplySignalRef[string, int]("measure")
	show(func(worker *orbit.Worker) orbit.Dependency {
		return orbit.Function(worker, "ruler", "1.0.0", func(f *orbit.Flow, _ struct{}) (string, error) {
			message, err := orbit.Receive(f, "request", measure).Get()
			if err != nil {
				return "", err
			}
			message.Reply(len(message.Payload)) // Only an int compiles.
			return "measured " + message.Payload, nil
		}, orbit.Uses(measure))
	}, "ruler", nil, func(execution *orbit.Execution) {
		fmt.Println(measure.SignalAndWait(context.Background(), execution, "hello", orbit.ReplyOptions{}))
	})
	// Output:
	// 5 <nil>
	// measured hello
}
