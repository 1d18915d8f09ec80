package main

import (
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
