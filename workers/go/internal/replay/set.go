package replay

import "slices"

// set is a set that lists its members in the order of insertion, so that replays do not depend on map order.
type set[T comparable] struct {
	order map[T]int
	added int
}

func (s *set[T]) add(member T) {
	if s.order == nil {
		s.order = map[T]int{}
	}
	if !s.has(member) {
		s.added++
		s.order[member] = s.added
	}
}

func (s *set[T]) has(member T) bool { return s.order[member] > 0 }
func (s *set[T]) delete(member T)   { delete(s.order, member) }
func (s *set[T]) len() int          { return len(s.order) }

func (s *set[T]) sorted() (members []T) {
	for member := range s.order {
		members = append(members, member)
	}
	slices.SortFunc(members, func(a, b T) int { return s.order[a] - s.order[b] })
	return members
}
