package tsq

// The calls that nsqd answers about jobs, and one attempt of a call at one node.
// docs/reference/job-calls.md describes the route.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

const (
	callsPath = "/calls"
	// A full request of calls of this size stays within nsqd's 256 KiB.
	maxSharedCallBytes = 4000
	// wholeBody is a max_bytes that truncates no job.
	wholeBody = 1 << 30
	// maxServerTime is the longest timeout_ms that nsqd takes.
	maxServerTime = 30 * time.Second
)

type jobCall struct {
	Op        string `json:"op"`
	Topic     string `json:"topic"`
	Channel   string `json:"channel"`
	TimeoutMs int64  `json:"timeout_ms,omitempty"`
	EachNode  bool   `json:"each_node,omitempty"`

	ID        string `json:"id,omitempty"`
	MessageID string `json:"message_id,omitempty"`
	MaxBytes  int    `json:"max_bytes,omitempty"`
	Headers   bool   `json:"headers,omitempty"`
	Token     string `json:"token,omitempty"`
	Running   bool   `json:"running,omitempty"`

	Definition json.RawMessage `json:"definition,omitempty"`
	Prefix     string          `json:"prefix,omitempty"`

	*replacement
	*listing
}

type replacement struct {
	Body        string `json:"body,omitempty"`
	BodyBase64  []byte `json:"body_base64,omitempty"`
	HeadersJSON string `json:"headers_json,omitempty"`
	Key         string `json:"key,omitempty"`
	DelayMs     int64  `json:"delay_ms,omitempty"`
	AfterRun    bool   `json:"after_run,omitempty"`
	IfID        string `json:"if_id,omitempty"`
	// Children is a pointer, since an empty list differs from none.
	Children *[]childFields `json:"children,omitempty"`
}

type listing struct {
	State State  `json:"state,omitempty"`
	Where string `json:"where,omitempty"`
	Name  string `json:"name,omitempty"`
	Limit int    `json:"limit,omitempty"`
	After string `json:"after,omitempty"`
}

type callReply struct {
	Outcome      string    `json:"outcome"`
	Result       Result    `json:"result"`
	Job          *jobView  `json:"job"`
	RecordsSince int64     `json:"records_since"`
	Counts       countView `json:"counts"`
	Page         pageView  `json:"page"`

	Schedule     *scheduleView    `json:"schedule"`
	SchedulePage schedulePageView `json:"schedule_page"`
	Warnings     []string         `json:"warnings"`

	// These describe a call that has no answer.
	Status int    `json:"status"`
	Code   string `json:"code"`
	Detail string `json:"detail"`
}

// A jobView has its times in Unix milliseconds.
type jobView struct {
	ID            string       `json:"id"`
	MessageID     string       `json:"message_id"`
	State         State        `json:"state"`
	Outcome       string       `json:"outcome"`
	Attempts      int          `json:"attempts"`
	Interruptions int          `json:"interruptions"`
	Repeat        string       `json:"repeat"`
	Added         int64        `json:"added"`
	Started       int64        `json:"started"`
	Due           int64        `json:"due"`
	Died          int64        `json:"died"`
	Finished      int64        `json:"finished"`
	Worker        string       `json:"worker"`
	Error         string       `json:"error"`
	Name          string       `json:"name"`
	Key           string       `json:"key"`
	Priority      int          `json:"priority"`
	Body          string       `json:"body"`
	BodyBase64    []byte       `json:"body_base64"`
	HeadersJSON   string       `json:"headers_json"`
	Running       *jobView     `json:"running"`
	ResultJSON    string       `json:"result_json"`
	ResultError   string       `json:"result_error"`
	ProgressJSON  string       `json:"progress_json"`
	Stopping      bool         `json:"stopping"`
	Children      *ChildCounts `json:"children"`
	Parent        string       `json:"parent"`
}

func (v *jobView) body() []byte {
	if v.Body != "" {
		return []byte(v.Body)
	}
	return v.BodyBase64
}

type countView struct {
	Waiting  int  `json:"waiting"`
	Delayed  int  `json:"delayed"`
	Running  int  `json:"running"`
	Dead     int  `json:"dead"`
	Finished int  `json:"finished"`
	Paused   bool `json:"paused"`
	Parents  int  `json:"waiting_for_children"`
}

type pageView struct {
	Jobs     []*jobView `json:"jobs"`
	Next     string     `json:"next"`
	Complete bool       `json:"complete"`
	Warnings []string   `json:"warnings"`
	WaitMs   int64      `json:"wait_ms"`
}

// An encodedCall is the JSON of one attempt of a call.
type encodedCall []byte

// A pendingCall is a call that is repeated until it has an answer.
type pendingCall struct {
	jobCall
	hasShared bool // whether an attempt has shared its request; see sharer
}

// attempt returns nsqd's answer. If its error matches ErrUnavailable, the call is worth repeating.
func (call *pendingCall) attempt(ctx context.Context, n *node) (*callReply, error) {
	// nsqd gives up first, so that a slow call is told from a silent node.
	call.TimeoutMs = min(timeoutOf(ctx)*2/3, maxServerTime).Milliseconds()
	var encoded encodedCall
	encoded, _ = json.Marshal(&call.jobCall) // it has only plain values
	alone := func() (*callReply, error) {
		replies, err := n.sendCalls(ctx, []*encodedCall{&encoded})
		if err != nil {
			return nil, err
		}
		return replies[0], nil
	}
	var reply *callReply
	var err error
	// A custom transport may read each caller's context, as for tracing.
	if shared := n.sharerFor(call.Op); shared == nil || call.hasShared || n.custom != nil || len(encoded) > maxSharedCallBytes {
		reply, err = alone()
	} else if reply, call.hasShared, err = shared.attempt(ctx, &encoded, alone); err == nil && reply.Outcome == "again" {
		reply, err = alone() // it would have delayed the others
	}
	if err != nil {
		return nil, err
	}
	return reply, n.errorOf(reply)
}

// sharerFor keeps reads apart from changes, which wait for the disk. A list shares no request.
func (n *node) sharerFor(op string) *sharer[*encodedCall, *callReply] {
	switch op {
	case "list", "list_schedules", "children":
		return nil
	case "find", "counts", "find_schedule":
		return n.reads
	}
	return n.changes
}

// sendCalls sends one request.
func (n *node) sendCalls(ctx context.Context, calls []*encodedCall) ([]*callReply, error) {
	const start, end = `{"calls":[`, `]}`
	size := len(start) + len(end)
	for _, call := range calls {
		size += len(*call) + 1
	}
	body := append(make([]byte, 0, size), start...)
	for i, call := range calls {
		if i > 0 {
			body = append(body, ',')
		}
		body = append(body, *call...)
	}
	body, err := n.postRepeatable(ctx, callsPath, nil, append(body, end...))
	if err != nil {
		return nil, err
	}
	var response struct {
		Replies []callReply `json:"replies"`
	}
	if err := n.decode(callsPath, body, &response); err != nil {
		return nil, err
	}
	if len(response.Replies) != len(calls) {
		return nil, n.foreign(callsPath, body)
	}
	replies := make([]*callReply, len(calls))
	for i := range replies {
		replies[i] = &response.Replies[i]
	}
	return replies, nil
}

// errorOf returns nil for a reply that answers its call.
func (n *node) errorOf(reply *callReply) error {
	switch reply.Outcome {
	case "done", "unchanged", "absent":
		return nil
	}
	detail := cmp.Or(reply.Detail, causeOfCode[reply.Code], "the outcome is "+reply.Outcome)
	e := &Error{Code: cmp.Or(reply.Code, CodeBadResponse), Detail: fmt.Sprintf("%s (%s%s)", detail, n.url, callsPath)}
	// A full topic is reported at once, so that the application can slow down.
	if reply.Outcome == "refused" && (reply.Status < http.StatusInternalServerError || reply.Code == CodeTopicFull) {
		return e
	}
	e.temporary, e.mayNeedTime = true, reply.Outcome == "unknown"
	return n.failed(e) // another node may be able to tell
}
