package tsq

// Calls that are made while another is in flight share their next request.
//
// Each caller keeps its own deadline, retries and error: only one attempt of a call is shared. If
// the shared request fails, every caller goes on alone. That is safe even if nsqd has applied some
// of the calls, since it recognizes a repeated add by its id, and a repeated change by its token.

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// maxShareWait is for how long a request, which may be slow or lost, holds later calls back.
	maxShareWait = 2 * time.Millisecond
	// maxShared is how many calls a request takes.
	maxShared = 64
)

// A sharedRequest is sent once, and its outcome is then read by each of its callers.
type sharedRequest[Item comparable, Reply any] struct {
	items   []Item
	timeout time.Duration
	timer   *time.Timer
	done    chan struct{}
	// These are set before done is closed.
	replies []Reply
	err     error
}

// A sharer gathers the calls of one kind to one address.
type sharer[Item comparable, Reply any] struct {
	node *node
	path string
	// send makes one request, and returns a reply for each item.
	send    func(ctx context.Context, items []Item) ([]Reply, error)
	maxWait time.Duration

	mu      sync.Mutex
	started uint64 // how many requests have started, and so the number of the latest
	// holdsUntil is until when the latest request holds new calls back. It is zero once that has ended.
	holdsUntil time.Time
	next       *sharedRequest[Item, Reply]
}

func newSharer[Item comparable, Reply any](n *node, path string, send func(context.Context, []Item) ([]Reply, error)) *sharer[Item, Reply] {
	return &sharer[Item, Reply]{node: n, path: path, send: send, maxWait: maxShareWait}
}

// attempt calls alone, on the caller's goroutine, unless the item has shared a request that
// succeeded or got lost. It also reports whether the item has shared one.
func (s *sharer[Item, Reply]) attempt(ctx context.Context, item Item, alone func() (Reply, error)) (reply Reply, hasShared bool, err error) {
	request, number := s.join(item, timeoutOf(ctx))
	if request == nil {
		defer s.ended(number)
		reply, err = alone()
		return reply, false, err
	}
	select {
	case <-request.done:
	case <-ctx.Done():
		s.leave(request, item)
		return reply, true, s.abandoned(ctx)
	}
	if request.err == nil {
		return request.replies[slices.Index(request.items, item)], true, nil
	}
	// A response may be about another call. Without a response, the caller's next attempt may choose another node.
	if hasCode(request.err, CodeTimeout, CodeDisconnected, CodeUnreachable) {
		own := *asError(request.err)
		return reply, true, &own
	}
	reply, err = alone()
	return reply, true, err
}

// abandoned is the error of a caller that has given up. The request itself shows whether the node has failed.
func (s *sharer[Item, Reply]) abandoned(ctx context.Context) error {
	e := &Error{Code: CodeTimeout, Detail: s.node.url + s.path + ": " + ctx.Err().Error(), temporary: true, cause: ctx.Err()}
	if ctx.Err() == context.Canceled {
		e.Code = CodeDisconnected
	}
	return e
}

// join returns no request if nothing holds the item back. The caller must then send it, and call ended with the number.
func (s *sharer[Item, Reply]) join(item Item, timeout time.Duration) (request *sharedRequest[Item, Reply], number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		wait := time.Until(s.holdsUntil)
		if wait <= 0 {
			return nil, s.start()
		}
		s.next = s.newRequest(wait)
	}
	request = s.next
	request.timeout = max(request.timeout, timeout)
	if request.items = append(request.items, item); len(request.items) == maxShared {
		s.startNext()
	}
	return request, 0
}

// newRequest returns a request that starts after the wait at the latest. It needs the lock.
func (s *sharer[Item, Reply]) newRequest(wait time.Duration) *sharedRequest[Item, Reply] {
	request := &sharedRequest[Item, Reply]{done: make(chan struct{})}
	request.timer = time.AfterFunc(wait, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.next == request {
			s.startNext()
		}
	})
	return request
}

// leave withdraws an item whose caller has given up, unless it is being sent.
func (s *sharer[Item, Reply]) leave(request *sharedRequest[Item, Reply], item Item) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == request {
		request.items = slices.DeleteFunc(request.items, func(other Item) bool { return other == item })
	}
}

// start returns the number of a new request. It needs the lock.
func (s *sharer[Item, Reply]) start() uint64 {
	s.started++
	s.holdsUntil = time.Now().Add(s.maxWait)
	return s.started
}

func (s *sharer[Item, Reply]) ended(number uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if number == s.started {
		s.holdsUntil = time.Time{}
	}
	if s.next != nil {
		s.startNext()
	}
}

// startNext needs the lock.
func (s *sharer[Item, Reply]) startNext() {
	request := s.next
	s.next = nil
	request.timer.Stop()
	if len(request.items) == 0 {
		return
	}
	number := s.start()
	go func() {
		ctx := context.WithValue(context.Background(), timeoutKey{}, request.timeout)
		request.replies, request.err = s.send(ctx, request.items)
		// Before the callers go on, so that one that is now alone does not wait.
		s.ended(number)
		close(request.done)
	}()
}
