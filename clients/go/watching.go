package tsq

// A caller's side of a job that reports back: waiting for its result, and watching its changes.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"
)

// Reason says why a job has no result.
type Reason string

// The reasons of a [ResultError].
const (
	ReasonDead          Reason = "dead"
	ReasonCancelled     Reason = "cancelled"
	ReasonReplaced      Reason = "replaced"
	ReasonExpired       Reason = "expired"
	ReasonDropped       Reason = "dropped"
	ReasonNotFound      Reason = "not_found"
	ReasonInvalidResult Reason = "invalid_result" // it was too large or no JSON, or does not fit the caller's type
	ReasonNoResult      Reason = "no_result"      // the worker has sent none, or the record is gone
	ReasonUnknown       Reason = "unknown"        // the job has ended without a record, and may have run
	ReasonTimeout       Reason = "timeout"        // the context has reached its deadline, and the job goes on
)

// ResultError means that a job has no result, or none yet.
type ResultError struct {
	ID     string
	Reason Reason
	// Detail explains the reason to people. For a dead job, it has the handler's last error.
	Detail string
}

func (e *ResultError) Error() string {
	return fmt.Sprintf("tsq: job %s: %s", orZero(e).ID, orZero(e).Detail)
}

// Is lets [errors.Is] match [ErrNotFound] and [context.DeadlineExceeded].
func (e *ResultError) Is(target error) bool {
	reason := orZero(e).Reason
	return reason == ReasonNotFound && target == ErrNotFound || reason == ReasonTimeout && target == context.DeadlineExceeded
}

// ResultOf waits for a job, through its retries, and returns what its handler has returned:
//
//	report, err := tsq.ResultOf[Report](ctx, reports, id)
//
// The queue needs KeepResults, and the handler [Returning]. If the job ends without a result, or ctx
// reaches its deadline, the error is a [*ResultError]. All waits of a client share one request.
// A job that was added in a transaction needs [ResultOfTx].
func ResultOf[R, T any](ctx context.Context, q *Queue[T], id string) (result R, err error) {
	if err := q.checkByID(ctx, id); err != nil {
		return result, err
	}
	if err := q.checkKnownDirect(id, "ResultOfTx"); err != nil {
		return result, err
	}
	return awaitResult[R](ctx, q, id)
}

// checkNotInOutbox names the call that a job from a transaction needs. Until the relay has taken
// that job, nsqd would not know it, or answer for an earlier one with its id.
func (q *Queue[T]) checkNotInOutbox(id, instead string) error {
	if !q.outboxIDs.has(id) {
		return nil
	}
	return fmt.Errorf("tsq: job %q was added in a transaction; call %s, which covers the outbox too", id, instead)
}

// checkKnownDirect refuses a call that cannot read the outbox, unless the job is known not to be there.
func (q *Queue[T]) checkKnownDirect(id, instead string) error {
	if err := q.checkNotInOutbox(id, instead); err != nil || q.directIDs == nil || q.directIDs.has(id) {
		return err
	}
	return fmt.Errorf("tsq: another process may have job %q in the outbox; call %s, which covers the outbox too", id, instead)
}

// noteDirectAdds remembers the jobs that nsqd has stored, for checkKnownDirect.
func (q *Queue[T]) noteDirectAdds(jobs ...*outgoing) {
	for _, job := range jobs {
		if q.directIDs != nil && (job.status == StatusAdded || job.status == StatusReplaced) {
			q.directIDs.add(job.id, maxDirectIDs)
		}
	}
}

func awaitResult[R, T any](ctx context.Context, q *Queue[T], id string) (result R, err error) {
	last, err := q.follow(ctx, id, "result", nil)
	if err != nil {
		return result, waitError(ctx, id, err)
	}
	if last.Failure != nil {
		return result, &ResultError{id, last.Failure.Reason, last.Failure.Detail}
	}
	if text := last.Job.ResultJSON; text != "" {
		if err := decodeData([]byte(text), &result); err != nil {
			return result, &ResultError{id, ReasonInvalidResult, "cannot decode its result: " + err.Error()}
		}
		if err := checkFields(ofResult, []byte(text), &result); err != nil {
			return result, &ResultError{id, ReasonInvalidResult, err.Error()}
		}
	}
	return result, nil
}

// ResultOfTx is like [ResultOf], for a job that may still be in the outbox. It reads that through
// tx, which should be a pool, until the relay has taken the job.
func ResultOfTx[R, T any](ctx context.Context, q *Queue[T], tx Tx, id string) (result R, err error) {
	if err := q.checkByID(ctx, id); err != nil {
		return result, err
	}
	if err := q.outlastOutbox(ctx, tx, id); err != nil {
		return result, waitError(ctx, id, err)
	}
	return awaitResult[R](ctx, q, id)
}

// Watch calls visit with a job, without its data, now and after each change of its state or its
// progress. It returns nil once the job has ended or visit has returned false. A visit that is slower
// than the job gets the latest change, and always the last one. If there is no such job, or ctx reaches
// its deadline, the error is a [*ResultError]. A job that was added in a transaction needs [Queue.WatchTx].
func (q *Queue[T]) Watch(ctx context.Context, id string, visit func(*FoundJob[T]) bool) error {
	if err := q.checkByID(ctx, id); err != nil {
		return err
	}
	if err := q.checkKnownDirect(id, "WatchTx"); err != nil {
		return err
	}
	return q.watch(ctx, id, visit)
}

// WatchTx is like [Queue.Watch], for a job that may still be in the outbox. It reads that through
// tx, which should be a pool, and first calls visit once the relay has taken the job.
func (q *Queue[T]) WatchTx(ctx context.Context, tx Tx, id string, visit func(*FoundJob[T]) bool) error {
	if err := q.checkByID(ctx, id); err != nil {
		return err
	}
	if err := q.outlastOutbox(ctx, tx, id); err != nil {
		return waitError(ctx, id, err)
	}
	return q.watch(ctx, id, visit)
}

func (q *Queue[T]) watch(ctx context.Context, id string, visit func(*FoundJob[T]) bool) error {
	if visit == nil {
		return errors.New("tsq: the function for Watch is nil")
	}
	var shown [6]any
	last, err := q.follow(ctx, id, "changes", func(job *jobView) bool {
		// A watch that begins again repeats the job's state.
		before := shown
		shown = [6]any{job.State, job.Attempts, job.ProgressJSON, job.Stopping, job.Due, orZero(job.Children)}
		return shown == before || visit(foundJob[T](job))
	})
	switch {
	case err != nil:
		return waitError(ctx, id, err)
	case last.Job == nil:
		return &ResultError{id, last.Failure.Reason, last.Failure.Detail}
	case last.Outcome == "ended":
		visit(foundJob[T](last.Job))
	}
	return nil
}

func waitError(ctx context.Context, id string, err error) error {
	if ctx.Err() == context.DeadlineExceeded {
		return &ResultError{id, ReasonTimeout, "it has not ended before the context's deadline"}
	}
	return cmp.Or(ctx.Err(), err)
}

// follow returns the last update. It watches again after each failure, for as long as nsqd shows the job as pending.
func (q *Queue[T]) follow(ctx context.Context, id, kind string, onChange func(*jobView) bool) (update, error) {
	var failingSince time.Time
	fields := watchFields{Topic: q.topic, Channel: q.channel, ID: id, For: kind, Identify: true, EachNode: q.namesItsNode()}
	find := q.newCall("find", id)
	for failures := 0; ; failures++ {
		n, err := q.locate(ctx)
		if err != nil {
			return update{}, err
		}
		last, err := n.follow(ctx, &fields, onChange)
		if err == nil || !q.client.mayRetry(err) {
			return last, err
		}
		if failingSince.IsZero() {
			failingSince = time.Now()
		} else if time.Since(failingSince) >= q.client.callTimeout {
			return last, err
		}
		if fields.MessageID != "" { // the id may have passed to a later job
			find.ID, find.MessageID = "", fields.MessageID
		}
		sleep(ctx, q.client.pause(failures))
		// This call waits for a failover, and declares a deleted queue again.
		found, err := q.ask(ctx, find)
		if err != nil {
			return last, err
		}
		if found.hasJobPending() {
			failingSince = time.Time{}
		}
	}
}

// locate returns where to watch a job.
func (q *Queue[T]) locate(ctx context.Context) (chosen *node, err error) {
	err = q.client.call(ctx, nil, q.whileDeclared(func(_ context.Context, n *node) error {
		chosen = n
		return nil
	}))
	return chosen, err
}

// follow makes one attempt, and adds the message id to fields. If its error matches ErrUnavailable, the job may be watched again.
func (n *node) follow(ctx context.Context, fields *watchFields, onChange func(*jobView) bool) (update, error) {
	one := n.watcher.begin(*fields)
	defer func() { fields.MessageID = n.watcher.end(one) }()
	for {
		select {
		case <-ctx.Done():
			return update{}, ctx.Err()
		case u := <-one.latest:
			if u.Outcome != "changed" {
				return u, n.errorOfUpdate(u)
			}
			if onChange != nil && !onChange(u.Job) {
				return u, nil
			}
		}
	}
}

func (n *node) errorOfUpdate(u update) error {
	if u.Outcome == "ended" {
		return nil
	}
	e := Error{Code: u.Code, Detail: fmt.Sprintf("%s (%s%s)", u.Detail, n.url, watchPath)}
	e.temporary = u.Outcome == "unknown" || u.Status >= http.StatusInternalServerError
	if u.err != nil {
		e = *asError(u.err) // a copy, since other callers have the same one
	}
	if e.Code == CodeResultsNotKept {
		e.Detail += "; give KeepResults in QueueOptions"
	}
	e.temporary = e.temporary || hasCode(&e, "IDS_NOT_TRACKED", "TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND", "WATCHER_NOT_FOUND")
	return &e
}
