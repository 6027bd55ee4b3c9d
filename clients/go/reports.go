package tsq

// A worker's side of a job that reports back: its result and its progress.

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"reflect"
	"time"
)

const (
	maxResultBytes   = 1 << 20
	maxProgressBytes = 4096
	// maxSharedResultBytes keeps a request with several results within a proxy's usual limit of 1 MiB.
	maxSharedResultBytes = 256 << 10
	progressInterval     = 100 * time.Millisecond
	// progressRepeat brings the progress back to a node that has restarted or taken over.
	progressRepeat        = 2 * time.Second
	maxProgressPerRequest = 100
)

// A report is a token together with its result or its progress.
type report struct {
	Token       string  `json:"token"`
	Result      *string `json:"result_json,omitempty"`
	ResultError string  `json:"result_error,omitempty"`
	Progress    string  `json:"progress_json,omitempty"`
}

// Returning turns a function with a result into a handler for [Queue.Work] or [Handle]. If the queue
// has KeepResults, the result is stored with the job's finish, and [ResultOf] returns it.
//
// A result is JSON of up to 1 MiB. If it cannot be stored, that is logged and reported to the
// caller, and the job is finished anyway.
//
// After [ErrCancelled] the result is discarded, unless the handler has called [MarkCompleted].
func Returning[T, R any](handler func(context.Context, *Job[T]) (R, error)) func(context.Context, *Job[T]) error {
	if handler == nil {
		return nil
	}
	return func(ctx context.Context, job *Job[T]) error {
		value, err := handler(ctx, job)
		l := leaseOf(ctx)
		if l == nil {
			return err
		}
		if err == nil && l.keepsResult {
			if text, err := reportText("result", value, maxResultBytes); err != nil {
				l.result.Store(&report{ResultError: shortened(err.Error())})
			} else {
				l.result.Store(&report{Result: &text})
			}
		}
		return err
	}
}

// MarkCompleted declares that the handler's work is done, as after a commit. ctx is the handler's. A nil
// error then finishes the job, even after [ErrCancelled]. Otherwise a handler that watches its context
// ends a cancelled job as [Cancelled], whatever it returns. Outside a worker, it does nothing.
func MarkCompleted(ctx context.Context) {
	if l := leaseOf(ctx); l != nil {
		l.hasCompleted.Store(true)
	}
}

// UpdateProgress shows a value to [Queue.Find] and [Queue.Watch], until the handler's run ends. ctx is
// the handler's. The value is JSON of up to 4 KiB. The call does not wait, and only the latest value
// counts, so a tight loop may make it. Outside a worker, it only checks the value.
func UpdateProgress(ctx context.Context, progress any) error {
	text, err := reportText("progress", progress, maxProgressBytes)
	if err != nil {
		return fmt.Errorf("tsq: %w", err)
	}
	if l := leaseOf(ctx); l != nil && l.progress.Swap(&text) == nil {
		workerOf(ctx).beginProgress(l)
	}
	return nil
}

// leaseOf returns nil outside a worker.
func leaseOf(ctx context.Context) *lease {
	if ctx == nil {
		return nil
	}
	l, _ := ctx.Value(leaseKey{}).(*lease)
	return l
}

func reportText(kind string, value any, limit int) (string, error) {
	text, err := marshalPlain(value)
	if err != nil {
		return "", fmt.Errorf("the %s must be a value that JSON can carry: %w", kind, err)
	}
	if len(text) > limit {
		return "", fmt.Errorf("the %s has %d bytes as JSON, and the limit is %d; store it elsewhere, and report its address", kind, len(text), limit)
	}
	if bytes.Contains(text, []byte("{}")) {
		if hidden := findHidden(reflect.ValueOf(value), maxDepth); hidden != nil {
			return "", fmt.Errorf("the %s would be lost: JSON stores a %v as {}, since it has no exported field; %s", kind, hidden, exportFields)
		}
	}
	return string(text), nil
}

var unescapedHTML = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsontext.EscapeForHTML(false))

// marshalPlain does not escape HTML, which could make a text six times as long.
func marshalPlain(value any) ([]byte, error) {
	return jsonv2.Marshal(value, unescapedHTML)
}

// shortened keeps both ends of a long error, since nsqd cuts out its middle.
func shortened(text string) string {
	const end = 1024
	if len(text) <= 2*end {
		return text
	}
	return text[:end] + "…" + text[len(text)-end:]
}

// entriesOf lists the tokens for a route, each with the report that this route takes.
func entriesOf(leases []*lease, path string) []any {
	entries := make([]any, len(leases))
	for i, l := range leases {
		switch result := l.result.Load(); {
		case path == progressPath:
			entries[i] = report{Token: l.token, Progress: *l.progress.Load()}
		case path == finish.path && result != nil:
			entries[i] = report{Token: l.token, Result: result.Result, ResultError: result.ResultError}
		case path == finish.path && l.keepsResult:
			entries[i] = report{Token: l.token, Result: new(string)} // the handler has returned nothing
		default:
			entries[i] = &l.token
		}
	}
	return entries
}

func (l *lease) resultBytes() int {
	result := orZero(l.result.Load())
	return len(orZero(result.Result)) + len(result.ResultError)
}

// countThatFits returns how many of the first leases one request can finish.
func countThatFits(leases []*lease) int {
	size := 0
	for i, l := range leases {
		if size += l.resultBytes(); i == maxConcurrency || i > 0 && size > maxSharedResultBytes {
			return i
		}
	}
	return len(leases)
}

func (w *worker) reportBadResult(l *lease, problem string) {
	if problem != "" {
		w.log.Error("tsq: a job has finished without its result", "id", l.id, "error", problem)
	}
}

// dropResult is for a proxy with a lower limit than nsqd's, for which no job must run again. It
// returns false if there is no result to drop.
func (w *worker) dropResult(leases []*lease, refusal error) bool {
	var largest *lease
	for _, l := range leases {
		if orZero(l.result.Load()).Result != nil && (largest == nil || l.resultBytes() > largest.resultBytes()) {
			largest = l
		}
	}
	if largest != nil {
		problem := "its request was refused: " + refusal.Error()
		largest.result.Store(&report{ResultError: problem})
		w.reportBadResult(largest, problem)
	}
	return largest != nil
}

// beginProgress is called with a run's first value.
func (w *worker) beginProgress(l *lease) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.sendsProgress[l.node] {
		w.sendsProgress[l.node] = true
		go w.keepSendingProgress(l.node)
	}
}

// keepSendingProgress has one request at a time, so that no value overtakes a later one. It ends
// when no run from the node has any progress. A value that is lost is sent again later.
func (w *worker) keepSendingProgress(n *node) {
	for ; w.requests.Err() == nil; sleep(w.requests, progressInterval) {
		due, goesOn := w.dueProgress(n)
		if !goesOn {
			return
		}
		for start := 0; start < len(due); start += maxProgressPerRequest {
			_, err := w.sendTokens(due[start:min(start+maxProgressPerRequest, len(due))], response{path: progressPath})
			if err != nil && !errors.Is(err, ErrUnavailable) {
				w.log.Error("tsq: cannot report progress", "error", err)
			}
		}
	}
}

func (w *worker) dueProgress(n *node) (due []*lease, goesOn bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l := range w.runs {
		text := l.progress.Load()
		if l.node != n || text == nil {
			continue
		}
		if goesOn = true; *text != l.sentProgress || time.Since(l.progressSentAt) >= progressRepeat {
			l.sentProgress, l.progressSentAt = *text, time.Now()
			due = append(due, l)
		}
	}
	w.sendsProgress[n] = goesOn
	return due, goesOn
}
