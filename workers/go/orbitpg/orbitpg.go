// Package orbitpg wraps task handlers so that their writes to PostgreSQL commit once. The database needs orbit.sql.
//
//	db := orbitpg.Database{Pool: pool}
//	orbit.Handle(worker, "wallet.debit", "1.0.0", orbitpg.Transaction(db, debit))
//	orbit.Handle(worker, "wallet.refund", "1.0.0", orbitpg.Compensation(db, refund))
//
// In a durable function, [Step] is an inline step with the same guarantee.
//
// The protocol is in the SQL functions. An attempt is: BEGIN, orbit.begin_…, the body, orbit.finish, COMMIT.
package orbitpg

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/internal/bridge"
)

const (
	maxRepeats      = 10
	rollbackTimeout = 5 * time.Second

	beginStep         = "SELECT claimed, stored FROM orbit.begin_step($1, $2, $3, $4, $5)"
	beginCompensation = "SELECT claimed, stored FROM orbit.begin_compensation($1, $2, $3)"
	finish            = "SELECT orbit.finish($1, $2)"

	// SQLSTATEs.
	serializationFailure = "40001"
	deadlock             = "40P01"
	aborted              = "25P02"
	refused              = "OR001"
	refusedUnknown       = "OR002"
)

var (
	refusal   = regexp.MustCompile(`orbit: (\w+): (.*)`)
	errNoTask = errors.New("orbitpg: a wrapped body runs only in a worker, or in orbit.RunTask")
)

// Database is the source of the handlers' transactions.
type Database struct {
	Pool *pgxpool.Pool
	// Isolation defaults to the connection's level.
	Isolation pgx.TxIsoLevel
}

// Body does a task's work. It must leave tx open.
// It runs again after a serialization failure or a deadlock, up to ten times per attempt.
type Body[In, Out any] func(ctx context.Context, input In, tx pgx.Tx) (Out, error)

// Handler passes JSON on unchanged, so that a repeat returns exactly what was stored.
type Handler = orbit.Handler[json.RawMessage, json.RawMessage]

// Transaction returns a handler whose writes through tx commit once per idempotency key.
// A repeat returns the stored output.
func Transaction[In, Out any](db Database, body Body[In, Out]) Handler {
	return func(ctx context.Context, input json.RawMessage) (json.RawMessage, error) {
		task := orbit.TaskFrom(ctx)
		if task == nil {
			return nil, errNoTask
		}
		return db.attempt(ctx, work{
			claim:     beginStep,
			arguments: []any{task.IdempotencyKey, task.Name, task.ExecutionID, task.StepID, string(input)},
			run:       func(tx pgx.Tx, _ []byte) ([]byte, error) { return body.call(ctx, input, tx) },
		})
	}
}

// Step returns an inline step of a durable function whose body is a [Transaction].
func Step[In, Out any](
	f *orbit.Flow, name string, db Database, body Body[In, Out], input In, options ...orbit.Option,
) *orbit.Future[Out] {
	transaction := Transaction(db, body)
	return orbit.Step(f, name, func(ctx context.Context, input In) (output Out, _ error) {
		data, err := bridge.Encode(input)
		if err != nil {
			return output, orbit.Fail("INVALID_INPUT", err).Final()
		}
		if data, err = transaction(ctx, data); err != nil {
			return output, err
		}
		if data, err = bridge.LoadBlobs(ctx, data); err != nil {
			if failure, ok := errors.AsType[*orbit.Failure](err); ok {
				err = failure.Unknown() // The transaction has committed.
			}
			return output, err
		}
		if err := bridge.Decode(data, &output); err != nil {
			return output, orbit.Fail("INVALID_OUTPUT", fmt.Errorf("the stored output: %w", err)).Final().Unknown()
		}
		return output, nil
	}, input, options...)
}

// Compensation returns a handler that undoes a [Transaction] once. Its input needs the step's idempotency_key and
// unknown. The body receives the step's stored output. If the step has not committed, it is blocked instead.
func Compensation[Stored, Out any](db Database, body Body[Stored, Out]) Handler {
	return func(ctx context.Context, input json.RawMessage) (json.RawMessage, error) {
		task := orbit.TaskFrom(ctx)
		if task == nil {
			return nil, errNoTask
		}
		return db.attempt(ctx, work{
			claim:     beginCompensation,
			arguments: []any{task.ExecutionID, task.StepID, string(input)},
			run: func(tx pgx.Tx, stored []byte) ([]byte, error) {
				stored, err := bridge.LoadBlobs(ctx, stored)
				if err != nil {
					return nil, err
				}
				return body.call(ctx, stored, tx)
			},
		})
	}
}

func (b Body[In, Out]) call(ctx context.Context, data []byte, tx pgx.Tx) ([]byte, error) {
	var input In
	if err := bridge.Decode(data, &input); err != nil {
		return nil, orbit.Fail("INVALID_INPUT", err).Final()
	}
	output, err := b(ctx, input, tx)
	if err != nil {
		return nil, err
	}
	data, err = bridge.Encode(output)
	if bridge.IsDeferred(ctx) {
		err = errors.New("a transaction cannot defer its task, because a repeat would complete it")
	}
	if err != nil {
		return nil, orbit.Fail("INVALID_OUTPUT", fmt.Errorf("%w; rolled back", err)).Final().Unknown()
	}
	return bridge.SaveBlobs(ctx, data)
}

// work is the statement that claims a key, and the function that runs if it succeeds.
type work struct {
	claim     string
	arguments []any
	run       func(tx pgx.Tx, stored []byte) ([]byte, error)
}

func (db Database) attempt(ctx context.Context, w work) ([]byte, error) {
	for repeats := 0; ; repeats++ {
		output, err := db.transact(ctx, w)
		state := serverError(err).Code
		if repeats == maxRepeats || state != serializationFailure && state != deadlock {
			return output, explained(err)
		}
		select {
		case <-time.After(rand.N(2 * time.Millisecond << repeats)):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func (db Database) transact(ctx context.Context, w work) ([]byte, error) {
	tx, err := db.Pool.BeginTx(ctx, pgx.TxOptions{IsoLevel: db.Isolation})
	if err != nil {
		return nil, err
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), rollbackTimeout)
		defer cancel()
		_ = tx.Rollback(ctx) // If it fails, pgx closes the connection.
	}()
	var claimed *string
	var output []byte
	if err := tx.QueryRow(ctx, w.claim, w.arguments...).Scan(&claimed, &output); err != nil {
		return nil, err
	}
	if claimed != nil {
		if output, err = w.run(tx, output); err != nil {
			return nil, err
		}
		if _, err := tx.Exec(ctx, finish, *claimed, string(output)); err != nil {
			return nil, err
		}
	}
	err = tx.Commit(ctx)
	state := serverError(err).Code
	if err != nil && (state == "" || strings.HasPrefix(state, "08") || strings.HasPrefix(state, "57")) {
		return nil, orbit.Fail("COMMIT_UNKNOWN", fmt.Errorf("the connection broke during COMMIT: %w", err)).Unknown()
	}
	return output, err
}

// serverError returns the error of Postgres that err wraps, or an empty one.
func serverError(err error) *pgconn.PgError {
	if cause, ok := errors.AsType[*pgconn.PgError](err); ok {
		return cause
	}
	return &pgconn.PgError{}
}

func explained(err error) error {
	cause := serverError(err)
	match := refusal.FindStringSubmatch(cause.Message)
	switch {
	case cause.Code == refused && match != nil:
		return orbit.Fail(match[1], errors.New(match[2])).Final()
	case cause.Code == refusedUnknown && match != nil:
		return orbit.Fail(match[1], errors.New(match[2])).Final().Unknown()
	case cause.Code == aborted:
		const message = "the body went on after an SQL error; return the error, or use a savepoint"
		return orbit.Fail("TRANSACTION_ABORTED", errors.New(message)).Unknown()
	case errors.Is(err, pgx.ErrTxClosed):
		const message = "the body ended its transaction; remove its Commit or Rollback"
		return orbit.Fail("TRANSACTION_ENDED", errors.New(message)).Final().Unknown()
	}
	return err
}
