package main

import (
	"context"
	"encoding/json"
	"log"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"orbit-sdk/orbit"
)

var parks atomic.Int64

func echo(_ context.Context, value payload) (payload, error) { return value, nil }

func three(f *orbit.Flow, value payload) (_ payload, err error) {
	for step := 0; step < 3 && err == nil; step++ {
		value, err = orbit.Step(f, "echo", echo, value).Get()
	}
	return value, err
}

func sleeper(f *orbit.Flow, _ any) (struct{}, error) {
	defer parks.Add(1) // Parking unwinds the goroutine.
	return f.Sleep("pause", 30*24*time.Hour).Get()
}

func counters(w http.ResponseWriter, request *http.Request) {
	var memory runtime.MemStats
	if request.URL.Path == "/v1/heap" {
		runtime.GC()
		runtime.ReadMemStats(&memory)
	}
	figures := map[string]any{"parks": parks.Load(), "goroutines": runtime.NumGoroutine(), "bytes": memory.HeapAlloc}
	if err := json.NewEncoder(w).Encode(figures); err != nil {
		log.Print(err)
	}
}

func serveOrbit(listen, node string) error {
	ctx, worker := context.Background(), orbit.NewWorker(node, orbit.WorkerOptions{})
	client, err := orbit.NewClient(node, orbit.ClientOptions{})
	if err != nil {
		return err
	}
	for _, function := range []orbit.Dependency{
		orbit.Function(worker, "three", "1.0.0", three), orbit.Function(worker, "sleeper", "1.0.0", sleeper),
	} {
		if err := client.DeployFunction(ctx, function); err != nil {
			return err
		}
	}
	client.Close()
	go func() { log.Fatal(http.ListenAndServe(listen, http.HandlerFunc(counters))) }()
	return worker.Run(ctx)
}
