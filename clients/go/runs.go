package tsq

// A worker's side of running a handler: whether it may start, and what its end means.

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"
)

// handlerFailed is the log message of every failed attempt, so that one alert covers them all.
const handlerFailed = "tsq: a handler has failed"

// runningSuspect is a job that may have crashed its earlier workers. A process runs one at a time,
// whichever queue it is from, so that the next crash points to one job.
var runningSuspect atomic.Pointer[lease]

// A watchedContext notes whether its handler may have learned of a cancellation. One that cannot
// have learned of it has not stopped halfway, so its result counts.
type watchedContext struct {
	context.Context
	lease     *lease
	isWatched atomic.Bool
}

func (c *watchedContext) Done() <-chan struct{} {
	c.isWatched.Store(true)
	return c.Context.Done()
}

func (c *watchedContext) Err() error {
	err := c.Context.Err()
	if err != nil {
		c.isWatched.Store(true)
	}
	return err
}

func (c *watchedContext) Value(key any) any {
	if key == (leaseKey{}) {
		return c.lease
	}
	value := c.Context.Value(key)
	if _, isForCause := value.(context.Context); isForCause {
		c.isWatched.Store(true) // context.Cause finds the cancellable context in this way
	}
	return value
}

// serve runs one handler at a time. A new goroutine takes over if that handler panics, calls
// runtime.Goexit or is abandoned.
func (w *worker) serve() {
	var current *lease
	defer func() {
		if current == nil {
			return
		}
		err := fmt.Errorf("panic: %v", recover())
		if w.handled(current, w.responseTo(current, err, string(debug.Stack()))) {
			go w.serve()
		}
	}()
	for l := range w.inbox {
		current = l
		r := w.run(l)
		current = nil
		if !w.handled(l, r) {
			return
		}
	}
}

func (w *worker) run(l *lease) response {
	l.watched.Context, l.watched.lease = l.ctx, l
	if !w.mayStart(l) {
		return postponeBriefly()
	}
	if l.deadline > 0 {
		ctx, release := context.WithDeadlineCause(l.ctx, l.receivedAt.Add(l.deadline), ErrLeaseLost)
		defer release()
		defer context.AfterFunc(ctx, func() {
			w.mu.Lock()
			defer w.mu.Unlock()
			if ctx.Err() == context.DeadlineExceeded {
				w.abandon(l, tooLong)
			}
		})()
		l.watched.Context = ctx
	}
	return w.responseTo(l, w.handler(&l.watched, &l.message), "")
}

// mayStart renews a suspect's lease, since nsqd blames it only for a crash after a renewal.
func (w *worker) mayStart(l *lease) bool {
	if l.isSuspect && !runningSuspect.CompareAndSwap(nil, l) {
		return false
	}
	if l.isSuspect && w.renew([]*lease{l}).outcome(0) != "ok" {
		return false
	}
	return l.ctx.Err() == nil
}

func (w *worker) responseTo(l *lease, err error, stack string) response {
	wasStopped := l.ctx.Err() != nil && l.watched.isWatched.Load()
	if l.watched.Context.Err() == context.DeadlineExceeded || l.isReported.Load() {
		if stack != "" {
			w.log.Error("tsq: a handler has panicked after max_run_time", "id", l.id, "error", err, "stack", stack)
		}
		return tooLong
	}
	// A handler that has seen its job's cancellation may return nil with its work half done.
	if err == nil && (!wasStopped || l.isCancelled.Load() && l.hasCompleted.Load()) {
		w.reportBadResult(l, orZero(l.result.Load()).ResultError)
		return finish
	}
	if err != nil && isNil(err) {
		err = fmt.Errorf("the handler has returned a nil %T, which as an error is not nil; return a plain nil", err)
	}
	var delay postponement
	var name unknownName
	switch {
	case errors.As(err, &delay):
		w.client.warnIfBare("the delay of Postpone", time.Duration(delay))
		if errors.As(err, &rejection{}) {
			w.client.warnOnce("an error has both Reject and Postpone, so its job is postponed; return only one", "id", l.id)
		}
		wait := time.Duration(delay)
		if errors.As(err, &holding{}) {
			w.beginHold(wait) // while the job still has its slot, or that would get another job
			wait -= min(holdLead, wait/2)
		}
		// nsqd takes a delay of 0 for a job that no handler has seen.
		return response{path: "/postpone", Delay: formatDuration(max(wait, time.Millisecond))}
	case errors.As(err, &name):
		w.nameWarning.Do(func() {
			w.log.Warn("tsq: " + name.Error() + ", so it passes such jobs on to other workers" + name.advice())
		})
		return response{path: "/postpone", Reason: "unhandled", Error: name.Error()}
	// In the second case the handler has used the worker's context instead of its own.
	case wasStopped, w.isStopping() && errors.Is(err, context.Canceled):
		return interrupted
	}
	r := response{path: "/requeue", Error: shortened(err.Error()), Stack: fmt.Sprintf("%.4096s", stack)}
	if errors.As(err, &rejection{}) {
		r.path = "/reject"
	}
	if strings.Contains(r.Error, postponedBy) {
		w.client.warnOnce("an error has only the text of Postpone, so its job has failed; return Postpone's error, or wrap it with %w", "id", l.id)
	}
	log := w.log
	if stack != "" {
		log = log.With("stack", stack)
	}
	log.Error(handlerFailed, "id", l.id, "error", err, "retried", r.path != "/reject" && l.isRetried())
	return r
}

// isRetried reports whether the job runs again if this attempt fails.
func (l *lease) isRetried() bool { return !l.isLastAttempt && !l.isCancelled.Load() }

// handled is called when a handler has ended. It returns false if the handler was abandoned.
func (w *worker) handled(l *lease, r response) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.endRun(l, r) {
		return true
	}
	runningSuspect.CompareAndSwap(l, nil) // if it was abandoned before its start
	w.abandoned--
	w.notify()
	return false
}

// endRun frees a handler's slot and responds for it, unless that has been done. It needs the lock.
func (w *worker) endRun(l *lease, r response) bool {
	if _, isRunning := w.runs[l]; !isRunning {
		return false
	}
	delete(w.runs, l)
	if r.isTooLong {
		w.reportTooLong(l)
	}
	l.cancel(nil)
	runningSuspect.CompareAndSwap(l, nil)
	w.busy--
	if l.batch == w.batch {
		w.batchRuns--
	}
	switch _, isHeld := w.held[l]; {
	case !isHeld:
	case r.path != finish.path:
		w.respond([]*lease{l}, r)
	case w.confirmsAtOnce.Load():
		w.finishSoon(l)
	default:
		w.busy++
		w.gathered[l.node] = append(w.gathered[l.node], l)
		w.sendGathered(l.node)
	}
	if !w.isLingering || w.batchRuns == 0 {
		w.notify()
	}
	return true
}

// abandon stops waiting for a handler, since a goroutine cannot be ended from outside. It needs the lock.
func (w *worker) abandon(l *lease, r response) {
	if !w.endRun(l, r) {
		return
	}
	go w.serve()
	if w.abandoned++; w.abandoned == w.maxAbandoned() && !w.isStopping() {
		w.log.Error("tsq: too many handlers ignore their cancelled context, so this worker takes no jobs until one returns", "count", w.abandoned)
	}
}

func (w *worker) maxAbandoned() int { return max(w.concurrency, 100) }

// forEachRun visits the running handlers under the lock.
func (w *worker) forEachRun(visit func(*lease)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l := range w.runs {
		visit(l)
	}
}
