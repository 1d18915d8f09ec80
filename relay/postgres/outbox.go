package postgres

import (
	"context"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"orbit-relay/internal/retry"
)

const (
	maxBatchRequests = 32
	// A larger payload is read only when its request has a slot. That bounds the memory of the fetched batches.
	maxPrefetchedBytes = 4 << 10
)

// The states of a row.
const (
	pending = "pending"
	sent    = "sent"
	failed  = "failed"
)

// request is a row of orbit.outbox. An absent value is zero.
type request struct {
	ID             int64
	Kind           string
	OrderingKey    string
	Workflow       string
	ExecutionID    string
	Version        string
	Priority       uint32
	FairnessKey    string
	Signal         string
	CorrelationKey string
	DedupID        string
	TTLMs          int64
	Payload        []byte
	Attempts       int
	AbsentSeconds  float64
}

type outbox struct{ pool *pgxpool.Pool }

// fetchQuery selects by state, because a cursor on the id would skip a transaction that commits late.
// The keys come in the order of their due times, so that retries do not starve new requests.
// A start precedes the signals of its execution, even if a concurrent transaction has queued one earlier.
const fetchQuery = `
WITH due AS (
    SELECT ordering_key, due_at FROM orbit.outbox
    WHERE state = 'pending' AND due_at <= now() AND ordering_key NOT IN (SELECT unnest($1::text[]))
    ORDER BY due_at LIMIT $2
)
SELECT r.id, r.kind, r.ordering_key, coalesce(r.workflow, ''), coalesce(r.execution_id, ''), coalesce(r.version, ''),
    coalesce(r.priority, 0), coalesce(r.fairness_key, ''), coalesce(r.signal, ''), coalesce(r.correlation_key, ''),
    coalesce(r.dedup_id, ''), coalesce(r.ttl_ms, 0), CASE WHEN r.payload_bytes <= $4 THEN r.payload::text END,
    r.attempts, coalesce(date_part('epoch', now() - r.not_found_since), 0)
FROM (SELECT ordering_key, min(due_at) AS due_at FROM due GROUP BY ordering_key) keys, LATERAL (
    SELECT * FROM orbit.outbox WHERE state = 'pending' AND ordering_key = keys.ordering_key
    ORDER BY kind <> 'start', id LIMIT $3
) r
ORDER BY keys.due_at, r.ordering_key, r.kind <> 'start', r.id`

// fetch returns up to limit batches whose keys are due and not busy.
func (o outbox) fetch(ctx context.Context, busy []string, limit int) ([]batch, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	rows, _ := o.pool.Query(ctx, fetchQuery, busy, limit, maxBatchRequests, maxPrefetchedBytes)
	requests, err := pgx.CollectRows(rows, pgx.RowToStructByPos[request])
	if err != nil {
		return nil, err
	}
	var batches []batch
	for _, r := range requests {
		if len(batches) == 0 || batches[len(batches)-1].key != r.OrderingKey {
			batches = append(batches, batch{key: r.OrderingKey})
		}
		last := &batches[len(batches)-1]
		last.requests = append(last.requests, r)
	}
	return batches, nil
}

// payload returns nil if the row is deleted or pruned.
func (o outbox) payload(ctx context.Context, id int64) (payload []byte, err error) {
	err = o.pool.QueryRow(ctx, "SELECT (SELECT payload::text FROM orbit.outbox WHERE id = $1)", id).Scan(&payload)
	return payload, err
}

const markQuery = `
UPDATE orbit.outbox o SET
    state = r.state, attempts = o.attempts + 1, error_code = nullif(r.code, ''), error_message = nullif(r.message, ''),
    finished_at = CASE WHEN r.state <> 'pending' THEN now() END,
    not_found_since = CASE WHEN r.state = 'pending' THEN o.not_found_since END
FROM unnest($1::bigint[], $2::text[], $3::text[], $4::text[]) r (id, state, code, message)
WHERE o.id = r.id AND o.state NOT IN ('sent', 'failed')`

// postponeQuery delays all requests of a key, so that fetchQuery does not read those that wait behind a retry.
// They also share the wait for an absent execution. It begins with Orbit's answer, so an outage does not use it up.
const postponeQuery = `
UPDATE orbit.outbox o SET
    due_at = now() + r.delay, not_found_since = CASE WHEN r.is_absent THEN coalesce(o.not_found_since, now()) END
FROM unnest($1::text[], $2::interval[], $3::boolean[]) r (key, delay, is_absent)
WHERE o.state = 'pending' AND o.ordering_key = r.key`

// mark stores the results in one transaction.
func (o outbox) mark(ctx context.Context, batches []batch) error {
	var ids []int64
	var states, codes, messages, postponed []string
	var delays []time.Duration
	var absent []bool
	for _, b := range batches {
		for index, result := range b.results {
			ids = append(ids, b.requests[index].ID)
			states = append(states, result.state)
			codes = append(codes, result.code)
			messages = append(messages, result.message)
			if result.state == pending {
				postponed = append(postponed, b.key)
				delays = append(delays, retry.Delay(b.requests[index].Attempts))
				absent = append(absent, result.code == notFound)
			}
		}
	}
	statements := &pgx.Batch{}
	statements.Queue(markQuery, ids, states, codes, messages)
	if len(postponed) > 0 {
		statements.Queue(postponeQuery, postponed, delays, absent)
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	return o.pool.SendBatch(ctx, statements).Close()
}

type backlog struct {
	pending          float64
	failed           float64
	oldestAgeSeconds float64
}

const backlogQuery = `
SELECT count(*), (SELECT count(*) FROM orbit.outbox WHERE state = 'failed'),
    coalesce(date_part('epoch', now() - min(queued_at)), 0)
FROM orbit.outbox WHERE state = 'pending'`

func (o outbox) backlog(ctx context.Context) (b backlog, err error) {
	err = o.pool.QueryRow(ctx, backlogQuery).Scan(&b.pending, &b.failed, &b.oldestAgeSeconds)
	return b, err
}
