package orbit

import (
	"container/list"
	"errors"
	"time"
)

const (
	prefetchesPerSlot = 8
	quickBody         = 50 * time.Millisecond
	bodyTimeSmoothing = 16
)

// prefetcher keeps the slots busy if bodies are quick.
//
// An update reserves slots for the inline steps that it asks for, so they would mostly wait for commits. A function
// with quick bodies prefetches its next step instead, and the body waits here for a slot that nothing has reserved.
type prefetcher struct {
	// requests counts the prefetches in flight.
	requests int
	// queue lists each prefetchedBody, oldest first.
	queue list.List
	// bodyTimes has a moving average of the slowest body of each function's activations.
	bodyTimes map[*function]time.Duration
}

type prefetchedBody struct {
	delivery *delivery
	handler  rawHandler
	input    []byte
}

// recordEnd makes a function eligible. It counts as slow until then, because a slow step may follow quick ones.
func (p *prefetcher) recordEnd(fn *function, slowestBody time.Duration) {
	average, isKnown := p.bodyTimes[fn]
	if !isKnown {
		average = slowestBody
	}
	p.bodyTimes[fn] = average + (slowestBody-average)/bodyTimeSmoothing
}

func (h *functionHost) mayPrefetch(fn *function) bool {
	p := &h.prefetcher
	// The queue goes first, so it must run empty for the waiters.
	if h.isStalled || len(h.activations) > maxActivations || p.queue.Len() > 0 && h.slotWaiters.Len() > 0 {
		return false
	}
	average, isKnown := p.bodyTimes[fn]
	return isKnown && average < quickBody && p.requests+p.queue.Len() < prefetchesPerSlot*h.session.Slots
}

// extraOffers returns the slots to offer beyond the real ones, because a start that finds an offer saves a commit.
// An offer cannot be withdrawn, so it follows the demand.
func (h *functionHost) extraOffers() int {
	p := &h.prefetcher
	demand := p.requests - p.queue.Len()
	// A task could take such an offer, and time out while it waits for a real slot.
	if demand <= 0 || h.slotWaiters.Len() > 0 || len(h.session.handlers) > 0 {
		return 0
	}
	for _, average := range p.bodyTimes {
		if average >= quickBody {
			return 0
		}
	}
	return min(2*demand, prefetchesPerSlot*h.session.Slots)
}

func (p *prefetcher) push(body prefetchedBody) {
	body.delivery.prefetched = p.queue.PushBack(body)
	body.delivery.owner.queuedBodies++
}

func (p *prefetcher) remove(d *delivery) prefetchedBody {
	body := d.prefetched.Value.(prefetchedBody)
	unlist(&p.queue, &d.prefetched)
	d.owner.queuedBodies--
	return body
}

func (p *prefetcher) oldest() *delivery { return p.queue.Front().Value.(prefetchedBody).delivery }

// startPrefetched gives a free slot to the oldest body.
func (h *functionHost) startPrefetched() {
	d := h.prefetcher.oldest()
	body := h.prefetcher.remove(d)
	d.owner.occupy(d.owner.slots + 1)
	h.session.enqueue(d, body.handler, body.input, d.owner.limits)
}

func (h *functionHost) stopPrefetched(d *delivery) {
	h.prefetcher.remove(d)
	h.session.finished(d, result{failure: Fail("STOPPED", errors.New("the step had not started"))}, 0)
}

// abandonPrefetched passes the waiting bodies of a stalled worker on. The node requeues a task that a heartbeat omits,
// and that costs the step no attempt.
func (h *functionHost) abandonPrefetched() {
	for h.prefetcher.queue.Len() > 0 {
		d := h.prefetcher.oldest()
		h.prefetcher.remove(d)
		d.cancel()
		delete(h.session.held, d.token)
		delete(d.owner.bodies, d)
		d.owner.fail(stalled)
	}
}
