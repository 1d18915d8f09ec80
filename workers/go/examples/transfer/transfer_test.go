package main

import (
	"errors"
	"maps"
	"testing"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbittest"
)

const cases = `
- name: a refused deposit is refunded
  input: {from: ann, to: eve, cents: 300}
  mocks:
    transfer.deposit: {error: {code: NO_ACCOUNT, retryable: false}}
  expect: {status: failed, calls: {bank.reverse: 1}}
- name: the money arrives
  input: {from: ann, to: bob, cents: 300}
  expect: {status: completed, output: sent to bob}
`

func TestCases(t *testing.T) {
	worker := orbit.NewWorker("", orbit.WorkerOptions{})
	register(worker, NewBank())
	orbittest.RunCases(t, worker, "transfer", cases)
	orbittest.Explore(t, worker, "transfer", cases)
}

func TestOnANode(t *testing.T) {
	ctx, node, bank := t.Context(), orbittest.StartNode(t, orbittest.Options{}), NewBank()
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{})
	if err := node.Client.DeployFunction(ctx, register(worker, bank)); err != nil {
		t.Fatal(err)
	}
	node.RunWorker(t, worker)
	err := node.Client.StartAndWait(ctx, "transfer", Transfer{"ann", "bob", 300}, orbit.StartOptions{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	err = node.Client.StartAndWait(ctx, "transfer", Transfer{"ann", "eve", 500}, orbit.StartOptions{}, nil)
	if failure, ok := errors.AsType[*orbit.ExecutionError](err); !ok || failure.Code != "NO_ACCOUNT" {
		t.Errorf("got %v, want NO_ACCOUNT", err)
	}
	bank.mutex.Lock()
	defer bank.mutex.Unlock()
	if want := map[string]int{"ann": 700, "bob": 300}; !maps.Equal(bank.balances, want) {
		t.Errorf("got the balances %v, want %v", bank.balances, want)
	}
}
