package feed

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"orbit-relay/internal/health"
	"orbit-relay/internal/retry"
	"orbit-relay/internal/web"
)

const (
	// shutdownGrace is the time in which a relay that is told to stop may finish its page.
	shutdownGrace = web.RequestTimeout + 5*time.Second
	// minIdleInterval bounds the rate of empty reads, if a node returns them without waiting.
	minIdleInterval = 50 * time.Millisecond
	// maxReadBackoff keeps the delay under 4 s, because one reader is no load on a recovering cluster.
	maxReadBackoff = 4
)

// Outcome is the end of one attempt, and a label of the metric of changes.
type Outcome string

const (
	// Sent means that the target has acknowledged the event.
	Sent Outcome = "sent"
	// DeadLettered means that the target has refused the event, and a durable copy is kept.
	DeadLettered Outcome = "dead_lettered"
	// Retried is a failure that may pass by itself.
	Retried Outcome = "retried"
	// Refused is a failure that needs an operator. It is retried too.
	Refused Outcome = "refused"
)

// Result is an outcome with its error, if any.
type Result struct {
	Outcome Outcome
	Code    string
	Message string
}

// Target is the receiver of the events. Its readiness and metrics add to those of the relay.
type Target interface {
	health.Source
	// Send makes one attempt. It is called concurrently for different executions, and returns when ctx is done.
	Send(ctx context.Context, event Event) Result
}

type relay struct {
	reader *reader
	target Target
	status *status
	// concurrency is the number of executions whose changes are being sent or retried.
	concurrency int
}

// Run relays changes until ctx is done, or until it cannot continue without a gap.
func Run(ctx context.Context, o *Options, target Target, concurrency int) error {
	reader, err := newReader(o)
	if err != nil {
		return err
	}
	file, err := openCursorFile(o.cursorFile)
	if err != nil {
		return err
	}
	defer file.close()
	r := &relay{reader, target, newStatus(target), concurrency}
	server, err := health.Serve(o.healthAddress, r.status)
	if err != nil {
		return err
	}
	defer server.Close()
	if file.cursor == "" {
		slog.Info("the cursor file does not exist yet", "file", file.path, "start", o.start)
	}
	return r.run(ctx, file)
}

func (r *relay) run(ctx context.Context, file *cursorFile) error {
	grace, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	context.AfterFunc(ctx, func() { time.AfterFunc(shutdownGrace, cancel) })
	for ctx.Err() == nil {
		began := time.Now()
		p, err := r.nextPage(ctx, file.cursor)
		if p == nil {
			return err
		}
		if !r.deliverPage(ctx, grace, p.events) {
			slog.Warn("stopping within a page; the next start will repeat its changes")
			return nil
		}
		if err := file.save(p.Cursor); err != nil {
			return err
		}
		r.status.setFeedUp()
		if len(p.events) == 0 && !p.HasMore {
			retry.Pause(ctx, minIdleInterval-time.Since(began))
		}
	}
	return nil
}

// nextPage retries until it has a page or a permanent error. It returns neither when ctx is done.
func (r *relay) nextPage(ctx context.Context, cursor string) (*page, error) {
	for attempts := 0; ; attempts++ {
		// The first read does not wait, so that a new cursor is saved at once. Nor does one that decides readiness.
		var wait time.Duration
		if r.status.isFeedUp.Load() {
			wait = longPoll
		}
		node := r.reader.node().Host
		p, err := r.reader.read(ctx, cursor, wait)
		if err == nil {
			r.status.pageRead(p, cursor != "")
			return p, nil
		}
		if ctx.Err() != nil {
			return nil, nil
		}
		if _, ok := errors.AsType[permanentError](err); ok {
			return nil, err
		}
		r.status.readFailed(node, err)
		retry.Pause(ctx, retry.Delay(min(attempts/len(r.reader.nodes), maxReadBackoff)))
	}
}

// deliverPage reports whether all events are finished. The end of open stops the retries, and that of grace the rest.
func (r *relay) deliverPage(open, grace context.Context, events []Event) bool {
	executions := byExecution(events)
	queue := make(chan []Event, len(executions))
	for _, changes := range executions {
		queue <- changes
	}
	close(queue)
	var finished atomic.Int64
	var senders sync.WaitGroup
	for range min(r.concurrency, len(executions)) {
		senders.Go(func() {
			for changes := range queue {
				for _, event := range changes {
					if !r.deliver(open, grace, event) {
						return
					}
					finished.Add(1)
				}
			}
		})
	}
	senders.Wait()
	return int(finished.Load()) == len(events)
}

func (r *relay) deliver(open, grace context.Context, event Event) bool {
	for attempts := 0; grace.Err() == nil; attempts++ {
		result := r.target.Send(grace, event)
		r.status.count(event, result)
		if result.Outcome == Sent || result.Outcome == DeadLettered {
			return true
		}
		if retry.Pause(open, retry.Delay(attempts)); open.Err() != nil {
			break
		}
	}
	return false
}

// byExecution keeps the order within each group, and orders the groups by their first event.
func byExecution(events []Event) [][]Event {
	var groups [][]Event
	indexes := map[string]int{}
	for _, event := range events {
		index, ok := indexes[event.ExecutionID]
		if !ok {
			index = len(groups)
			indexes[event.ExecutionID] = index
			groups = append(groups, nil)
		}
		groups[index] = append(groups[index], event)
	}
	return groups
}
