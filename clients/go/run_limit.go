package tsq

// The limit on a job's run time: how long nsqd lets a job's own be, and how a worker enforces either.

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

const (
	runTimeHeader = "##max_run_time"
	minRunTime    = time.Second
	maxRunTime    = 7 * 24 * time.Hour
)

var errTooLong = errors.New("the handler ran longer than max_run_time")

// warnOfRunTimes is for limits that nsqd takes, but shortens.
func (q *Queue[T]) warnOfRunTimes(n *node, jobs []*outgoing) {
	longest := time.Duration(q.states[n].longestRunTime.Load())
	for _, job := range jobs {
		if longest > 0 && job.maxRunTime > longest {
			q.client.warnOnce(fmt.Sprintf("MaxRunTime is limited to %v by nsqd's --max-msg-timeout", longest), "topic", q.topic, "value", job.maxRunTime)
		}
	}
}

// limitOf returns how long a handler may run, or 0 if it has no limit.
func (w *worker) limitOf(l *lease) time.Duration {
	return cmp.Or(l.deadline, time.Duration(w.runLimit.Load()))
}

// isPastLimit reports whether nsqd has stopped renewing a lease because of its limit, or will have
// within the margin. A lease always gets its first period.
func (w *worker) isPastLimit(l *lease, margin time.Duration) bool {
	limit := w.limitOf(l)
	return limit > 0 && time.Since(l.receivedAt)+margin >= max(limit, w.client.lease)
}

// hasEndedAtLimit explains a lease that nsqd calls lost. nsqd counts from the delivery, which is
// earlier than the receipt.
func (w *worker) hasEndedAtLimit(l *lease) bool { return w.isPastLimit(l, w.client.interval) }

// endAtLimit stops a handler, and fails its job. It needs the lock.
func (w *worker) endAtLimit(l *lease) {
	l.cancel(ErrLeaseLost)
	w.abandon(l, tooLong)
}

// reportTooLong logs once, although the handler, the timer and nsqd may each notice the limit.
func (w *worker) reportTooLong(l *lease) {
	if !l.isReported.Swap(true) {
		w.log.Error(handlerFailed, "id", l.id, "error", errTooLong, "limit", w.limitOf(l), "retried", l.isRetried())
	}
}
