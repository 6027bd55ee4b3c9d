package tsq

// Whom a queue asks. Any node answers for a cluster. Nodes without replication know only their own
// jobs, so each is asked, and their answers are merged.

import (
	"cmp"
	"context"
	"errors"
	"math"
	"time"
)

// searchTime is added to the timeout of a list, which nsqd may search for 5 s.
const searchTime = 9 * time.Second

// An answer is a reply with the scope that has given it.
type answer struct {
	*callReply
	scope *node
}

func (q *Queue[T]) newCall(op, id string) jobCall {
	return jobCall{Op: op, Topic: q.topic, Channel: q.channel, ID: id}
}

// newChange has a token, by which nsqd recognizes a repetition.
func (q *Queue[T]) newChange(op, id string) jobCall {
	call := q.newCall(op, id)
	call.Token = randomID()
	return call
}

// ask repeats a call until it has an answer from the scope, which is nil for any node of a cluster.
func (q *Queue[T]) ask(ctx context.Context, scope *node, call jobCall) (reply *callReply, err error) {
	call.EachNode = scope != nil
	timeout := q.client.requestTimeout
	if call.Op == "list" {
		timeout += searchTime
	}
	pending := &pendingCall{jobCall: call}
	err = q.client.callWith(ctx, scope, timeout, q.whileDeclared(func(ctx context.Context, n *node) (err error) {
		reply, err = pending.attempt(ctx, n)
		return err
	}))
	return reply, err
}

// askByID returns the answer that decides a call about one job.
func (q *Queue[T]) askByID(ctx context.Context, call jobCall) (answer, error) {
	scopes, err := q.client.scopes(ctx)
	if err != nil {
		return answer{}, err
	}
	return q.askEach(ctx, scopes, call)
}

func (q *Queue[T]) askEach(ctx context.Context, scopes []*node, call jobCall) (best answer, failure error) {
	for i, scope := range scopes {
		reply, err := q.ask(ctx, scope, call)
		switch {
		case errors.Is(err, ErrUnavailable):
			failure = cmp.Or(failure, err) // it does not matter if another node has the job pending
		case err != nil:
			return answer{}, err
		case reply.Scope == "cluster":
			return answer{reply, nil}, nil
		case reply.isDecisive():
			return q.askOnce(ctx, scopes[i+1:], call, answer{reply, scope}), nil
		case best.callReply == nil || reply.outranks(best.callReply):
			best = answer{reply, scope}
		}
	}
	return best, failure
}

// askOnce takes a change to the other nodes, since an add that was repeated at another node is
// stored on both. The job has been found, so each node gets one attempt, and its failure is only logged.
func (q *Queue[T]) askOnce(ctx context.Context, nodes []*node, call jobCall, best answer) answer {
	if call.Token == "" {
		return best
	}
	call.EachNode = true
	for _, n := range nodes {
		_ = n.try(ctx, q.client.requestTimeout, func(ctx context.Context, n *node) error {
			reply, err := (&pendingCall{jobCall: call}).attempt(ctx, n)
			if err == nil && reply.outranks(best.callReply) {
				best = answer{reply, n}
			}
			return err
		})
	}
	return best
}

// isDecisive reports whether one node's answer holds whatever the other nodes have.
func (r *callReply) isDecisive() bool { return r.rank() >= rankRunning }

const (
	rankAbsent = iota
	rankEnded
	rankRunning
	rankNotStarted
	rankDone
)

func (r *callReply) rank() int {
	switch {
	case r.Outcome == "done":
		return rankDone
	case r.Job == nil:
		return rankAbsent
	case r.Job.State.hasNotStarted():
		return rankNotStarted
	case r.Job.State == Running:
		return rankRunning
	}
	return rankEnded
}

// outranks orders the answers of two nodes, as nsqd does within a cluster.
func (r *callReply) outranks(other *callReply) bool {
	if r.rank() != rankEnded || other.rank() != rankEnded {
		return r.rank() > other.rank()
	}
	if own, others := r.Job.endedAt(), other.Job.endedAt(); own != others {
		return own > others
	}
	// In a tie a dead job counts as the earlier one, so that a retry cannot run it after its successor.
	if isDead := r.Job.State == Dead; isDead != (other.Job.State == Dead) {
		return !isDead
	}
	return r.Job.Outcome == "unknown" && other.Job.Outcome != "unknown"
}

// endedAt takes a job without any known time for the latest, since it may be.
func (v *jobView) endedAt() int64 { return cmp.Or(v.Finished, v.Died, v.Published, math.MaxInt64) }
