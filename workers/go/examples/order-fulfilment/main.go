// Command order-fulfilment runs the tasks of examples/order-fulfilment/order-fulfilment.yaml.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"

	"orbit-sdk/orbit"
)

type request struct {
	Order   string `json:"order"`
	Country string `json:"country"`
}

// applied stands in for the records by which a bank, warehouse or carrier detects a repeated request.
var applied sync.Map

// service returns a handler that has its effect once per idempotency key and returns a reference named field.
func service(field string) orbit.Handler[request, map[string]string] {
	return func(ctx context.Context, r request) (map[string]string, error) {
		task := orbit.TaskFrom(ctx)
		if _, repeated := applied.LoadOrStore(task.IdempotencyKey, true); !repeated {
			fmt.Println(task.Name, r.Order)
		}
		return map[string]string{field: field + "-" + r.Order}, nil
	}
}

func book(ctx context.Context, r request) (map[string]string, error) {
	if !slices.Contains([]string{"DE", "FR", "NO", "SE"}, r.Country) {
		return nil, orbit.Fail("DESTINATION_REFUSED", fmt.Errorf("no parcels to %s", r.Country)).Final()
	}
	return service("parcel")(ctx, r)
}

func main() {
	addresses := flag.String("addresses", "127.0.0.1:7401", "comma-separated gRPC addresses of the nodes")
	flag.Parse()

	worker := orbit.NewWorker(*addresses, orbit.WorkerOptions{ID: "shop-1"})
	orbit.Handle(worker, "stock.reserve", "1.0.0", service("reservation"))
	orbit.Handle(worker, "stock.release", "1.0.0", service("release"))
	orbit.Handle(worker, "payments.charge", "1.0.0", service("charge"))
	orbit.Handle(worker, "payments.refund", "1.0.0", service("refund"))
	orbit.Handle(worker, "shipping.book", "1.0.0", book)
	orbit.Handle(worker, "shipping.cancel", "1.0.0", service("cancellation"))
	orbit.Handle(worker, "mail.confirm", "1.0.0", service("mail"))

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := worker.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
