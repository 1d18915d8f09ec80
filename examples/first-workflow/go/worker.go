// The tasks of the workflow signup.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"orbit-sdk/orbit"
)

type user struct {
	Email string `json:"email"`
}

type account struct {
	ID string `json:"id"`
}

type mail struct {
	To      string `json:"to"`
	Account string `json:"account"`
}

func createAccount(ctx context.Context, u user) (account, error) {
	// A task can arrive twice. Give the key to your database or service, so that it can ignore the repeat.
	fmt.Printf("creating an account for %s with the key %s\n", u.Email, orbit.TaskFrom(ctx).IdempotencyKey)
	return account{ID: "user:" + u.Email}, nil
}

func deleteAccount(_ context.Context, u user) (any, error) {
	fmt.Printf("deleting the account of %s\n", u.Email)
	return nil, nil
}

func sendMail(_ context.Context, m mail) (any, error) {
	if !strings.Contains(m.To, "@") {
		return nil, orbit.Fail("BAD_ADDRESS", fmt.Errorf("%s is not an email address", m.To)).Final()
	}
	fmt.Printf("asking %s to confirm\n", m.To)
	return nil, nil
}

func newWorker(addresses string) *orbit.Worker {
	worker := orbit.NewWorker(addresses, orbit.WorkerOptions{})
	orbit.Handle(worker, "accounts.create", "1.0.0", createAccount)
	orbit.Handle(worker, "accounts.delete", "1.0.0", deleteAccount)
	orbit.Handle(worker, "mail.send", "1.0.0", sendMail)
	return worker
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := newWorker(cmp.Or(os.Getenv("ORBIT_ADDRESSES"), "127.0.0.1:7401")).Run(ctx)
	stop()
	if err != nil {
		log.Fatal(err)
	}
}
