package tsq

// Adds that are made while another is in flight share their next request.
//
// Each caller keeps its own deadline, retries and error: only one attempt of a call is shared. If
// the shared request fails, every caller goes on alone. That is safe even if nsqd has stored some
// of the jobs, since it recognizes a repeated add by its id.

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// maxShareWait limits how long an add waits for the request before it, which may be slow or lost.
	maxShareWait = 2 * time.Millisecond
	// A full request of jobs of this size stays within batchBytes.
	maxSharedJobs     = 64
	maxSharedJobBytes = batchBytes / maxSharedJobs
)

// A sharedRequest is sent once, and its outcome is then read by each of its callers.
type sharedRequest struct {
	jobs    []*outgoing
	timeout time.Duration
	timer   *time.Timer
	done    chan struct{}
	// These are set before done is closed.
	isDuplicate []bool
	err         error
}

// sharedAdds gathers a queue's adds to one address.
type sharedAdds struct {
	send func(ctx context.Context, jobs []*outgoing) (isDuplicate []bool, err error)

	mu       sync.Mutex
	inFlight int
	next     *sharedRequest
}

// add makes one attempt. It calls alone, on the caller's goroutine, unless the job has shared a request that succeeded or got lost.
func (s *sharedAdds) add(ctx context.Context, n *node, job *outgoing, alone func() error) error {
	request := s.join(job, ctx.Value(timeoutKey{}).(time.Duration))
	if request == nil {
		defer s.ended()
		return alone()
	}
	job.hasShared = true
	select {
	case <-request.done:
	case <-ctx.Done():
		s.leave(request, job)
		return n.networkError(ctx, "/pub/batch", ctx.Err())
	}
	if request.err == nil {
		job.confirm(request.isDuplicate[slices.Index(request.jobs, job)])
		return nil
	}
	// A response may be about another job. Without a response, the caller's next attempt may choose another node.
	if hasCode(request.err, CodeTimeout, CodeDisconnected, CodeUnreachable) {
		own := *asError(request.err)
		return &own
	}
	return alone()
}

// join returns nil if no request is in flight. The caller must then send its job, and call ended.
func (s *sharedAdds) join(job *outgoing, timeout time.Duration) *sharedRequest {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inFlight == 0 {
		s.inFlight++
		return nil
	}
	request := s.next
	if request == nil {
		request = &sharedRequest{timeout: timeout, done: make(chan struct{})}
		request.timer = time.AfterFunc(maxShareWait, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			if s.next == request {
				s.startNext()
			}
		})
		s.next = request
	}
	if request.jobs = append(request.jobs, job); len(request.jobs) == maxSharedJobs {
		s.startNext()
	}
	return request
}

// leave withdraws a job whose caller has given up, unless it is being sent.
func (s *sharedAdds) leave(request *sharedRequest, job *outgoing) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == request {
		request.jobs = slices.DeleteFunc(request.jobs, func(other *outgoing) bool { return other == job })
	}
}

func (s *sharedAdds) ended() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.inFlight--; s.next != nil {
		s.startNext()
	}
}

// startNext needs the lock.
func (s *sharedAdds) startNext() {
	request := s.next
	s.next = nil
	request.timer.Stop()
	if len(request.jobs) == 0 {
		return
	}
	s.inFlight++
	go func() {
		ctx := context.WithValue(context.Background(), timeoutKey{}, request.timeout)
		request.isDuplicate, request.err = s.send(ctx, request.jobs)
		// Before the callers go on, so that one that is now alone does not wait.
		s.ended()
		close(request.done)
	}()
}
