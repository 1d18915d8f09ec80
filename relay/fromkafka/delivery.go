package fromkafka

import (
	"context"
	"time"

	"orbit-relay/internal/retry"
	"orbit-relay/internal/web"
)

// outagePause keeps a backlog from being tried at full speed while no request can succeed.
const outagePause = 500 * time.Millisecond

// outcome is the end of one attempt. The first group are the labels of the metric of records.
type outcome string

const (
	sent         outcome = "sent"
	duplicate    outcome = "duplicate"
	filtered     outcome = "filtered"
	skipped      outcome = "skipped"
	deadLettered outcome = "dead_lettered"
	refused      outcome = "refused"
	retried      outcome = "retried"

	// marker is the end of a transaction, which has an offset but is no message.
	marker outcome = "marker"
	// abandoned leaves the record to the partition's next owner.
	abandoned outcome = "abandoned"
)

// Codes that do not come from Orbit.
const (
	unavailable      = web.Unavailable
	emptyValue       = "EMPTY_VALUE"
	headersTooLarge  = "HEADERS_TOO_LARGE"
	deadLetterFailed = "DEAD_LETTER_FAILED"
)

// result is an outcome with its error, if any.
type result struct {
	outcome outcome
	code    string
	message string
}

// deliver makes one attempt. The end of open prevents an attempt, but does not interrupt one.
func (c *consumer) deliver(open context.Context, e *entry) result {
	if e.Attrs.IsControl() {
		return result{outcome: marker}
	}
	if e.Value == nil {
		return c.status.count(e, result{outcome: skipped})
	}
	if !acquire(open, c.slots) {
		return result{outcome: abandoned}
	}
	defer func() { <-c.slots }()
	r := c.post(e)
	if r.outcome == refused && r.code == web.NotFound && c.mayStillAppear(e) {
		return c.status.count(e, result{retried, r.code, r.message})
	}
	if r.outcome == refused && c.options.deadLetter != "" {
		r = c.writeDeadLetter(open, e, r)
	}
	c.status.count(e, r)
	if r.outcome == retried {
		retry.Pause(open, outagePause)
	}
	return r
}

// mayStillAppear allows for another topic, or a parent, that is about to start the execution of a signal.
func (c *consumer) mayStillAppear(e *entry) bool {
	if e.absentSince.IsZero() {
		e.absentSince = time.Now()
	}
	return time.Since(e.absentSince) < c.options.notFoundFor
}

// acquire takes a slot, unless open is done.
func acquire(open context.Context, slots chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		if open.Err() == nil {
			return true
		}
		<-slots
	case <-open.Done():
	}
	return false
}
