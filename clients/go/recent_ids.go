package tsq

import (
	"slices"
	"sync"
)

const (
	maxOutboxIDs = 1000
	maxDirectIDs = 10_000
)

// recentIDs remembers the latest ids that it was given. Its zero value is empty.
type recentIDs struct {
	mutex sync.Mutex
	ids   []string
}

func (r *recentIDs) add(id string, limit int) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	r.ids = append(r.ids[max(len(r.ids)+1-limit, 0):], id)
}

func (r *recentIDs) isEmpty() bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return len(r.ids) == 0
}

func (r *recentIDs) has(id string) bool {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	return slices.Contains(r.ids, id)
}
