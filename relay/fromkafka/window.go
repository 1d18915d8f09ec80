package fromkafka

import (
	"container/heap"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A window is full from either size. One more fetch can exceed them.
const (
	maxWindowRecords = 10_000
	maxWindowBytes   = 8 << 20
)

// entry is a record with the state of its delivery.
type entry struct {
	*kgo.Record
	topicID topicID
	// successor is the next record with the same key.
	successor  *entry
	isFinished bool

	// Only the sender that has taken the entry uses these.
	attempts    int
	absentSince time.Time
}

// window holds a partition's records from the oldest unfinished one. It has no lock, and does no I/O.
//
//	add -> behind its key -> ready --take--> with a sender --finish--> finished -> dropped, once it is the oldest
//	                           ^-----putBack------'
type window struct {
	entries    []*entry
	bytes      int
	unfinished int
	// newest is the last unfinished record of each key.
	newest map[string]*entry
	ready  oldestFirst
	// end is the offset from which no record is taken.
	end int64
}

func newWindow() *window {
	return &window{newest: map[string]*entry{}, end: math.MaxInt64}
}

func (w *window) add(e *entry) {
	w.entries = append(w.entries, e)
	w.bytes += e.size()
	w.unfinished++
	if e.isOrdered() {
		predecessor := w.newest[string(e.Key)]
		w.newest[string(e.Key)] = e
		if predecessor != nil {
			predecessor.successor = e
			return
		}
	}
	heap.Push(&w.ready, e)
}

// take returns the oldest record that may be sent, or nil.
func (w *window) take() *entry {
	if len(w.ready) == 0 || w.ready[0].Offset >= w.end {
		return nil
	}
	return heap.Pop(&w.ready).(*entry)
}

func (w *window) putBack(e *entry) { heap.Push(&w.ready, e) }

// endAt holds back the records from this one. Earlier ones continue, so that the commit comes to rest on it.
func (w *window) endAt(e *entry) { w.end = min(w.end, e.Offset) }

// finish returns the record up to which the partition can now be committed, or nil if that has not changed.
func (w *window) finish(e *entry) (last *entry) {
	e.isFinished = true
	w.unfinished--
	if e.successor != nil {
		heap.Push(&w.ready, e.successor)
	} else if e.isOrdered() {
		delete(w.newest, string(e.Key))
	}
	for len(w.entries) > 0 && w.entries[0].isFinished {
		last = w.entries[0]
		w.entries[0] = nil
		w.entries = w.entries[1:]
		w.bytes -= last.size()
	}
	return last
}

func (w *window) isFull() bool {
	return len(w.entries) >= maxWindowRecords || w.bytes >= maxWindowBytes
}

// isOrdered is false for a transaction's marker, whose key is only its type.
func (e *entry) isOrdered() bool { return e.Key != nil && !e.Attrs.IsControl() }

func (e *entry) size() int {
	size := len(e.Key) + len(e.Value)
	for _, header := range e.Headers {
		size += len(header.Key) + len(header.Value)
	}
	return size
}

// oldestFirst is a [heap.Interface].
type oldestFirst []*entry

func (h oldestFirst) Len() int           { return len(h) }
func (h oldestFirst) Less(i, j int) bool { return h[i].Offset < h[j].Offset }
func (h oldestFirst) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *oldestFirst) Push(e any)        { *h = append(*h, e.(*entry)) }

func (h *oldestFirst) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return e
}
