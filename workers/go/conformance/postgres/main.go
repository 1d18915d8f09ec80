// The fixture that cluster-tests/postgres/README.md specifies.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"math"
	"os"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbitpg"
)

type script struct {
	Run  []string `json:"run,omitempty"`
	Undo []string `json:"undo,omitempty"`
	Mode string   `json:"mode"`
	Note string   `json:"note"`
}

func execute(ctx context.Context, tx pgx.Tx, statements []string) error {
	for _, statement := range statements {
		if _, err := tx.Exec(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

func apply(ctx context.Context, s script, tx pgx.Tx) (any, error) {
	if err := execute(ctx, tx, s.Run); err != nil && s.Mode != "swallow" {
		return nil, err
	}
	switch s.Mode {
	case "refuse":
		return nil, orbit.Fail("REFUSED", nil).Final()
	case "defer":
		_, err := orbit.CompletionToken(ctx)
		return nil, errors.Join(err, orbit.Defer(ctx))
	case "nan":
		return math.NaN(), nil
	case "surrogate":
		return json.RawMessage(`"\ud800"`), nil
	case "null":
		return nil, nil
	}
	return s, nil
}

func revert(ctx context.Context, s script, tx pgx.Tx) (string, error) {
	return "undid " + s.Note, execute(ctx, tx, s.Undo)
}

func main() {
	if len(os.Args) == 5 && os.Args[1] == "starts" {
		if err := timeStarts(os.Args[2], os.Args[3], os.Args[4]); err != nil {
			log.Fatal(err)
		}
		return
	}
	if len(os.Args) == 4 && os.Args[1] == "function" {
		log.Fatal(serveFunction(os.Args[2], os.Args[3]))
	}
	slots, slotsErr := strconv.Atoi(os.Getenv("ORBIT_SLOTS"))
	config, err := pgxpool.ParseConfig(os.Getenv("DATABASE_URL"))
	if err = errors.Join(slotsErr, err); err != nil {
		log.Fatal(err)
	}
	config.MaxConns = int32(slots)
	var db orbitpg.Database
	if os.Getenv("POOLED") != "" {
		config.ConnConfig.DefaultQueryExecMode = pgx.QueryExecModeExec
		db.Isolation = pgx.Serializable
	}
	if db.Pool, err = pgxpool.NewWithConfig(context.Background(), config); err != nil {
		log.Fatal(err)
	}
	handlers := map[string]orbitpg.Handler{
		"apply":  orbitpg.Transaction(db, apply),
		"revert": orbitpg.Compensation(db, revert),
	}
	if os.Getenv("ORBIT_ADDRESSES") == "" {
		err = answerCalls(handlers)
	} else {
		err = work(handlers, db.Pool, slots)
	}
	if err != nil {
		log.Fatal(err)
	}
}

func work(handlers map[string]orbitpg.Handler, pool *pgxpool.Pool, slots int) error {
	options := orbit.WorkerOptions{ID: os.Getenv("ORBIT_WORKER_ID"), Slots: slots}
	worker := orbit.NewWorker(os.Getenv("ORBIT_ADDRESSES"), options)
	for name, handler := range handlers {
		orbit.Handle(worker, name, "1.0.0", handler)
	}
	orbit.Handle(worker, "plain", "1.0.0", func(ctx context.Context, s script) (script, error) {
		return s, pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error { return execute(ctx, tx, s.Run) })
	})
	return worker.Run(context.Background())
}

func answerCalls(handlers map[string]orbitpg.Handler) error {
	calls := json.NewDecoder(os.Stdin)
	for {
		var call struct {
			Task, Key string
			Input     json.RawMessage
		}
		if err := calls.Decode(&call); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		task := &orbit.Task{Name: call.Task, IdempotencyKey: call.Key}
		output, err := orbit.RunTask(context.Background(), handlers[call.Task], call.Input, task)
		outcome := map[string]any{"output": output}
		if f, ok := errors.AsType[*orbit.Failure](err); ok {
			outcome = map[string]any{
				"code": f.Code, "message": f.Message, "retryable": !f.NonRetryable, "unknown": f.OutcomeUnknown,
			}
		} else if err != nil {
			return err
		}
		if err := json.NewEncoder(os.Stdout).Encode(outcome); err != nil {
			return err
		}
	}
}
