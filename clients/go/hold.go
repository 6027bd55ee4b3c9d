package tsq

// A hold stops a channel's deliveries for a while, through the setting hold_until.

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// maxHold is the longest duration that nsqd reads. A longer one mostly comes from a Unix time.
	maxHold = 10 * year
	// holdLead is how long before the end of its hold a job is due, so that it runs first.
	holdLead = time.Second
)

// A hold without a time ends the current one.
type hold struct {
	until time.Time
	// isDuration means that the time comes from this machine's clock, so nsqd should correct it.
	isDuration bool
}

func holdFor(delay time.Duration) (hold, error) {
	if delay > maxHold {
		return hold{}, fmt.Errorf("tsq: the delay of a hold must be at most 10 years, but is %s; a time.Duration needs no further unit", delay)
	}
	return hold{until: time.Now().Add(max(delay, 0)), isDuration: true}, nil
}

// Hold lets no worker start a job for this long. Running jobs continue, and an earlier hold that
// lasts longer stays in effect.
func (q *Queue[T]) Hold(ctx context.Context, delay time.Duration) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	q.client.warnIfBare("the delay of Hold", delay)
	h, err := holdFor(delay)
	if err != nil {
		return err
	}
	return q.client.setHold(ctx, q.source(nil), h)
}

// HoldUntil is like [Queue.Hold], until a time by nsqd's clock.
func (q *Queue[T]) HoldUntil(ctx context.Context, until time.Time) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	if time.Until(until).Abs() > farOff {
		const advice = "use time.Unix for seconds and time.UnixMilli for milliseconds since 1970, and EndHold to end a hold"
		return fmt.Errorf("tsq: the time of HoldUntil is %s, decades from now; %s", until.Format(time.RFC3339), advice)
	}
	return q.client.setHold(ctx, q.source(nil), hold{until: until})
}

// EndHold ends a hold. It fails with [CodeHeldByOperator] while an operator's hold lasts.
func (q *Queue[T]) EndHold(ctx context.Context) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	return q.client.setHold(ctx, q.source(nil), hold{})
}

// setHold asks all nodes at once, so that a silent one delays no other.
func (c *Client) setHold(ctx context.Context, of source, h hold) error {
	scopes, err := c.scopes(ctx)
	if err != nil {
		return err
	}
	send := func(ctx context.Context, n *node) error { return c.declareHold(ctx, n, of, h) }
	if of.isQueue { // only the goroutine that polls may declare any other channel
		send = of.whileDeclared(send)
	}
	results := make(chan error)
	for _, scope := range scopes {
		go func() { results <- c.call(ctx, scope, send) }()
	}
	for range scopes {
		err = errors.Join(err, <-results)
	}
	return err
}

func (c *Client) declareHold(ctx context.Context, n *node, of source, h hold) error {
	query, settings := channelQuery(of.topic, of.channel), Settings{"hold_until": nil}
	if !h.until.IsZero() {
		settings["hold_until"] = h.until.UTC().Format("2006-01-02T15:04:05.000Z")
	}
	if h.isDuration {
		query.Set("hold_for", formatDuration(max(time.Until(h.until), 0)))
	}
	reply, err := c.declare(ctx, n, query, declaration{Settings: settings})
	if err != nil || !h.until.IsZero() {
		return err
	}
	effective, _ := reply.Settings["hold_until"].(string)
	if until, _ := time.Parse(time.RFC3339, effective); until.After(time.Now()) { // zero for "off"
		return &Error{Code: CodeHeldByOperator, Detail: "the hold is not changed: an operator has set hold_until=" + effective}
	}
	return nil
}

// beginHold is for a handler's [HoldQueue]. The worker asks for no job until nsqd has the hold. It
// waits only briefly for a stopped node, whose jobs will ask for a hold themselves.
func (w *worker) beginHold(delay time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.holds++
	go func() {
		ctx, cancel := context.WithTimeout(w.requests, w.client.requestTimeout)
		defer cancel()
		h, err := holdFor(delay)
		if err == nil {
			err = w.client.setHold(ctx, w.source, h)
		}
		if err != nil {
			w.log.Error("tsq: cannot hold the queue", "error", err)
		}
		w.mu.Lock()
		defer w.mu.Unlock()
		w.holds--
		w.notify()
	}()
}
