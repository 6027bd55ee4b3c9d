package tsq

import "context"

// Result says what a call has done to a job, or else why it has changed nothing.
type Result string

// The results of a call that has made its change.
const (
	ResultCancelled Result = "cancelled"
	ResultStopping  Result = "stopping" // by [Queue.CancelRunning]
	ResultPromoted  Result = "promoted"
	ResultUpdated   Result = "updated"
	ResultRetried   Result = "retried"
	ResultAdded     Result = "added" // by [Queue.Rerun]
	ResultDropped   Result = "dropped"
)

// The results for a job to which a call does not apply.
const (
	ResultWaiting  Result = "waiting"
	ResultDelayed  Result = "delayed"
	ResultRunning  Result = "running"
	ResultDead     Result = "dead"
	ResultFinished Result = "finished"
	// ResultFinishedOrRemoved is for a job that has ended, but is not known to have succeeded.
	ResultFinishedOrRemoved Result = "finished_or_removed"
	// ResultNotFound is also for a job that was cancelled, replaced or dropped.
	ResultNotFound Result = "not_found"
)

// Cancel removes a waiting or delayed job. It returns false if there is none, or if a job with this
// id is still running; [Queue.CancelWithResult] tells which. For a job that may still be in the
// outbox, it fails; use [Queue.CancelTx].
func (q *Queue[T]) Cancel(ctx context.Context, id string) (bool, error) {
	result, err := q.CancelWithResult(ctx, id)
	return result == ResultCancelled, err
}

// CancelWithResult is like [Queue.Cancel], but returns [ResultCancelled], [ResultRunning],
// [ResultFinished], [ResultFinishedOrRemoved], [ResultDead] or [ResultNotFound].
//
// With ResultRunning the run goes on, but a replacement that was waiting for it has been removed.
func (q *Queue[T]) CancelWithResult(ctx context.Context, id string) (Result, error) {
	if err := q.checkByID(ctx, id); err != nil {
		return "", err
	}
	if err := q.checkKnownDirect(id, "CancelTx"); err != nil {
		return "", err
	}
	return q.change(ctx, "cancel", id, false)
}

// CancelRunning is like [Queue.CancelWithResult], but also stops a job that has started, and then
// returns [ResultStopping]. Within a second, the handler's context is cancelled with [ErrCancelled].
// The job is never retried. It is finished if its handler ends first or calls [MarkCompleted].
// It does not reach a job in the outbox, which needs [Queue.CancelTx].
func (q *Queue[T]) CancelRunning(ctx context.Context, id string) (Result, error) {
	result, err := q.change(ctx, "cancel", id, true)
	if result == ResultNotFound {
		if err := q.checkNotInOutbox(id, "CancelTx"); err != nil {
			return "", err
		}
	}
	return result, err
}

// Promote ends the delay of a delayed job, or of one that waits for a retry, and returns
// [ResultPromoted]. For any other job it returns the state.
func (q *Queue[T]) Promote(ctx context.Context, id string) (Result, error) {
	return q.change(ctx, "promote", id, false)
}

// Drop deletes the dead jobs with this id, which can then be used again, and returns
// [ResultDropped]. For any other job it returns the state.
func (q *Queue[T]) Drop(ctx context.Context, id string) (Result, error) {
	return q.change(ctx, "drop", id, false)
}

// Retry runs a dead job again, with all its attempts, and returns [ResultRetried]. For any other
// job it returns the state. Of the jobs that have had an id, only the latest counts, as for [Queue.Find].
func (q *Queue[T]) Retry(ctx context.Context, id string) (Result, error) {
	return q.change(ctx, "retry", id, false)
}

// Rerun runs a job again from its record, at once and with the same data and options, and returns
// [ResultAdded]. Records need the setting keep_finished. For a job without one it returns the state.
func (q *Queue[T]) Rerun(ctx context.Context, id string) (Result, error) {
	return q.change(ctx, "rerun", id, false)
}

func (q *Queue[T]) change(ctx context.Context, op, id string, running bool) (Result, error) {
	if err := q.checkByID(ctx, id); err != nil {
		return "", err
	}
	call := q.newChange(op, id)
	call.Running = running
	reply, err := q.ask(ctx, call)
	if err != nil {
		return "", err
	}
	return reply.Result, nil
}
