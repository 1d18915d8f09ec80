package postgres

import (
	"context"
	"maps"
	"slices"
	"time"

	"orbit-relay/internal/retry"
)

const (
	// batchesPerSlot lets the senders continue while the next rows are read.
	batchesPerSlot = 8
	// markDelay is the time for which finished batches wait, so that one statement marks many.
	markDelay = 10 * time.Millisecond
	// outagePause keeps a backlog from being tried at full speed while no request can succeed.
	outagePause     = 500 * time.Millisecond
	shutdownTimeout = 5 * time.Second
)

// batch is the first pending requests of one ordering key. One goroutine sends them, and stops at the first retry.
type batch struct {
	key      string
	requests []request
	results  []result
}

// dispatcher is the loop of one term as the leader. An ordering key is busy from the fetch of its batch until the
// results are in the table, so no request overtakes an earlier one.
type dispatcher struct {
	*relay
	capacity int
	busy     map[string]struct{}
	slots    chan struct{}
	finished chan batch
	unmarked []batch
}

func newDispatcher(r *relay) *dispatcher {
	capacity := r.options.concurrency * batchesPerSlot
	return &dispatcher{
		relay:    r,
		capacity: capacity,
		busy:     map[string]struct{}{},
		slots:    make(chan struct{}, r.options.concurrency),
		finished: make(chan batch, capacity),
	}
}

func (d *dispatcher) run(ctx context.Context, wake <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer d.drain(ctx)
	defer cancel()
	poll := time.NewTicker(d.options.pollInterval)
	defer poll.Stop()
	var markDue <-chan time.Time
	mayHaveWork := true
	for {
		if mayHaveWork && len(d.busy) <= d.capacity*3/4 {
			count, err := d.launch(ctx)
			if err != nil {
				return err
			}
			// The rows of one key may have hidden those of others.
			mayHaveWork = count > 0
			continue
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-wake:
			mayHaveWork = true
		case <-poll.C:
			mayHaveWork = true
		case b := <-d.finished:
			d.unmarked = append(d.unmarked, b)
			if markDue == nil {
				markDue = time.After(markDelay)
			}
		case <-markDue:
			if err := d.mark(ctx); err != nil {
				return err
			}
			markDue = nil
			mayHaveWork = true
		}
	}
}

// launch starts the batches that are due, and returns their number.
func (d *dispatcher) launch(ctx context.Context) (int, error) {
	batches, err := d.outbox.fetch(ctx, slices.Collect(maps.Keys(d.busy)), d.capacity-len(d.busy))
	if err != nil {
		return 0, err
	}
	d.status.setRole(leader)
	for _, b := range batches {
		d.busy[b.key] = struct{}{}
		go func() { d.finished <- d.send(ctx, b) }()
	}
	return len(batches), nil
}

func (d *dispatcher) send(ctx context.Context, b batch) batch {
	d.slots <- struct{}{}
	defer func() { <-d.slots }()
	for _, request := range b.requests {
		result := d.deliver(ctx, request)
		if result.state != sent && ctx.Err() != nil {
			break
		}
		d.status.count(request, result)
		b.results = append(b.results, result)
		if result.isOutage() {
			retry.Pause(ctx, outagePause)
		}
		if result.state == pending {
			break
		}
	}
	return b
}

// mark stores the results of the finished batches, and frees their keys.
func (d *dispatcher) mark(ctx context.Context) error {
	for len(d.finished) > 0 {
		d.unmarked = append(d.unmarked, <-d.finished)
	}
	if err := d.outbox.mark(ctx, d.unmarked); err != nil {
		return err
	}
	for _, b := range d.unmarked {
		delete(d.busy, b.key)
	}
	d.unmarked = nil
	return nil
}

// drain waits for the cancelled senders, and marks what Orbit has acknowledged.
func (d *dispatcher) drain(ctx context.Context) {
	for len(d.unmarked) < len(d.busy) {
		d.unmarked = append(d.unmarked, <-d.finished)
	}
	if len(d.unmarked) > 0 {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		defer cancel()
		_ = d.mark(ctx) // If it fails, the next leader repeats these requests.
	}
}
