package tsq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// ConsumeOptions are the options of a [Consumer].
type ConsumeOptions struct {
	// Concurrency is how many handlers run at a time; 1 by default.
	Concurrency int
	// ShutdownTimeout is as in [WorkOptions].
	ShutdownTimeout time.Duration
	// From is where the channel begins if it does not exist yet: "beginning", a duration such as
	// "2h", a time in RFC 3339, or a message id.
	From string
}

// Consumer consumes a channel, and can be watched and controlled meanwhile. It is safe for concurrent use.
type Consumer struct {
	client         *Client
	topic, channel string
	handler        Handler
	size           int // how many messages a call of the application's handler takes
	isBatched      bool
	invalid        error // for Run to return

	mu       sync.Mutex
	options  ConsumeOptions
	isPaused bool
	isActive bool    // during Run
	worker   *worker // nil unless it runs
}

var errNoConsumer = errors.New("tsq: the consumer is nil or empty; make it with Topic.Consumer")

// Run consumes until ctx ends, and returns nil when the running handlers have ended too. It creates
// a missing channel. It returns an error if nsqd refuses its first request, and waits for an nsqd that is down.
func (c *Consumer) Run(ctx context.Context) error {
	if c == nil || c.handler == nil {
		return errNoConsumer
	}
	if err := cmp.Or(c.invalid, c.client.check(ctx)); err != nil {
		return err
	}
	c.mu.Lock()
	wasActive, options := c.isActive, c.options
	c.isActive = true
	c.mu.Unlock()
	if wasActive {
		return errors.New("tsq: the consumer already runs; for more handlers at a time, call SetConcurrency")
	}
	defer c.change(func() { c.worker, c.isActive = nil, false })
	from := c.client.eventSource(c.topic, c.channel, options.From)
	from.isBatched = c.isBatched
	from.onStart = func(w *worker) { c.change(func() { c.worker = w }) }
	return explainName(c.client.work(ctx, from, c.handler, WorkOptions{ShutdownTimeout: options.ShutdownTimeout}), c.topic, c.channel)
}

// Connected reports whether the consumer runs, and nsqd has answered its latest request. Its channel
// then exists. It sends no request, so it suits a health probe.
func (c *Consumer) Connected() bool {
	if c == nil {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	w := c.worker
	// A worker without a free slot learns of a failure from its renewals.
	return w != nil && w.hasAnswer.Load() && !w.isStopping() &&
		slices.ContainsFunc(c.client.nodes, func(n *node) bool { return !n.failing.Load() })
}

// Pause takes no more events until [Consumer.Resume]. Running handlers and other consumers continue.
func (c *Consumer) Pause() { c.change(func() { c.isPaused = true }) }

// Resume ends a pause.
func (c *Consumer) Resume() { c.change(func() { c.isPaused = false }) }

// SetConcurrency changes how many handlers run at a time. Lowering it stops no running handler.
func (c *Consumer) SetConcurrency(count int) error {
	if c == nil || c.handler == nil {
		return errNoConsumer
	}
	if err := c.checkConcurrency(count); err != nil {
		return err
	}
	c.change(func() { c.options.Concurrency = count })
	return nil
}

func (c *Consumer) checkConcurrency(count int) error {
	if limit := maxConcurrency / c.size; count < 1 || count > limit {
		return fmt.Errorf("tsq: Concurrency must be from 1 to %d, since a consumer holds up to %d events, but is %d", limit, maxConcurrency, count)
	}
	return nil
}

func (c *Consumer) concurrency() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return cmp.Or(c.options.Concurrency, 1)
}

// change makes a change under the lock, and passes the outcome on to the worker.
func (c *Consumer) change(apply func()) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if apply(); c.worker != nil {
		c.worker.control(c.size*cmp.Or(c.options.Concurrency, 1), c.isPaused)
	}
}
