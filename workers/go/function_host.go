package orbit

import (
	"container/list"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"orbit-sdk/orbit/internal/gen/workerpb"
	"orbit-sdk/orbit/internal/replay"
)

const (
	// maxActivations keeps the open polls within the limit of a stream.
	maxActivations = 15_000
	// stalledAfter is the time for which cancelled handlers may hold all slots.
	stalledAfter = 10 * time.Second
)

// functionHost has the activations of a session. It shares the slots among them, parks idle ones and carries their
// updates across streams. It belongs to the session's goroutine.
type functionHost struct {
	session     *session
	definitions map[contract]*function
	limits      FunctionLimits
	options     replay.Options

	activations map[*activation]bool
	awake       []*activation
	// idle and slotWaiters list activations, oldest first.
	idle, slotWaiters list.List
	prefetcher        prefetcher
	updates           map[uint64]*update
	lastRequestID     uint64
	handovers         map[handover]int
	stalledSince      time.Time
	isStalled         bool
}

// update is a request until it has its response.
type update struct {
	owner   *activation
	message *workerpb.UpdateFunctionRequest
	backoff backoff
}

func newFunctionHost(s *session, w *Worker) *functionHost {
	h := &functionHost{
		session: s, definitions: w.functions, limits: w.limits.withDefaults(), options: w.replayOptions(),
		activations: map[*activation]bool{}, updates: map[uint64]*update{}, handovers: map[handover]int{},
		prefetcher: prefetcher{bodyTimes: map[*function]time.Duration{}},
	}
	if len(h.definitions) > 0 {
		h.options.BuildID = replay.Hash(os.Getenv("ORBIT_BUILD_ID") + " " + executableDigest())[:16]
	}
	return h
}

// executableDigest is random if the program cannot read itself. A needless difference costs only a longer replay.
var executableDigest = sync.OnceValue(func() string {
	file, err := os.Open("/proc/self/exe") // Unlike the path, this survives an upgrade in place.
	if path, pathErr := os.Executable(); err != nil && pathErr == nil {
		file, err = os.Open(path)
	}
	if err != nil {
		return rand.Text()
	}
	defer file.Close()
	digest := sha256.New()
	if _, err := io.Copy(digest, file); err != nil {
		return rand.Text()
	}
	return hex.EncodeToString(digest.Sum(nil))
})

func (h *functionHost) wake(a *activation) {
	if !a.isAwake {
		a.isAwake = true
		h.awake = append(h.awake, a)
	}
}

func (h *functionHost) wakeAll() {
	for a := range h.activations {
		h.wake(a)
	}
}

// advance lets the woken activations act. Those that wait for a slot get it before it is offered to the node.
func (h *functionHost) advance() {
	for {
		for i := 0; i < len(h.awake); i++ {
			a := h.awake[i]
			a.isAwake = false
			a.advance()
		}
		clear(h.awake)
		h.awake = h.awake[:0]
		if h.idle.Len() > h.limits.MaxIdle {
			h.idle.Front().Value.(*activation).park()
		} else if h.prefetcher.queue.Len() > 0 && h.session.running < h.session.Slots {
			h.startPrefetched()
		} else if h.slotWaiters.Len() > 0 && h.session.running < h.session.Slots {
			a := h.slotWaiters.Front().Value.(*activation)
			unlist(&h.slotWaiters, &a.slotWait)
			h.wake(a)
		} else {
			return
		}
	}
}

func unlist(l *list.List, element **list.Element) {
	if *element != nil {
		l.Remove(*element)
		*element = nil
	}
}

// sweep parks the functions that have been idle for long, and notices handlers that block all slots.
func (h *functionHost) sweep() {
	for h.idle.Len() > 0 {
		a := h.idle.Front().Value.(*activation)
		if time.Since(a.idleSince) < h.limits.ParkAfter {
			break
		}
		a.park()
	}
	s, overdue := h.session, 0
	if h.slotWaiters.Len()+h.prefetcher.queue.Len() > 0 && s.executing >= s.Slots {
		for _, d := range s.held {
			if d.isOverdue() {
				overdue++
			}
		}
	}
	if overdue < s.Slots {
		h.stalledSince, h.isStalled = time.Now(), false
	} else if h.isStalled = time.Since(h.stalledSince) > stalledAfter; h.isStalled {
		h.abandonPrefetched()
		h.wakeAll()
	}
}

// isOverdue reports whether the handler still runs although it is cancelled.
func (d *delivery) isOverdue() bool {
	select {
	case <-d.returned:
		return false
	default:
		return d.returned != nil && d.ctx.Err() != nil
	}
}

func (h *functionHost) close() {
	for a := range h.activations {
		a.closeReplay()
	}
}

func (h *functionHost) send(owner *activation, message *workerpb.UpdateFunctionRequest) {
	h.lastRequestID++
	message.RequestId = h.lastRequestID
	h.updates[message.RequestId] = &update{owner: owner, message: message}
	h.queue(message)
}

func (h *functionHost) queue(message *workerpb.UpdateFunctionRequest) {
	if st := h.session.stream; st != nil {
		updates := []*workerpb.UpdateFunctionRequest{message}
		st.outbox = append(st.outbox, &workerpb.WorkerMessage{FunctionUpdates: updates})
	}
}

func (h *functionHost) resend() {
	for _, id := range slices.Sorted(maps.Keys(h.updates)) {
		h.queue(h.updates[id].message)
	}
}

func (h *functionHost) onResponse(response *workerpb.UpdateFunctionResponse) {
	s, st, u := h.session, h.session.stream, h.updates[response.RequestId]
	if u == nil {
		return
	}
	if code := response.GetErrorCode(); code == "NO_LEADER" || code == "OVERLOADED" || code == "OUTCOME_UNKNOWN" {
		s.after(u.backoff.next(), func() {
			if s.stream == st && h.updates[response.RequestId] == u { // A new stream has already resent it.
				h.queue(u.message)
			}
		})
		return
	}
	delete(h.updates, response.RequestId)
	bodies := make([]*delivery, len(response.Tasks))
	for i, task := range response.Tasks {
		bodies[i] = s.hold(task, st.limits)
		bodies[i].owner = u.owner
	}
	u.owner.handle(func() { u.owner.onResponse(u.message, response, bodies) })
}
