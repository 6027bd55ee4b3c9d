package tsq

// To the worker, each event of a batch has a handler of its own, which waits for the batch. Leases,
// limits, responses and logs are therefore those of single events.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	maxBatchWait = time.Minute
	// maxWaitAlone is half of the shortest max_run_time. After it, an event that must run alone is postponed.
	maxWaitAlone = 500 * time.Millisecond
	// After failuresBeforeSingles failed calls in a row, single events are tried. One bad event causes two.
	failuresBeforeSingles = 3
	// These failed calls in a row count as an outage, which is less likely once a part has succeeded.
	outageFailures, outageFailuresAfterSuccess = 11, 32
)

// BatchOptions are the options of [Topic.BatchConsumer].
type BatchOptions struct {
	// Size is the most events in a batch; 100 by default.
	Size int
	// Wait is how long the first event of a batch waits for it to fill; 100 ms by default, and up to a minute.
	Wait time.Duration
	// Concurrency is how many batches run at a time; 1 by default. Together they hold up to 1,000 events.
	Concurrency int
	// ShutdownTimeout and From are as in [ConsumeOptions].
	ShutdownTimeout time.Duration
	From            string
}

// BatchErrors is an error of a batch's handler that settles single events, by their index in the call.
// Each error means what it would from the handler of one event. The other events are finished.
type BatchErrors map[int]error

func (e BatchErrors) Error() string { return fmt.Sprintf("%d events of a batch have failed", len(e)) }

// BatchConsumer is like [Topic.Consumer], with a handler that gets several events at once. With
// order_by, a batch has at most one event of each key. The options may be nil.
//
// The handler may return [BatchErrors]. [Postpone] postpones the whole batch. After any other error
// the handler is called again with parts of the batch, until the bad events fail alone, so it must
// be safe to repeat. Its context ends once that of each event has ended.
func (t *Topic[T]) BatchConsumer(channel string, handler func(context.Context, []*Event[T]) error, options *BatchOptions) *Consumer {
	given := orZero(options)
	size, wait := cmp.Or(given.Size, 100), cmp.Or(given.Wait, 100*time.Millisecond)
	c := t.newConsumer(channel, handler == nil, ConsumeOptions{given.Concurrency, given.ShutdownTimeout, given.From}, max(size, 1))
	if size < 1 || size > maxConcurrency {
		c.invalid = fmt.Errorf("tsq: Size must be from 1 to %d, but is %d", maxConcurrency, size)
	} else if wait < time.Millisecond || wait > maxBatchWait || isBare(wait) {
		c.invalid = fmt.Errorf("tsq: Wait must be from 1ms to 1m, but is %s", shown(wait))
	}
	c.isBatched = true
	c.handler = (&batcher[T]{consumer: c, handler: handler, wait: wait}).handle
	return c
}

type member[T any] struct {
	ctx     context.Context
	event   *Event[T]
	due     time.Time
	outcome chan error
}

func (m *member[T]) wouldDieOf(err error) bool {
	return leaseOf(m.ctx).isLastAttempt || errors.As(err, &rejection{})
}

type batcher[T any] struct {
	consumer *Consumer
	handler  func(context.Context, []*Event[T]) error
	wait     time.Duration

	mu      sync.Mutex
	waiting []*member[T]
	alone   []*member[T] // those on their last retry, since another event may have hung each of their batches
	running int
	timer   *time.Timer
}

// handle waits for a running call even if ctx has ended, since a response lets the key's next event go.
func (b *batcher[T]) handle(ctx context.Context, message *Message) error {
	event, err := decodeEvent[T](message)
	if err != nil {
		return err
	}
	m := &member[T]{ctx, event, time.Now().Add(b.wait), make(chan error, 1)}
	if leaseOf(ctx).isLastAttempt && message.Attempts > 1 {
		return b.handleAlone(m)
	}
	b.update(func() { b.waiting = append(b.waiting, m) })
	select {
	case err := <-m.outcome:
		return err
	case <-Stopping(ctx):
		b.update(func() { m.due = time.Time{} })
		return <-m.outcome
	}
}

func (b *batcher[T]) handleAlone(m *member[T]) error {
	b.update(func() { b.alone = append(b.alone, m) })
	defer time.AfterFunc(maxWaitAlone, func() {
		b.update(func() {
			if i := slices.Index(b.alone, m); i >= 0 {
				b.alone = slices.Delete(b.alone, i, i+1)
				m.outcome <- Postpone(maxWaitAlone)
			}
		})
	}).Stop()
	return <-m.outcome
}

// update makes a change under the lock, and starts the batches that are full or due.
func (b *batcher[T]) update(change func()) {
	size, concurrency := b.consumer.size, b.consumer.concurrency()
	b.mu.Lock()
	defer b.mu.Unlock()
	change()
	for ; len(b.alone) > 0 && b.running < concurrency; b.running++ {
		go b.run([]*member[T]{b.alone[0]})
		b.alone = b.alone[1:]
	}
	for len(b.waiting) > 0 && b.running < concurrency {
		if left := time.Until(b.waiting[0].due); len(b.waiting) < size && left > 0 {
			if b.timer == nil {
				b.timer = time.AfterFunc(left, func() { b.update(func() { b.timer = nil }) })
			}
			return
		}
		count := min(size, len(b.waiting))
		go b.run(b.waiting[:count:count])
		b.waiting = b.waiting[count:]
		b.running++
	}
}

func (b *batcher[T]) run(batch []*member[T]) {
	ctx, cancel := context.WithCancelCause(workerOf(batch[0].ctx).values)
	defer cancel(nil)
	// A call that hangs beyond its events' limits makes room for the next batch.
	release := sync.OnceFunc(func() { b.update(func() { b.running-- }) })
	defer release()
	var ended atomic.Int32
	messages := make([]*Message, len(batch))
	for i, m := range batch {
		messages[i] = &m.event.Message
		defer context.AfterFunc(m.ctx, func() {
			if int(ended.Add(1)) == len(batch) {
				cancel(context.Cause(m.ctx))
				release()
			}
		})()
	}
	_ = b.consumer.client.traceProcess(ctx, messages, true, func(ctx context.Context) error { return b.search(ctx, batch) }) // each member has its outcome
}

// search settles each member, and returns the last failure that counts. A failed part is halved. If
// calls keep failing, single events drawn at random tell many bad events from an outage, in which the
// rest fail without being tried. That is an estimate, so an event that would become a dead letter is still tried.
func (b *batcher[T]) search(ctx context.Context, batch []*member[T]) (counted error) {
	failures, limit := 0, outageFailures
	for parts := [][]*member[T]{batch}; len(parts) > 0; {
		var part []*member[T]
		for _, m := range parts[0] {
			if m.ctx.Err() != nil {
				m.outcome <- context.Cause(m.ctx)
			} else {
				part = append(part, m)
			}
		}
		if parts = parts[1:]; len(part) == 0 {
			continue
		}
		if failures >= failuresBeforeSingles && len(part) > 1 {
			i := rand.N(len(part))
			part, parts = part[i:i+1], append(parts, slices.Concat(part[:i], part[i+1:]))
		}
		err := b.call(ctx, part)
		var each BatchErrors
		if err == nil || errors.As(err, &each) && each.fits(len(part)) {
			failures, limit = 0, outageFailuresAfterSuccess
			for i, m := range part {
				m.outcome <- each[i]
			}
			continue
		}
		if each != nil {
			err = fmt.Errorf("the handler's BatchErrors has an index outside its %d events", len(part))
		}
		isPostponed := errors.As(err, new(postponement))
		if failures++; failures >= limit || isPostponed {
			var spared []*member[T]
			for _, m := range slices.Concat(parts...) {
				if !isPostponed && m.wouldDieOf(err) {
					spared = append(spared, m)
				} else {
					part = append(part, m)
				}
			}
			parts = [][]*member[T]{spared}
		} else if middle := (len(part) + 1) / 2; len(part) > 1 {
			parts = append(parts, part[:middle], part[middle:])
			continue
		}
		counted = err
		for _, m := range part {
			m.outcome <- err
		}
	}
	return counted
}

func (e BatchErrors) fits(count int) bool {
	for i := range e {
		if i < 0 || i >= count {
			return false
		}
	}
	return true
}

// call has a goroutine of its own, since the handler may call runtime.Goexit.
func (b *batcher[T]) call(ctx context.Context, part []*member[T]) error {
	events := make([]*Event[T], len(part))
	for i, m := range part {
		events[i] = m.event
	}
	result := make(chan error, 2)
	go func() {
		var hasReturned bool
		defer func() {
			if !hasReturned {
				result <- fmt.Errorf("panic: %v\n%s", recover(), debug.Stack())
			}
		}()
		result <- b.handler(ctx, events)
		hasReturned = true
	}()
	return <-result
}
