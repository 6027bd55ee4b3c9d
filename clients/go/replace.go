package tsq

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	// resultChanged means that another job waits than the one that a replacement was meant for.
	resultChanged Result = "changed"
	// maxUpdateReads is how often an update begins again because another call has changed its job.
	maxUpdateReads = 20
)

// Changes are what [Queue.Update] changes. A field that is zero or nil keeps the job's value.
type Changes[T any] struct {
	Data *T
	// Delay counts from the call. To end a delay, use [Queue.Promote], or give At the current time.
	Delay time.Duration
	// At is when the job is due. It cannot be combined with Delay.
	At time.Time
	// Priority is a pointer, since 0 is a priority too.
	Priority *int
	// Attempts, Retry and MaxRunTime are those of [AddOptions].
	Attempts   int
	Retry      string
	MaxRunTime time.Duration
}

// Update changes a waiting or delayed job, keeps its other options and its due time, and returns
// [ResultUpdated]. For any other job it returns the state.
//
// The job then goes behind those that are waiting, with all its attempts. With OrderBy, that changes
// the order of its key.
func (q *Queue[T]) Update(ctx context.Context, id string, changes Changes[T]) (Result, error) {
	if err := q.checkByID(ctx, id); err != nil {
		return "", err
	}
	if err := q.checkKnownDirect(id, "AddTx with Replace"); err != nil {
		return "", err
	}
	changed, err := q.encodeChanges(id, changes)
	if err != nil {
		return "", err
	}
	// A message never changes, so the job is read and then replaced. nsqd replaces only the message that
	// was read. Otherwise an update could bring back a job that has run, or undo another update.
	find := q.newCall("find", id)
	find.MaxBytes, find.Headers = wholeBody, true
	for reads := range maxUpdateReads {
		found, err := q.ask(ctx, find)
		if err != nil {
			return "", err
		}
		if !found.hasJobNotStarted() {
			return found.Result, nil
		}
		job, fields, err := applyChanges(found.Job, *changed, changes.Priority != nil)
		if err != nil {
			return "", err
		}
		result, err := q.sendReplacement(ctx, job, fields)
		if err != nil {
			return "", err
		}
		if result != resultChanged && result != ResultRunning {
			q.warnIfMoved(found.Job, changed)
			return ResultUpdated, nil
		}
		if reads > 0 {
			sleep(ctx, q.client.pause(0))
		}
	}
	return "", &Error{Code: CodeKeepsChanging, Detail: "other calls keep changing the job " + id, temporary: true}
}

// encodeChanges returns the job that the changes would give by themselves. It has no body if they keep the data.
func (q *Queue[T]) encodeChanges(id string, changes Changes[T]) (changed *outgoing, err error) {
	if changes == (Changes[T]{}) {
		return nil, errors.New("tsq: Changes is empty, since a zero keeps the job's value; to end a delay, call Promote")
	}
	var body []byte
	if changes.Data != nil {
		if body, err = encodeData(q.client, *changes.Data); err != nil {
			return nil, err
		}
	}
	return q.client.newOutgoing(body, AddOptions{
		ID: id, Delay: changes.Delay, At: changes.At, Priority: orZero(changes.Priority),
		Attempts: changes.Attempts, Retry: changes.Retry, MaxRunTime: changes.MaxRunTime,
	})
}

// applyChanges completes the changed job with what it keeps of the stored one.
func applyChanges(stored *jobView, job outgoing, changesPriority bool) (*outgoing, replacement, error) {
	if stored.Children != nil || stored.Parent != "" {
		return nil, replacement{}, fmt.Errorf("tsq: the job %s is a parent or a child, and an update would take it out of its family; add the parent again with Replace", job.id)
	}
	// Another client may have given a header any JSON value.
	var headers map[string]json.RawMessage
	if json.Unmarshal([]byte(stored.HeadersJSON), &headers) != nil || !isText(headers["##id"], job.id) {
		return nil, replacement{}, fmt.Errorf("tsq: the job %s cannot be updated, since it was added without an id of its own", job.id)
	}
	keepsDueTime := job.wait == 0 && job.at.IsZero()
	maps.DeleteFunc(headers, func(name string, _ json.RawMessage) bool {
		if name == "##due" || name == "##due_in" {
			return !keepsDueTime
		}
		return !describesJob(name) || name == "##priority" && changesPriority
	})
	if keepsDueTime && stored.State == Delayed {
		job.at = timeOf(stored.Due)
		headers["##due"] = fmt.Appendf(nil, `"%d"`, stored.Due)
		if headers["##due_in"] == nil { // otherwise a retry of the add is recognized by it
			headers["##due_in"] = fmt.Appendf(nil, `"%d"`, time.Until(job.at).Milliseconds())
		}
	}
	for name, value := range job.headers {
		headers[name], _ = json.Marshal(value) // a string cannot fail
	}
	if job.key = stored.Key; job.body == nil {
		job.body = stored.body()
	}
	text, _ := json.Marshal(headers) // each value is JSON
	return &job, replacement{HeadersJSON: string(text), IfID: stored.MessageID}, nil
}

// describesJob is false for the headers of nsqd that describe only one publish.
func describesJob(header string) bool {
	return !strings.HasPrefix(header, "##") || header == "##ttl" || header == runTimeHeader || settingForHeader[header] != ""
}

// isText reports whether a JSON string or number reads as the text.
func isText(value json.RawMessage, text string) bool {
	var decoded string
	return json.Unmarshal(value, &decoded) == nil && decoded == text || bytes.Equal(value, []byte(text))
}

// warnIfMoved reports a job that was due, and has lost its place although the caller has not asked for a delay.
func (q *Queue[T]) warnIfMoved(stored *jobView, changed *outgoing) {
	// A job that waits for a retry holds up its key, whereas one that was added with a delay does not.
	hadPlace := stored.State == Waiting || stored.Attempts > 0
	orderBy, _ := q.keys.orderBy.Load().(string)
	if hadPlace && changed.delay() <= 0 && (orderBy == "key" && stored.Key != "" || strings.Contains(orderBy, ":")) {
		q.client.warnOnce("Update moves a job behind any other jobs with its value of order_by", "topic", q.topic, "id", changed.id)
	}
}

// addByCall is an add with the option Replace or Children.
func (q *Queue[T]) addByCall(ctx context.Context, job *outgoing) error {
	fields := replacement{AfterRun: job.replace == ReplaceAfterRun}
	if job.children != nil {
		children := job.childFields()
		fields.Children = &children
	}
	if len(job.headers) > 0 {
		fields.HeadersJSON = job.headers.encode()
	}
	result, err := q.sendReplacement(ctx, job, fields)
	if hasCode(err, CodeIDTaken) {
		job.status = StatusTaken
		return nil
	}
	job.status = AddStatus(result)
	return err
}

// sendReplacement takes the body, the key and the delay from the job, and the rest from the fields.
func (q *Queue[T]) sendReplacement(ctx context.Context, job *outgoing, fields replacement) (result Result, err error) {
	if fields.Key = job.key; utf8.Valid(job.body) {
		fields.Body = string(job.body)
	} else {
		fields.BodyBase64 = job.body
	}
	call := &pendingCall{jobCall: q.newChange("replace", job.id)}
	if job.children != nil && job.replace == "" {
		call.Op = "add"
	}
	call.replacement = &fields
	err = q.client.call(ctx, nil, q.whileAdding([]*outgoing{job}, func(ctx context.Context, n *node) error {
		fields.DelayMs = max(wholeMilliseconds(job.delay()), 0)
		reply, err := call.attempt(ctx, n)
		if err == nil {
			result = reply.Result
		}
		return err
	}))
	return result, err
}
