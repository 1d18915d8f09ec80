// Package orbittest tests workflows with real handlers, on a throwaway `orbit dev` with free ports.
//
//	node := orbittest.StartNode(t, orbittest.Options{})
//	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{})
//	orbit.Handle(worker, "payments.charge", "1.0.0", charge)
//	node.RunWorker(t, worker)
//	err := node.Client.Deploy(t.Context(), workflow)
//
// [RunCases] and [Explore] test durable functions without a node, in simulated time.
package orbittest

import (
	"context"
	"errors"
	"testing"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/internal/devnode"
)

// Options configure a [Node]. All fields are optional.
type Options struct {
	// Program is the orbit binary. The default is $ORBIT_BIN, or else orbit on the PATH.
	Program string
	// Flags are added to `orbit dev`. The node does not inherit ORBIT_* and OTEL_* variables.
	Flags []string
	// Credentials are those of the node's Client, for flags that secure the node.
	Credentials orbit.Credentials
}

// Node is a running node with one shard and a temporary data directory.
type Node struct {
	// Address is the gRPC address, for workers and clients.
	Address string
	// HTTPAddress is the host:port of the HTTP API.
	HTTPAddress string
	Client      *orbit.Client

	process *devnode.Node
}

// StartNode starts a node that ends with the test, and waits until it is ready.
func StartNode(t testing.TB, options Options) *Node {
	t.Helper()
	node, err := NewNode(options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := node.Close(); err != nil {
			t.Error(err)
		}
	})
	return node
}

// NewNode is like [StartNode], for a node that TestMain shares among tests. The caller must close it.
func NewNode(options Options) (*Node, error) {
	process, err := devnode.Start(options.Program, "", options.Flags)
	if err != nil {
		return nil, err
	}
	client, err := orbit.NewClient(process.GRPC, orbit.ClientOptions{Credentials: options.Credentials})
	if err != nil {
		return nil, errors.Join(err, process.Close())
	}
	return &Node{process.GRPC, process.HTTP, client, process}, nil
}

// RunWorker runs a worker until the test ends, and fails the test if the worker fails.
// Handlers that are still running then get the worker's grace period.
func (n *Node) RunWorker(t testing.TB, worker *orbit.Worker) {
	ctx, stop := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		if err := worker.Run(ctx); err != nil {
			t.Errorf("the worker failed: %v", err)
		}
	}()
	t.Cleanup(func() { stop(); <-stopped })
}

// Close closes the client, kills the node and removes its data.
func (n *Node) Close() error {
	_ = n.Client.Close() // The test may have closed it.
	return n.process.Close()
}
