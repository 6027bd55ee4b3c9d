package tsq

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

var (
	errLeaseEnded = errors.New("its lease had ended")
	errTooLong    = errors.New("the handler ran longer than max_run_time")
)

// A lease is a message, from its arrival until nsqd has confirmed the response.
type lease struct {
	message   Message // belongs to the handler
	id, token string
	node      *node
	renewedAt time.Time // guarded by the worker's mutex
	// The handler's context. nsqd may honour the token after it has ended, as after nsqd's restart.
	ctx    context.Context
	cancel context.CancelCauseFunc
}

// limitRun enforces a max_run_time that is shorter than the lease, which nsqd leaves to the worker.
func (l *lease) limitRun(limit time.Duration) {
	ctx, release := context.WithTimeoutCause(l.ctx, limit, ErrLeaseLost)
	cancel := l.cancel
	l.ctx = ctx
	l.cancel = func(cause error) {
		cancel(cause)
		release()
	}
}

// A response is a request to one of the routes that take tokens.
type response struct {
	path     string
	isRepeat bool
	Tokens   []string `json:"tokens"`
	Delay    string   `json:"delay,omitempty"`
	Error    string   `json:"error,omitempty"`
	Stack    string   `json:"stack,omitempty"`
}

var (
	finish   = response{path: "/finish"}
	giveBack = response{path: "/postpone"}
)

type tokenResult struct {
	Outcome string `json:"outcome"`
}

func (w *worker) responseTo(l *lease, err error, stack string) response {
	var delay postponement
	switch {
	case errors.Is(l.ctx.Err(), context.DeadlineExceeded):
		err = errTooLong
	case errors.As(err, &delay):
		return response{path: "/postpone", Delay: formatDuration(time.Duration(delay))}
	case l.ctx.Err() != nil:
		return giveBack // the handler was told to stop, so the job has neither failed nor succeeded
	case err == nil:
		return finish
	}
	r := response{path: "/requeue", Error: fmt.Sprintf("%.1024s", err.Error()), Stack: fmt.Sprintf("%.4096s", stack)}
	if errors.As(err, &rejection{}) {
		r.path = "/reject"
	}
	log := w.log
	if stack != "" {
		log = log.With("stack", stack)
	}
	log.Error("tsq: a handler has failed", "id", l.id, "error", err)
	return r
}

// respondAll sends a response for each of some leases that have no slot.
func (w *worker) respondAll(leases []*lease, r response) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.busy += len(leases)
	for _, l := range leases {
		l.cancel(nil)
		go w.respond(l, r)
	}
}

// respond sends a response, and then frees the lease's slot.
func (w *worker) respond(l *lease, r response) {
	r.Tokens = []string{l.token}
	if err := w.confirm(l.node, r); err != nil {
		w.warnUnconfirmed(l, err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.held, l)
	w.busy--
	w.notify()
}

// confirm repeats a response until nsqd confirms it.
func (w *worker) confirm(origin *node, r response) error {
	began := time.Now()
	for failures := 0; ; failures++ {
		results, err := w.sendTokens(w.values, origin, r)
		if err == nil {
			// A repeat gets "lost" also if the earlier request was applied.
			if r.isRepeat || outcomeAt(results, 0) == "ok" {
				return nil
			}
			return errLeaseEnded
		}
		limit := 10 * w.client.lease
		if w.running.Err() != nil || hasCode(err, "WRONG_NODE") {
			limit = w.client.lease
		}
		if strings.HasPrefix(asError(err).Code, "INVALID") || time.Since(began) > limit {
			return err
		}
		r.isRepeat = true
		time.Sleep(w.client.pause(failures))
	}
}

func (w *worker) warnUnconfirmed(l *lease, reason error) {
	w.log.Warn("tsq: a job may run again", "id", l.id, "reason", reason)
}

// keepRenewing lets no renewal wait for an earlier one, which may have gone to a silent node.
func (w *worker) keepRenewing(ctx context.Context) {
	c := w.client
	for sleep(ctx, c.interval); ctx.Err() == nil; sleep(ctx, c.interval) {
		due := map[*node][]*lease{}
		w.mu.Lock()
		for l := range w.held {
			age := time.Since(l.renewedAt)
			if age >= c.lease-c.interval {
				w.lose(l, "nsqd has not confirmed its renewals")
			}
			if age >= c.interval/2 {
				due[l.node] = append(due[l.node], l)
			}
		}
		w.mu.Unlock()
		for origin, leases := range due {
			go w.renew(ctx, origin, leases)
		}
	}
}

func (w *worker) renew(ctx context.Context, origin *node, leases []*lease) {
	sentAt := time.Now()
	results, err := w.sendTokens(ctx, origin, response{path: "/extend", Tokens: tokensOf(leases)})
	if err != nil && !errors.Is(err, ErrUnavailable) {
		w.log.Error("tsq: cannot renew leases", "error", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, l := range leases {
		switch outcome := outcomeAt(results, i); {
		case outcome == "ok" && sentAt.After(l.renewedAt):
			l.renewedAt = sentAt
		case outcome == "lost":
			delete(w.held, l)
			w.lose(l, "it has expired or reached max_run_time, or its message is gone")
		}
	}
}

func (w *worker) lose(l *lease, reason string) {
	if l.ctx.Err() == nil {
		w.log.Warn("tsq: lease lost", "id", l.id, "reason", reason)
		l.cancel(ErrLeaseLost)
	}
}

// sendTokens prefers the node that the tokens came from. It may return results with an error.
func (w *worker) sendTokens(ctx context.Context, origin *node, r response) ([]tokenResult, error) {
	var reply struct {
		Results []tokenResult `json:"results"`
	}
	err := w.client.pick(origin).try(ctx, w.client.requestTimeout, func(ctx context.Context, n *node) error {
		return n.sendJSON(ctx, "POST", r.path, nil, r, &reply)
	})
	if err != nil {
		return asError(err).results, err
	}
	return reply.Results, nil
}

func tokensOf(leases []*lease) []string {
	tokens := make([]string, len(leases))
	for i, l := range leases {
		tokens[i] = l.token
	}
	return tokens
}

func outcomeAt(results []tokenResult, i int) string {
	if i >= len(results) {
		return ""
	}
	return results[i].Outcome
}
