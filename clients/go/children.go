package tsq

// Jobs with children: their checks, the forms in which nsqd and the outbox take them, and reading them.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"time"
)

const (
	maxChildren  = 10_000
	familyHeader = "##with_children"

	allowFailedChildrenHeader = "##allow_failed_children"
)

// Lost is the state of a child that has ended, but whose result nsqd lacks. Only [Queue.Children] reports it.
const Lost State = "lost"

// Child is a job that another waits for; see the option Children. nsqd gives it an id, so its options
// have no ID, Replace, ReuseID, SkipIfTaken or Children. It has its parent's Key unless it names one.
type Child struct {
	Data    any
	Options AddOptions
}

// ChildCounts says how many of a job's children have ended, in any way.
type ChildCounts struct {
	Total, Ended int
}

type childFields struct {
	Body        string `json:"body"`
	HeadersJSON string `json:"headers_json,omitempty"`
	DelayMs     int64  `json:"delay_ms,omitempty"`
}

// A family is the body of the one row that a job with children has in the outbox.
type family struct {
	Body     string        `json:"body"`
	Children []childFields `json:"children"`
}

// Children returns a job's children in the order in which they were given, each with its State, and its
// Result or Error. Their Data is JSON, since it need not have the parent's type. A handler passes its own
// context and job.ID. It should return any error, which postpones its job if a child is being retried.
// The error is [ErrNotFound] if nsqd does not know the job.
func (q *Queue[T]) Children(ctx context.Context, id string) ([]*FoundJob[json.RawMessage], error) {
	if err := q.checkByID(ctx, id); err != nil {
		return nil, err
	}
	call := q.newCall("children", id)
	call.MaxBytes = wholeBody
	// A replacement may have taken the id of the job whose handler asks.
	l := leaseOf(ctx)
	isOwn := l != nil && l.id == id && workerOf(ctx).topic == q.topic
	if isOwn && l.messageID != "" {
		call.ID, call.MessageID = "", l.messageID
	}
	var children []*FoundJob[json.RawMessage]
	for {
		found, err := q.ask(ctx, call)
		if err != nil {
			return nil, err
		}
		if found.Job == nil {
			return nil, ErrNotFound
		}
		if isOwn && found.Page.WaitMs > 0 {
			return nil, Postpone(time.Duration(found.Page.WaitMs) * time.Millisecond)
		}
		for _, view := range found.Page.Jobs {
			children = append(children, foundJob[json.RawMessage](view))
		}
		if found.Page.Next == "" {
			return children, nil
		}
		call.ID, call.MessageID, call.listing = "", found.Job.MessageID, &listing{After: found.Page.Next}
	}
}

// Parent returns the id of the job whose child this is, or "".
func (m Message) Parent() string { return m.Headers["##parent"] }

// encodeChildren returns nil only for a job without the option.
func encodeChildren(c *Client, parent AddOptions) ([]*outgoing, error) {
	switch {
	case parent.Children == nil && parent.AllowFailedChildren:
		return nil, errors.New("tsq: AllowFailedChildren needs Children")
	case parent.Children == nil:
		return nil, nil
	case parent.Delay != 0 || !parent.At.IsZero():
		return nil, errors.New("tsq: a job with Children runs when they have ended; give them the Delay")
	case len(parent.Children) > maxChildren:
		return nil, fmt.Errorf("tsq: a job has at most %d Children, but has %d", maxChildren, len(parent.Children))
	}
	children := make([]*outgoing, len(parent.Children))
	for i, child := range parent.Children {
		var err error
		switch {
		case child.Options.ID != "":
			err = errors.New("tsq: nsqd names a child; the parent's ID makes the add safe to repeat")
		case child.Options.Children != nil:
			err = errors.New("tsq: a child has no Children; let the parent's handler add the next stage")
		default:
			children[i], err = encodeJob(c, child.Data, child.Options)
		}
		if err != nil {
			return nil, fmt.Errorf("%w (in Children[%d])", err, i)
		}
	}
	return children, nil
}

// withChildren returns the jobs, each followed by its children.
func withChildren(jobs []*outgoing) []*outgoing {
	for i, job := range jobs {
		if len(job.children) == 0 {
			continue
		}
		all := jobs[:i:i]
		for _, job := range jobs[i:] {
			all = append(append(all, job), job.children...)
		}
		return all
	}
	return jobs
}

func (m *outgoing) childFields() []childFields {
	fields := make([]childFields, len(m.children))
	for i, child := range m.children {
		headers := maps.Clone(child.headers)
		if child.key != "" {
			headers["##key"] = child.key
		}
		fields[i] = childFields{Body: string(child.body), DelayMs: max(wholeMilliseconds(child.delay()), 0)}
		if len(headers) > 0 {
			fields[i].HeadersJSON = headers.encode()
		}
	}
	return fields
}

// packForOutbox turns a job with children into one message. nsqd cannot be asked in a transaction, so
// the queue's own options must show that it will take the job.
func (q *Queue[T]) packForOutbox(job *outgoing) error {
	isStated := func(name string) bool { return q.wanted.Settings[name] != nil && !areOff(q.wanted.Settings, name) }
	switch {
	case job.children == nil:
		return nil
	case isStated("order_by"):
		return errors.New("tsq: Children run side by side and ahead of their parent, so they need a queue without OrderBy")
	case !isStated("keep_results"):
		return errors.New("tsq: a job with Children reads their results, so its queue needs KeepResults")
	}
	job.body, _ = json.Marshal(family{string(job.body), job.childFields()}) // it has only plain values
	job.headers[familyHeader] = "true"
	return nil
}
