package tsq

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"time"
)

const maxBodyBytes = 1 << 30

// A job from a schedule or another client may have no id of its own, and goes by nsqd's.
var messageID = regexp.MustCompile(`^[0-9a-f]{16}$`)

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

// FoundJob is what nsqd knows of a job. A field is zero if it is unknown.
type FoundJob[T any] struct {
	ID    string
	State State
	// Completed reports that a handler is known to have succeeded. Finished alone does not prove that.
	Completed bool
	// Data is nil if the body is no longer stored, or is not a T.
	Data     *T
	Name     string
	Key      string
	Attempts int
	// Due is when a delayed job will run.
	Due time.Time
	// Error is the last error of its handler.
	Error string
}

// Find looks a job up. It returns [ErrNotFound] only if every node was asked, and none knows the job.
func (q *Queue[T]) Find(ctx context.Context, id string) (*FoundJob[T], error) {
	scopes, err := q.client.scopes(ctx)
	if err != nil {
		return nil, err
	}
	var ended *FoundJob[T]
	for _, scope := range scopes {
		found, err := q.find(ctx, scope, "publish_id", id)
		if found == nil && err == nil && messageID.MatchString(id) {
			found, err = q.find(ctx, scope, "id", id)
		}
		if err != nil || found != nil && slices.Contains([]State{Waiting, Delayed, Running}, found.State) {
			return found, err
		}
		ended = cmp.Or(ended, found)
	}
	if ended == nil {
		return nil, ErrNotFound
	}
	return ended, nil
}

// Cancel removes a waiting or delayed job. It returns false if there is none; [Queue.Find] tells why.
func (q *Queue[T]) Cancel(ctx context.Context, id string) (bool, error) {
	scopes, err := q.client.scopes(ctx)
	if err != nil {
		return false, err
	}
	for _, scope := range scopes {
		cancelled, err := q.cancel(ctx, scope, "publish_id", id)
		if !cancelled && err == nil && messageID.MatchString(id) {
			// Cancelling by nsqd's id needs a further permission, so it is not tried blindly.
			var found *FoundJob[T]
			if found, err = q.find(ctx, scope, "id", id); found != nil {
				cancelled, err = q.cancel(ctx, scope, "id", id)
			}
		}
		if cancelled || err != nil {
			return cancelled, err
		}
	}
	return false, nil
}

type messageStatus struct {
	Stored   bool    `json:"stored"`
	Body     []byte  `json:"body_base64"`
	Headers  Headers `json:"headers"`
	Channels []struct {
		State     State  `json:"state"`
		Completed bool   `json:"completed"`
		Attempts  int    `json:"attempts"`
		Due       int64  `json:"due"`
		Error     string `json:"error"`
		Record    struct {
			Outcome string `json:"outcome"`
		} `json:"record"`
	} `json:"channels"`
}

// find returns nil if the job is unknown.
func (q *Queue[T]) find(ctx context.Context, scope *node, by, id string) (*FoundJob[T], error) {
	query := q.messageQuery(scope, by, id)
	query.Set("channel", q.channel)
	query.Set("max_bytes", strconv.Itoa(maxBodyBytes))
	var status messageStatus
	err := q.ask(ctx, scope, q.client.requestTimeout, func(ctx context.Context, n *node) error {
		return n.sendJSON(ctx, "GET", "/message", query, nil, &status)
	})
	if err != nil || !status.Stored && len(status.Channels) == 0 {
		return nil, err
	}
	job := &FoundJob[T]{ID: id, State: Waiting, Name: status.Headers["name"], Key: status.Headers["##key"]}
	if data := new(T); json.Unmarshal(status.Body, data) == nil {
		job.Data = data
	}
	if len(status.Channels) == 0 {
		return job, nil // it waits in its topic, which may be paused
	}
	own := status.Channels[0]
	job.Attempts, job.Error = own.Attempts, own.Error
	job.Completed = own.Completed || own.Record.Outcome == "completed"
	switch {
	case !slices.Contains([]string{"", "completed", "unknown"}, own.Record.Outcome):
		job.State = State(own.Record.Outcome)
	case own.State == "deferred":
		job.State, job.Due = Delayed, time.UnixMilli(own.Due)
	case own.State == "in_flight":
		job.State = Running
	default:
		job.State = own.State
	}
	return job, nil
}

func (q *Queue[T]) cancel(ctx context.Context, scope *node, by, id string) (bool, error) {
	var reply struct {
		Cancelled []string `json:"cancelled"`
	}
	var doubt error
	// nsqd may wait for a silent node, and giving up would leave the outcome in doubt.
	err := q.ask(ctx, scope, 3*q.client.requestTimeout, func(ctx context.Context, n *node) error {
		err := n.sendJSON(ctx, "POST", "/message/cancel", q.messageQuery(scope, by, id), nil, &reply)
		hadNoEffect := hasCode(err, "UNREACHABLE", "INCOMPLETE", "UPGRADE_PENDING", "TOO_MANY_ATTEMPTS")
		if errors.Is(err, ErrUnavailable) && !hadNoEffect {
			doubt = err
		}
		return err
	})
	cancelled := slices.Contains(reply.Cancelled, q.channel)
	if err != nil || cancelled || doubt == nil {
		return cancelled, err
	}
	detail := "the job is not waiting, but it is unknown whether this call has cancelled it, after "
	return false, &Error{Code: "OUTCOME_UNKNOWN", Detail: detail + doubt.Error(), temporary: true}
}

// ask makes a call about one message. It is no error if nsqd does not know the message.
func (q *Queue[T]) ask(ctx context.Context, scope *node, timeout time.Duration, send attempt) error {
	err := q.client.callWith(ctx, scope, timeout, q.whileDeclared(send))
	if hasCode(err, "MESSAGE_NOT_FOUND") {
		return nil
	}
	return err
}

func (q *Queue[T]) messageQuery(scope *node, by, id string) url.Values {
	query := url.Values{"topic": {q.topic}, by: {id}}
	if scope == nil {
		query.Set("cluster", "true")
	}
	return query
}
