package tsq

import "time"

// GatherWithoutLimit makes calls wait for the request before them until that has ended. It returns
// a function that counts the calls that wait.
func (q *Queue[T]) GatherWithoutLimit() (gathered func() int) {
	n := q.client.nodes[0]
	adds, reads, changes := q.states[n].adds.withoutLimit(), n.reads.withoutLimit(), n.changes.withoutLimit()
	return func() int { return adds() + reads() + changes() }
}

func (s *sharer[Item, Reply]) withoutLimit() (gathered func() int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.maxWait = time.Hour
	return func() int {
		s.mu.Lock()
		defer s.mu.Unlock()
		return len(orZero(s.next).items)
	}
}
