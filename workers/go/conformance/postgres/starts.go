package main

import (
	"context"
	"fmt"
	"log"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"orbit-sdk/orbit"
)

// senders is the relay's default concurrency.
const senders = 64

// timeStarts is the baseline of the relay's benchmark. It prints the seconds that count direct starts take.
func timeStarts(address, workflow, count string) error {
	total, err := strconv.ParseInt(count, 10, 64)
	if err != nil {
		return err
	}
	client, err := orbit.NewClient(address, orbit.ClientOptions{})
	if err != nil {
		return err
	}
	defer client.Close()
	var started atomic.Int64
	var group sync.WaitGroup
	began := time.Now()
	for range senders {
		group.Go(func() {
			for started.Add(1) <= total {
				if _, err := client.Start(context.Background(), workflow, nil, orbit.StartOptions{}); err != nil {
					log.Fatal(err)
				}
			}
		})
	}
	group.Wait()
	fmt.Println(time.Since(began).Seconds())
	return nil
}
