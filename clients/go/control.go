package tsq

// What concerns a queue as a whole.

import (
	"context"
	"errors"
	"time"
)

// Counts are how many jobs nsqd has in each state. Those in the outbox are not counted.
type Counts struct {
	Waiting int
	// Delayed includes the jobs that wait for a retry.
	Delayed int
	Running int
	Dead    int
	// Finished counts the records of the setting keep_finished.
	Finished int
	// RecordsSince is how far back those records go without a gap, and zero without them. A job that
	// [Queue.Find] does not know may have ended before this time.
	RecordsSince time.Time
	// Paused reports whether [Queue.Pause] or an operator has paused the queue.
	Paused bool
	// WaitingForChildren says how many of the delayed jobs wait for their children.
	WaitingForChildren int
}

// Counts counts the jobs in each state. It waits for a failover, and fails if a node stays unreachable.
func (q *Queue[T]) Counts(ctx context.Context) (Counts, error) {
	if err := q.check(ctx); err != nil {
		return Counts{}, err
	}
	scopes, err := q.client.scopes(ctx)
	if err != nil {
		return Counts{}, err
	}
	var total Counts
	for _, scope := range scopes {
		reply, err := q.ask(ctx, scope, q.newCall("counts", ""))
		if err != nil {
			return Counts{}, err
		}
		if reply.Scope == "cluster" {
			return Counts{}.plus(reply), nil
		}
		total = total.plus(reply)
	}
	return total, nil
}

func (c Counts) plus(reply *callReply) Counts {
	c.Waiting += reply.Counts.Waiting
	c.Delayed += reply.Counts.Delayed
	c.WaitingForChildren += reply.Counts.Parents
	c.Running += reply.Counts.Running
	c.Dead += reply.Counts.Dead
	c.Finished += reply.Counts.Finished
	c.Paused = c.Paused || reply.Counts.Paused
	if since := timeOf(reply.RecordsSince); since.After(c.RecordsSince) {
		c.RecordsSince = since
	}
	return c
}

// Pause lets no worker start a job until [Queue.Resume]. Running jobs continue, and jobs can be added.
func (q *Queue[T]) Pause(ctx context.Context) error { return q.control(ctx, "/channel/pause") }

// Resume ends a pause.
func (q *Queue[T]) Resume(ctx context.Context) error { return q.control(ctx, "/channel/unpause") }

// IsPaused reports whether [Queue.Pause] or an operator has paused the queue.
func (q *Queue[T]) IsPaused(ctx context.Context) (bool, error) {
	counts, err := q.Counts(ctx)
	return counts.Paused, err
}

// RecordsSince returns how far back the records of the setting keep_finished go without a gap, or
// zero while there are none. A job that [Queue.Find] does not know may have ended before this time.
func (q *Queue[T]) RecordsSince(ctx context.Context) (time.Time, error) {
	counts, err := q.Counts(ctx)
	return counts.RecordsSince, err
}

func (q *Queue[T]) control(ctx context.Context, path string) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	scopes, err := q.client.scopes(ctx)
	if err != nil {
		return err
	}
	requestID := randomID() // so that a late repetition undoes no later call
	for _, scope := range scopes {
		err = errors.Join(err, q.client.call(ctx, scope, q.whileDeclared(func(ctx context.Context, n *node) error {
			query := channelQuery(q.topic, q.channel)
			query.Set("request_id", requestID)
			// A node answers for its cluster, unless the call is about that very node.
			if n != scope {
				query.Set("cluster", "true")
			}
			_, err := n.send(ctx, "POST", path, query, nil)
			return err
		})))
	}
	return err
}
