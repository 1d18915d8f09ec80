package main

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbitpg"
)

type payment struct {
	Cents int                `json:"cents"`
	Scan  orbit.Blob[[]byte] `json:"scan,omitzero"`
}

func debit(ctx context.Context, p payment, tx pgx.Tx) (payment, error) {
	if _, err := tx.Exec(ctx, "SELECT move('debit', 1, $1)", -p.Cents); err != nil {
		return p, err
	}
	// The test's standby never confirms this commit, so that the test can break its connection.
	_, err := tx.Exec(ctx, "SET LOCAL synchronous_commit = on")
	return payment{p.Cents, orbit.NewBlob([]byte{255, 0})}, err
}

func credit(ctx context.Context, p payment, tx pgx.Tx) (any, error) {
	_, err := tx.Exec(ctx, "SELECT move($1, 1, $2)", fmt.Sprintf("refund %x", p.Scan.Value()), p.Cents)
	return nil, err
}

// serveFunction is the Go side of cluster-tests/postgres/test_functions.py.
func serveFunction(address, url string) error {
	ctx := context.Background()
	pool, err := pgxpool.New(ctx, url)
	if err != nil {
		return err
	}
	blobs := &orbit.Blobs{Store: orbit.FolderStore{Path: "."}}
	db, worker := orbitpg.Database{Pool: pool}, orbit.NewWorker(address, orbit.WorkerOptions{Blobs: blobs})
	refund := orbit.HandleTask(worker, "refund", "1.0.0", orbitpg.Compensation(db, credit))
	regret := orbit.Function(worker, "regret", "1.0.0", func(f *orbit.Flow, p payment) (any, error) {
		paid, err := orbitpg.Step(f, "debit", db, debit, p, orbit.Compensate(refund)).Get()
		if err != nil {
			return nil, err
		}
		return nil, orbit.Fail("REGRETTED", fmt.Errorf("paid %d", paid.Cents))
	}, orbit.Uses(refund))
	client, err := orbit.NewClient(address, orbit.ClientOptions{})
	if err != nil {
		return err
	}
	if err := client.DeployFunction(ctx, regret); err != nil {
		return err
	}
	return worker.Run(ctx)
}
