package replay

import "cmp"

// queued is an undelivered result. Its rank is its seq, unless a trial has made it up.
type queued struct {
	step    *Step
	result  *Record
	rank    float64
	arrival int
}

// resultQueue is a heap, because code can request recorded steps in any order.
type resultQueue []queued

func (q resultQueue) Len() int      { return len(q) }
func (q resultQueue) Swap(i, j int) { q[i], q[j] = q[j], q[i] }
func (q *resultQueue) Push(x any)   { *q = append(*q, x.(queued)) }

func (q resultQueue) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(q[i].rank, q[j].rank), q[i].arrival-q[j].arrival) < 0
}

func (q *resultQueue) Pop() any {
	last := len(*q) - 1
	item := (*q)[last]
	(*q)[last] = queued{}
	*q = (*q)[:last]
	return item
}
