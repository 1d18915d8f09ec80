// Command transfer moves money between two accounts with a durable function, and refunds it if the deposit fails.
package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"sync"

	"orbit-sdk/orbit"
)

func address() string { return cmp.Or(os.Getenv("ORBIT_ADDRESSES"), "127.0.0.1:7401") }

// Entry changes the balance of an account.
type Entry struct {
	Account string `json:"account"`
	Cents   int    `json:"cents"`
}

// Bank keeps its accounts in memory. Like a real one, it books each idempotency key once.
type Bank struct {
	mutex    sync.Mutex
	balances map[string]int
	// booked has the entry of each key. A reversed key has an empty one.
	booked map[string]Entry
}

func NewBank() *Bank {
	return &Bank{balances: map[string]int{"ann": 1000, "bob": 0}, booked: map[string]Entry{}}
}

// Book returns the balance.
func (b *Bank) Book(ctx context.Context, entry Entry) (int, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	key := orbit.TaskFrom(ctx).IdempotencyKey
	balance, exists := b.balances[entry.Account]
	switch _, isBooked := b.booked[key]; {
	case isBooked:
		return balance, nil
	case !exists:
		return 0, orbit.Fail("NO_ACCOUNT", fmt.Errorf("%s has no account", entry.Account)).Final()
	case balance+entry.Cents < 0:
		return 0, orbit.Fail("NO_FUNDS", fmt.Errorf("%s has only %d cents", entry.Account, balance)).Final()
	}
	b.booked[key] = entry
	return b.add(entry.Account, entry.Cents), nil
}

// Reverse undoes a booking. If that has not arrived yet, it blocks its key.
func (b *Bank) Reverse(_ context.Context, step orbit.Compensation[Entry, int]) (struct{}, error) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if entry := b.booked[step.IdempotencyKey]; entry.Cents != 0 {
		b.add(entry.Account, -entry.Cents)
	}
	b.booked[step.IdempotencyKey] = Entry{}
	return struct{}{}, nil
}

func (b *Bank) add(account string, cents int) int {
	b.balances[account] += cents
	fmt.Printf("%s: %+d = %d\n", account, cents, b.balances[account])
	return b.balances[account]
}
