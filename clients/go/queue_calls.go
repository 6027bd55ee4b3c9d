package tsq

// A queue is one log, so any node of its client answers a call for the whole queue.

import (
	"context"
	"time"
)

// searchTime is added to the timeout of a list, which nsqd may search for 5 s.
const searchTime = 9 * time.Second

func (q *Queue[T]) newCall(op, id string) jobCall {
	return jobCall{Op: op, Topic: q.topic, Channel: q.channel, ID: id, EachNode: q.namesItsNode()}
}

// namesItsNode is true with a single address. Without replication that node has the queue, whatever discovery lists.
func (q *Queue[T]) namesItsNode() bool { return len(q.client.nodes) == 1 }

// newChange has a token, by which nsqd recognizes a repetition.
func (q *Queue[T]) newChange(op, id string) jobCall {
	call := q.newCall(op, id)
	call.Token = randomID()
	return call
}

// ask repeats a call until a node has answered it.
func (q *Queue[T]) ask(ctx context.Context, call jobCall) (reply *callReply, err error) {
	timeout := q.client.requestTimeout
	if call.Op == "list" {
		timeout += searchTime
	}
	pending := &pendingCall{jobCall: call}
	err = q.client.callWith(ctx, nil, timeout, q.whileDeclared(func(ctx context.Context, n *node) (err error) {
		reply, err = pending.attempt(ctx, n)
		return err
	}))
	return reply, err
}

func (r *callReply) hasJobNotStarted() bool { return r.Job != nil && r.Job.State.hasNotStarted() }

func (r *callReply) hasJobPending() bool {
	return r.hasJobNotStarted() || r.Job != nil && r.Job.State == Running
}
