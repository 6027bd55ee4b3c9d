package tsq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// maxConcurrency is the most messages that nsqd puts in one response, and the most tokens that
	// it takes in one request.
	maxConcurrency = 1000
	// linger is how long the next request waits for the handlers of a batch, to finish their
	// messages with it. A message that succeeds later waits as long for others.
	linger = time.Millisecond
	// backlogLinger replaces that second wait while there is a backlog, since the open request is
	// then about to return.
	backlogLinger = 20 * time.Millisecond
	// gatherTime is how long the finishes of a backlog's quick jobs gather, so that they share one
	// checkpoint. They would wait about as long for the previous sync, if the topic had syncs.
	gatherTime = 2 * time.Millisecond
	// maxGathered is how many finishes end that wait early.
	maxGathered = 100
	// maxUnconfirmed is how many responses may wait for a sync without taking a slot.
	maxUnconfirmed = 1000
	// maxFinishRequests is for each node. While one waits for a sync, the other can join the next sync.
	maxFinishRequests = 2
	// cleanupTime is how long handlers have to return once ShutdownTimeout has cancelled them.
	cleanupTime = time.Second
)

var errNoHandler = errors.New("tsq: the handler is nil")

// WorkOptions are the options of a worker.
type WorkOptions struct {
	// Concurrency is how many handlers run at a time: 1 by default, and up to 1,000.
	Concurrency int
	// ShutdownTimeout is how long running handlers may continue after the worker's context has
	// ended; without a limit by default. Their contexts are then cancelled with [ErrShutdown], and
	// within a second their jobs go back to the queue, without using an attempt.
	ShutdownTimeout time.Duration
}

// A source is the channel that a worker consumes.
type source struct {
	topic, channel string
	isQueue        bool
	// whileDeclared declares the channel before an address is first used, and again after a deletion.
	whileDeclared func(attempt) attempt
	*finishRules
	// dataType is what every job is decoded as, or nil if that depends on its name.
	dataType reflect.Type
	// isBatched says that the handler only waits for a batch, which has a span of its own.
	isBatched bool
	// onStart may be nil. It gets the worker before its first request.
	onStart func(*worker)
}

// A worker asks for as many messages as it has free slots, with one request at a time.
//
// A message's slot is free when its handler has ended. Its response is sent beside the next request,
// so that no slot is idle while nsqd syncs or replicates it.
//
// If nsqd confirms at once, messages that succeed are instead finished by its next request,
// so a busy worker needs one request per batch. If that request does not come soon, they are finished
// together by one of their own. In a backlog they may wait for a later one; see mayGather. Each response then keeps its slots until nsqd confirms it or says
// that it is unsaved.
type worker struct {
	source
	client    *Client
	log       *slog.Logger
	clientID  string
	handler   Handler
	running   context.Context // ends when the worker is to stop
	requests  context.Context // ends when it gives up on nsqd
	values    context.Context // for the handlers; never ends
	inbox     chan *lease
	changed   chan struct{}
	hasAnswer atomic.Bool  // whether the latest /receive has succeeded
	runLimit  atomic.Int64 // max_run_time as a Duration, or 0 if the channel has none

	lastCount int // how many messages the latest /receive brought; only for the goroutine that polls

	scopeWarning, nameWarning sync.Once

	mu            sync.Mutex
	concurrency   int
	servers       int // the goroutines that run handlers
	isPaused      bool
	held          map[*lease]struct{} // the leases to renew
	runs          map[*lease]struct{} // the leases whose handlers are waited for
	busy          int                 // the jobs that run, or whose responses are being sent
	unsaved       int                 // how many of those are free again, since nsqd has applied the response
	abandoned     int                 // the handlers that still run, but have no slot
	holds         int                 // the holds on their way to nsqd
	batch         int                 // the number of the last batch
	batchRuns     int                 // how many of runs are from that batch
	isLingering   bool                // whether the next request is only waiting for them
	hasBacklog    bool                // whether that batch was full
	finished      []*lease            // the leases that the next request will finish
	finishedAt    time.Time           // when the first of them succeeded
	gathered      map[*node][]*lease  // the leases that the next /finish to a node will finish
	finishing     map[*node]int       // how many of those requests are under way
	sendsProgress map[*node]bool      // see keepSendingProgress
	flushTimer    *time.Timer         // finishes them if it does not come
}

func (c *Client) work(ctx context.Context, from source, handler Handler, options WorkOptions) error {
	concurrency := cmp.Or(options.Concurrency, 1)
	if concurrency < 1 || concurrency > maxConcurrency {
		return fmt.Errorf("tsq: Concurrency must be from 1 to %d, but is %d", maxConcurrency, concurrency)
	}
	if options.ShutdownTimeout != 0 && options.ShutdownTimeout < time.Millisecond {
		return fmt.Errorf("tsq: ShutdownTimeout must be 0 for no limit, or at least 1ms, but is %s", shown(options.ShutdownTimeout))
	}
	c.warnIfBare("ShutdownTimeout", options.ShutdownTimeout)
	values := context.WithoutCancel(ctx)
	requests, giveUp := context.WithCancel(context.WithValue(values, workerIDKey{}, randomID()))
	defer giveUp()
	host, _ := os.Hostname() // only a label in statistics
	w := &worker{
		source:        from,
		client:        c,
		log:           c.log.With("topic", from.topic),
		clientID:      fmt.Sprintf("%.50s-%d", host, os.Getpid()),
		handler:       handler,
		running:       ctx,
		requests:      requests,
		inbox:         make(chan *lease, maxConcurrency),
		changed:       make(chan struct{}, 1),
		held:          map[*lease]struct{}{},
		runs:          map[*lease]struct{}{},
		gathered:      map[*node][]*lease{},
		finishing:     map[*node]int{},
		sendsProgress: map[*node]bool{},
	}
	if !from.isQueue {
		w.log = w.log.With("channel", from.channel) // with an id, that finds a dead letter
	}
	if c.tracing != nil && !from.isBatched {
		w.handler = c.traced(handler)
	}
	w.values = context.WithValue(values, workerKey{}, w)
	c.workers.Store(w, true)
	defer c.workers.Delete(w)
	w.warnOfOtherTypes()
	defer close(w.inbox)
	if w.control(concurrency, false); from.onStart != nil {
		from.onStart(w)
	}
	go w.keepRenewing()
	defer context.AfterFunc(ctx, func() { w.shutDown(options.ShutdownTimeout, giveUp) })()

	err := w.poll()
	w.until(nil, func() bool { return w.busy == 0 && w.holds == 0 && len(w.finished) == 0 })
	return err
}

// control sets the number of slots, and whether the worker takes messages.
func (w *worker) control(concurrency int, isPaused bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.concurrency, w.isPaused = concurrency, isPaused
	for ; w.servers < concurrency; w.servers++ {
		go w.serve()
	}
	w.notify()
}

// shutDown runs beside the worker's last jobs. Its waits end early when the worker has returned.
func (w *worker) shutDown(timeout time.Duration, giveUp func()) {
	w.notify()
	w.renewOlderThan(0) // tells nsqd that a kill would be no crash
	if timeout == 0 {
		return
	}
	sleep(w.requests, timeout)
	w.forEachRun(func(l *lease) {
		w.log.Warn("tsq: interrupting a job at ShutdownTimeout", "id", l.id)
		l.cancel(ErrShutdown)
	})
	sleep(w.requests, cleanupTime)
	w.forEachRun(func(l *lease) { w.abandon(l, interrupted) })
	sleep(w.requests, w.client.requestTimeout)
	giveUp()
}

func (w *worker) isStopping() bool { return w.running.Err() != nil }

func (w *worker) poll() error {
	c := w.client
	n := c.nodes[0]
	var (
		hasReceived          bool
		failures, emptyPolls int
		moveAt               time.Time
	)
	for {
		w.until(nil, func() bool { return w.freeSlots() > 0 || len(w.finished) > 0 || w.isStopping() })
		if w.isStopping() {
			w.takeFinished(nil)
			return nil
		}
		n = c.pick(n)
		finished, free, areGathering := w.takeFinished(n)
		if free == 0 {
			continue
		}
		// In a local topic each node has its own messages, so wait only if all were empty.
		// The outcome of a finish must be known in time to repeat it.
		var wait time.Duration
		if w.hasAnswer.Load() && emptyPolls >= len(c.nodes)-1 && len(finished) == 0 && !areGathering {
			wait = c.interval / time.Duration(len(c.nodes))
		}
		sentAt := time.Now()
		leases, err := w.receive(n, wait, free, finished)
		w.hasAnswer.Store(err == nil)
		if time.Since(sentAt) > c.lease/3 {
			w.checkLate(leases)
		}
		switch {
		case err == nil:
			hasReceived, failures = true, 0
			if emptyPolls++; len(leases) > 0 {
				emptyPolls = 0
			}
			if len(leases) == 0 || time.Now().After(moveAt) {
				n, moveAt = c.after(n), time.Now().Add(c.interval)
			}
			w.dispatch(leases, len(leases) == free)
		case c.mayRetry(err):
			sleep(w.running, c.pause(failures))
			failures++
		case hasReceived:
			w.log.Error("tsq: cannot receive, and will try again", "error", err)
			n = c.after(n)
			sleep(w.running, c.requestTimeout)
		default:
			return err
		}
	}
}

// freeSlots needs the lock.
func (w *worker) freeSlots() int {
	// Even a paused worker declares its channel, with a request whose messages it gives back.
	if w.abandoned >= w.maxAbandoned() || w.holds > 0 || w.isPaused && w.hasAnswer.Load() {
		return 0
	}
	responding := w.busy - len(w.runs) - w.unsaved
	if !w.confirmsAtOnce.Load() {
		responding = max(responding-maxUnconfirmed, 0)
	}
	return max(w.concurrency-len(w.runs)-responding, 0)
}

func (w *worker) dispatch(leases []*lease, isFull bool) {
	w.mu.Lock()
	if w.isStopping() || w.isPaused {
		w.respond(leases, giveBack)
		leases = nil
	}
	w.busy += len(leases)
	w.batch++
	w.batchRuns, w.hasBacklog, w.isLingering = len(leases), isFull, true
	for _, l := range leases {
		l.batch = w.batch
		w.runs[l] = struct{}{}
	}
	w.mu.Unlock()
	for _, l := range leases {
		w.inbox <- l
	}
	timer := time.NewTimer(linger)
	defer timer.Stop()
	w.until(timer.C, func() bool { return w.batchRuns == 0 })
	w.mu.Lock()
	w.isLingering = false
	w.mu.Unlock()
}

// until waits for a condition, which it checks under the lock, or for the timeout if there is one.
// Only the goroutine that polls may call it.
func (w *worker) until(timeout <-chan time.Time, condition func() bool) {
	for {
		w.mu.Lock()
		isMet := condition()
		w.mu.Unlock()
		if isMet {
			return
		}
		select {
		case <-w.changed:
		case <-timeout:
			return
		}
	}
}

func (w *worker) notify() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}
