package tsq

// What concerns a queue as a whole.

import (
	"context"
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

// Counts counts the jobs in each state. It waits for a failover.
func (q *Queue[T]) Counts(ctx context.Context) (Counts, error) {
	if err := q.check(ctx); err != nil {
		return Counts{}, err
	}
	reply, err := q.ask(ctx, q.newCall("counts", ""))
	if err != nil {
		return Counts{}, err
	}
	counts := reply.Counts
	return Counts{
		Waiting:            counts.Waiting,
		Delayed:            counts.Delayed,
		Running:            counts.Running,
		Dead:               counts.Dead,
		Finished:           counts.Finished,
		RecordsSince:       timeOf(reply.RecordsSince),
		Paused:             counts.Paused,
		WaitingForChildren: counts.Parents,
	}, nil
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
	query := channelQuery(q.topic, q.channel)
	query.Set("request_id", randomID()) // so that a late repetition undoes no later call
	query.Set("cluster", "true")
	return q.client.call(ctx, nil, q.whileDeclared(func(ctx context.Context, n *node) error {
		_, err := n.send(ctx, "POST", path, query, nil)
		return err
	}))
}
