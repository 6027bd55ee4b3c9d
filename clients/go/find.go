package tsq

import (
	"cmp"
	"context"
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

// InOutbox is the state of a job that the relay has yet to publish. Only [Queue.FindTx] reports it.
const InOutbox State = "outbox"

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
// For a job that may still be in the outbox, use [Queue.FindTx].
func (q *Queue[T]) Find(ctx context.Context, id string) (*FoundJob[T], error) {
	if err := q.checkByID(ctx, id); err != nil {
		return nil, err
	}
	scopes, err := q.client.scopes(ctx)
	if err != nil {
		return nil, err
	}
	var ended []*messageStatus
	var failure error
	for _, scope := range scopes {
		status, err := q.status(ctx, scope, "publish_id", id)
		if status == nil && err == nil && messageID.MatchString(id) {
			status, err = q.status(ctx, scope, "id", id)
		}
		switch {
		case errors.Is(err, ErrUnavailable):
			failure = cmp.Or(failure, err) // it does not matter if another node has the job pending
		case err != nil:
			return nil, err
		case status != nil && status.isPending():
			return foundJob[T](id, status), nil
		case status != nil:
			ended = append(ended, status)
		}
	}
	if failure != nil || len(ended) == 0 {
		return nil, cmp.Or(failure, ErrNotFound)
	}
	return foundJob[T](id, mergeEnded(ended)), nil
}

// Cancel removes a waiting or delayed job. It returns false if there is none; [Queue.Find] tells why.
// For a job that may still be in the outbox, use [Queue.CancelTx].
func (q *Queue[T]) Cancel(ctx context.Context, id string) (bool, error) {
	if err := q.checkByID(ctx, id); err != nil {
		return false, err
	}
	scopes, err := q.client.scopes(ctx)
	if err != nil {
		return false, err
	}
	var failure error
	for i, scope := range scopes {
		cancelled, err := q.cancel(ctx, scope, "publish_id", id)
		if !cancelled && err == nil && messageID.MatchString(id) {
			// Cancelling by nsqd's id needs a further permission, so it is not tried blindly.
			var status *messageStatus
			if status, err = q.status(ctx, scope, "id", id); status != nil {
				cancelled, err = q.cancel(ctx, scope, "id", id)
			}
		}
		switch {
		case errors.Is(err, ErrUnavailable):
			failure = cmp.Or(failure, err) // it does not matter if another node has the job
		case err != nil:
			return false, err
		case cancelled:
			q.cancelCopies(ctx, scopes[i+1:], id)
			return true, nil
		}
	}
	return false, failure
}

// cancelCopies is for nodes without replication, where an add that was repeated at another node is
// stored on both. The job has been found, so each node gets one attempt, and its failure is only logged.
func (q *Queue[T]) cancelCopies(ctx context.Context, nodes []*node, id string) {
	for _, n := range nodes {
		_ = n.try(ctx, q.client.requestTimeout, func(ctx context.Context, n *node) error {
			_, err := n.send(ctx, "POST", "/message/cancel", q.messageQuery("publish_id", id), nil)
			return err
		})
	}
}

// status returns nil if the job is unknown.
func (q *Queue[T]) status(ctx context.Context, scope *node, by, id string) (*messageStatus, error) {
	query := q.messageQuery(by, id)
	query.Set("channel", q.channel)
	query.Set("max_bytes", strconv.Itoa(maxBodyBytes))
	return q.lookUp(ctx, scope, query)
}

func (q *Queue[T]) lookUp(ctx context.Context, scope *node, query url.Values) (*messageStatus, error) {
	var status messageStatus
	err := q.ask(ctx, scope, q.client.requestTimeout, func(ctx context.Context, n *node) error {
		return n.sendJSON(ctx, "GET", "/message", inScope(query, scope, n), nil, &status)
	})
	if err != nil || !status.Stored && len(status.Channels) == 0 {
		return nil, err
	}
	return &status, nil
}

func (q *Queue[T]) cancel(ctx context.Context, scope *node, by, id string) (bool, error) {
	var reply struct {
		Cancelled []string `json:"cancelled"`
	}
	var doubt error
	// nsqd may wait for a silent node, and giving up would leave the outcome in doubt.
	err := q.ask(ctx, scope, 3*q.client.requestTimeout, func(ctx context.Context, n *node) error {
		err := n.sendJSON(ctx, "POST", "/message/cancel", inScope(q.messageQuery(by, id), scope, n), nil, &reply)
		hadNoEffect := hasCode(err, CodeUnreachable, "HTTP_404", "INCOMPLETE", "TOO_MANY_ATTEMPTS")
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
	return false, &Error{Code: CodeOutcomeUnknown, Detail: detail + doubt.Error(), temporary: true}
}

// ask makes a call about one message. It is no error if nsqd does not know the message.
func (q *Queue[T]) ask(ctx context.Context, scope *node, timeout time.Duration, send attempt) error {
	err := q.client.callWith(ctx, scope, timeout, q.whileDeclared(send))
	if hasCode(err, "MESSAGE_NOT_FOUND") {
		return nil
	}
	return err
}

func (q *Queue[T]) messageQuery(by, id string) url.Values {
	return url.Values{"topic": {q.topic}, by: {id}}
}

// inScope lets a node answer for its cluster, unless the call is about that very node.
func inScope(query url.Values, scope, n *node) url.Values {
	if query.Del("cluster"); n != scope {
		query.Set("cluster", "true")
	}
	return query
}
