package fromkafka

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

var keys = [][]byte{nil, {}, []byte("a"), []byte("b")}

func sameKey(a, b *entry) bool {
	return a.Key != nil && b.Key != nil && string(a.Key) == string(b.Key)
}

// nextToSend is the rule that take must follow, written as a scan.
func nextToSend(unfinished, taken []*entry, end int64) *entry {
	for index, e := range unfinished {
		isBehind := slices.ContainsFunc(unfinished[:index], func(earlier *entry) bool { return sameKey(earlier, e) })
		if !isBehind && !slices.Contains(taken, e) && e.Offset < end {
			return e
		}
	}
	return nil
}

func TestWindowKeepsKeysInOrderAndCommitsOnlyAFinishedPrefix(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		w := newWindow()
		var unfinished, taken []*entry
		end := w.end
		// Offsets have gaps, as after a compaction.
		var offset, committed int64
		for range 300 {
			switch action := random.IntN(100); {
			case action < 25:
				offset += 1 + random.Int64N(2)
				e := &entry{Record: &kgo.Record{Offset: offset, Key: keys[random.IntN(len(keys))]}}
				unfinished = append(unfinished, e)
				w.add(e)
			case action < 60 || len(taken) == 0:
				expected := nextToSend(unfinished, taken, end)
				if e := w.take(); e != expected {
					t.Fatalf("seed %d: took %+v instead of %+v", seed, e, expected)
				} else if e != nil {
					taken = append(taken, e)
				}
			default:
				e := taken[random.IntN(len(taken))]
				if action == 60 {
					w.endAt(e)
					end = min(end, e.Offset)
					continue
				}
				taken = slices.DeleteFunc(taken, func(other *entry) bool { return other == e })
				if action < 70 {
					w.putBack(e)
					continue
				}
				wasOldest := unfinished[0] == e
				unfinished = slices.DeleteFunc(unfinished, func(other *entry) bool { return other == e })
				last := w.finish(e)
				if last != nil {
					committed = last.Offset
				}
				if (last != nil) != wasOldest || len(unfinished) > 0 && committed >= unfinished[0].Offset {
					t.Fatalf("seed %d: finishing %d has committed %d", seed, e.Offset, committed)
				}
				if len(unfinished) == 0 && (committed != offset || w.bytes != 0 || len(w.newest) != 0) {
					t.Fatalf("seed %d: an empty window has committed %d of %d, and is %+v", seed, committed, offset, w)
				}
			}
		}
	}
}

func TestWindowIsFullUntilItsOldestRecordIsFinished(t *testing.T) {
	w := newWindow()
	w.add(&entry{Record: &kgo.Record{Offset: 0}})
	w.add(&entry{Record: &kgo.Record{Offset: 1, Value: make([]byte, maxWindowBytes)}})
	oldest := w.take()
	w.finish(w.take())
	if !w.isFull() {
		t.Fatal("a finished record still holds its memory, but does not count")
	}
	w.finish(oldest)
	if w.isFull() {
		t.Fatal("an empty window is full")
	}
}
