package tsq

// The limit on a job's run time: whether nsqd takes a job's own, and how a worker enforces either.

import (
	"cmp"
	"context"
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

// A runTimeCeiling is the longest MaxRunTime that nsqd grants, or 0 if it lacks the option. It holds
// for as long as the /info with which it was learned.
type runTimeCeiling struct {
	info    *nodeInfo
	longest time.Duration
}

func (state *queueState) learnCeiling(n *node, reply declared) time.Duration {
	longest := time.Duration(reply.Limits.MaxOwnRunTimeMs) * time.Millisecond
	state.ceiling.Store(&runTimeCeiling{n.info.Load(), longest})
	return longest
}

// checkRunTimes keeps jobs from an nsqd that would store their limits, and ignore them.
func (q *Queue[T]) checkRunTimes(ctx context.Context, n *node, jobs []*outgoing) error {
	var wanted time.Duration
	for _, job := range jobs {
		wanted = max(wanted, job.maxRunTime)
	}
	if wanted == 0 {
		return nil
	}
	if err := n.refresh(ctx); err != nil {
		return err
	}
	var longest time.Duration
	if known := q.states[n].ceiling.Load(); known != nil && known.info == n.info.Load() {
		longest = known.longest
	}
	if longest == 0 {
		reply, err := n.declare(ctx, channelQuery(q.topic, q.channel), declaration{})
		if err != nil {
			return err
		}
		longest = q.states[n].learnCeiling(n, reply)
	}
	if longest == 0 {
		return lacksOption("MaxRunTime on a job")
	}
	if wanted > longest {
		q.client.warnOnce(fmt.Sprintf("MaxRunTime is limited to %v by nsqd's --max-msg-timeout", longest), "topic", q.topic, "value", wanted)
	}
	return nil
}

// withOwnRunTime is the same check for a topic, which has no declaration.
func withOwnRunTime(send attempt) attempt {
	return func(ctx context.Context, n *node) error {
		if has, err := n.has(ctx, "own_run_time"); !has {
			return cmp.Or(err, lacksOption("MaxRunTime on a message"))
		}
		return send(ctx, n)
	}
}

func lacksOption(option string) error {
	return &Error{Code: CodeNotSupported, Detail: option + " needs a later nsqd than 0.7.0, on every node"}
}

// limitOf returns how long a handler may run, or 0 with nsqd 0.6.0, which may not report that.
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
		w.log.Error(handlerFailed, "id", l.id, "error", errTooLong, "limit", w.limitOf(l))
	}
}
