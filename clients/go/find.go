package tsq

import (
	"context"
	"encoding/json"
	"time"
)

// State is the state of a job.
type State string

// The states of a job. The last four need the setting keep_finished.
const (
	Waiting   State = "waiting"
	Delayed   State = "delayed"
	Running   State = "running"
	Finished  State = "finished"
	Dead      State = "dead"
	Cancelled State = "cancelled"
	Replaced  State = "replaced"
	Expired   State = "expired"
	Dropped   State = "dropped"
)

// FinishedOrRemoved is the state of a job that has ended, but is not known to have succeeded. It may have
// expired or have been discarded, or nsqd has restarted since it finished. With keep_finished, nsqd knows.
const FinishedOrRemoved State = "finished_or_removed"

// InOutbox is the state of a job that the relay has yet to publish. Only [Queue.FindTx] reports it.
const InOutbox State = "outbox"

func (s State) hasNotStarted() bool { return s == Waiting || s == Delayed }

// FoundJob is what nsqd knows of a job. A field is zero if it is unknown.
type FoundJob[T any] struct {
	ID    string
	State State
	// Completed reports that a handler is known to have succeeded, as the state Finished does.
	Completed bool
	// Data is nil if the body is no longer stored, or is not a T.
	Data     *T
	Name     string
	Key      string
	Attempts int
	// Due is when a delayed job will run.
	Due time.Time
	// Error is the last error of its handler.
	Error    string
	Priority int
	// Interruptions counts the runs that have ended with their worker, and so have used no attempt.
	Interruptions int
	// Repeat is "retry" or "rerun" if the job's record is of such a run.
	Repeat string
	// Added is when the job was added, updated, retried or rerun. Once it has ended, this needs keep_finished.
	Added time.Time
	// Started is when its current or last run began.
	Started time.Time
	// Died is when a dead job failed for the last time.
	Died time.Time
	// Finished is when the job ended, if it has a record.
	Finished time.Time
	// Worker is the consumer that runs the job, or that ran it last.
	Worker string
	// Running is the earlier job with this id, while this one waits for the end of that run.
	// See [ReplaceWaiting].
	Running *FoundJob[T]
	// Result is what its handler has returned, if the queue has KeepResults.
	Result json.RawMessage
	// ResultError says why that could not be stored.
	ResultError string
	// Progress is what the current run has last reported.
	Progress json.RawMessage
	// Stopping reports that the job is cancelled, but its run has not ended yet.
	Stopping bool
	// Children is set if the job was added with children. It is Delayed until all of them have ended.
	Children *ChildCounts
	// Parent is the id of the job whose child this is.
	Parent string
}

// Find looks up the latest job with an id. It returns [ErrNotFound] only if nsqd is sure
// that it has none. For a job that may still be in the outbox, use [Queue.FindTx].
// Where [ResultOf] refuses an id, Find does too.
func (q *Queue[T]) Find(ctx context.Context, id string) (*FoundJob[T], error) {
	if err := q.checkByID(ctx, id); err != nil {
		return nil, err
	}
	if err := q.checkKnownDirect(id, "FindTx"); err != nil {
		return nil, err
	}
	view, err := q.viewOf(ctx, id)
	if err != nil {
		return nil, err
	}
	return foundJob[T](view), nil
}

func (q *Queue[T]) viewOf(ctx context.Context, id string) (*jobView, error) {
	call := q.newCall("find", id)
	call.MaxBytes, call.Headers = wholeBody, true
	found, err := q.ask(ctx, call)
	if err != nil {
		return nil, err
	}
	if found.Job == nil {
		return nil, ErrNotFound
	}
	return found.Job, nil
}

func foundJob[T any](view *jobView) *FoundJob[T] {
	job := &FoundJob[T]{
		ID: view.ID, State: view.State, Completed: view.Outcome == "completed", Data: dataOf[T](view.body()),
		Name: view.Name, Key: view.Key, Priority: view.Priority,
		Attempts: view.Attempts, Interruptions: view.Interruptions, Repeat: view.Repeat, Error: view.Error, Worker: view.Worker,
		Added: timeOf(view.Added), Started: timeOf(view.Started), Died: timeOf(view.Died), Finished: timeOf(view.Finished),
		Result: rawOf(view.ResultJSON), ResultError: view.ResultError, Progress: rawOf(view.ProgressJSON), Stopping: view.Stopping,
		Children: view.Children, Parent: view.Parent,
	}
	if view.State == Delayed {
		job.Due = timeOf(view.Due)
	}
	if view.Running != nil {
		job.Running = foundJob[T](view.Running)
	}
	return job
}

// dataOf returns nil if the body is not a T.
func dataOf[T any](body []byte) *T {
	if data := new(T); decodeData(body, data) == nil && checkFields(ofJob, body, data) == nil {
		return data
	}
	return nil
}

func rawOf(text string) json.RawMessage {
	if text == "" {
		return nil
	}
	return json.RawMessage(text)
}

func timeOf(unixMs int64) time.Time {
	if unixMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(unixMs)
}
