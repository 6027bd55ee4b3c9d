package tsq

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// renewalInterval is short, because the reply to a renewal tells of a cancellation.
const renewalInterval = 500 * time.Millisecond

// restartTime is how long handlers continue while nsqd is down, and so cannot end their leases.
const restartTime = time.Minute

// A lease is a message, from its arrival until nsqd has confirmed the response.
type lease struct {
	message    Message // belongs to the handler
	id, token  string
	messageID  string
	node       *node
	hasOwnID   bool // whether id is the publisher's
	isSuspect  bool
	receivedAt time.Time
	// deadline is a limit on run time that has a timer: the job's own, or a max_run_time below the
	// lease time. Other jobs spare that cost, and are checked with each renewal.
	deadline   time.Duration
	isReported atomic.Bool // see reportTooLong

	keepsResult, isLastAttempt bool
	isCancelled                atomic.Bool
	hasCompleted               atomic.Bool            // whether its handler has called MarkCompleted
	result                     atomic.Pointer[report] // without its token
	progress                   atomic.Pointer[string]

	// ctx tells the handler to stop. nsqd may honour the token even then, as after a long outage.
	ctx     context.Context
	cancel  context.CancelCauseFunc
	watched watchedContext // ctx as the handler gets it

	// Guarded by the worker's mutex.
	batch     int
	isUnsaved bool // see setUnsaved
	renewedAt time.Time
	downAt    time.Time // when its nsqd was last known to be down

	sentProgress   string
	progressSentAt time.Time
}

func (w *worker) keepRenewing() {
	interval := min(w.client.interval, renewalInterval)
	for sleep(w.requests, interval); w.requests.Err() == nil; sleep(w.requests, interval) {
		w.forEachRun(w.checkTimes)
		w.renewOlderThan(interval / 2)
		w.probeIfPaused()
	}
}

// probeIfPaused keeps Consumer.Connected true to the facts, while the worker sends nothing else.
func (w *worker) probeIfPaused() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, n := range w.client.nodes {
		if w.isPaused && n.probing.CompareAndSwap(false, true) {
			go w.client.probe(n)
		}
	}
}

// checkTimes tells a handler to stop if its lease may have ended. One that was told and still runs
// keeps its slot until max_run_time. It needs the lock.
func (w *worker) checkTimes(l *lease) {
	c := w.client
	if l.ctx.Err() != nil {
		_, isHeld := w.held[l]
		if limit := w.limitOf(l); limit == 0 && !isHeld || limit > 0 && time.Since(l.receivedAt) >= limit {
			w.endAtLimit(l)
		}
		return
	}
	if l.deadline == 0 && w.isPastLimit(l, 0) {
		w.endAtLimit(l)
		return
	}
	// The last renewal was up to an interval before nsqd stopped.
	if c.isDown(l.node) && time.Since(l.renewedAt) < restartTime+c.interval {
		l.downAt = time.Now() // a restart gives every lease its whole time again
	}
	if min(time.Since(l.renewedAt), time.Since(l.downAt)) >= c.lease-c.interval {
		w.lose(l, "nsqd has not confirmed its renewals")
	}
}

// renewOlderThan lets no renewal wait for an earlier one, which may have gone to a silent node.
func (w *worker) renewOlderThan(age time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	var due []*lease
	for l := range w.held {
		if time.Since(l.renewedAt) >= age {
			due = append(due, l)
		}
	}
	for _, leases := range groupByNode(due) {
		go w.renew(leases)
	}
}

// renew takes leases that are from one node.
func (w *worker) renew(leases []*lease) tokenReply {
	sentAt := time.Now()
	reply, err := w.sendTokens(leases, response{path: "/extend", Stopping: w.isStopping()})
	if err != nil && !errors.Is(err, ErrUnavailable) {
		w.log.Error("tsq: cannot renew leases", "error", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.learnRunLimit(reply)
	for i, l := range leases {
		// The lease is renewed until the handler has ended, so no job of its key runs beside it.
		if reply.outcome(i) == "ok" && reply.Results[i].Stop {
			l.isCancelled.Store(true)
			l.cancel(ErrCancelled)
		}
		switch outcome := reply.outcome(i); {
		case outcome == "ok" && sentAt.After(l.renewedAt):
			l.renewedAt = sentAt
		case outcome == "lost":
			delete(w.held, l)
			if w.hasEndedAtLimit(l) {
				w.endAtLimit(l)
			}
			w.lose(l, "it has expired or reached max_run_time, or its message is gone")
		}
	}
	return reply
}

func (w *worker) learnRunLimit(reply tokenReply) {
	if reply.RunLimitMs > 0 {
		w.runLimit.Store(reply.RunLimitMs * int64(time.Millisecond))
	}
}

func (w *worker) lose(l *lease, reason string) {
	if l.ctx.Err() == nil {
		w.log.Warn("tsq: lease lost", "id", l.id, "reason", reason)
		l.cancel(ErrLeaseLost)
	}
}

// groupByNode divides leases into groups that each fit in one request.
func groupByNode(leases []*lease) (groups [][]*lease) {
	open := map[*node]int{}
	resultBytes := map[*node]int{}
	for _, l := range leases {
		i, exists := open[l.node]
		resultBytes[l.node] += l.resultBytes()
		if !exists || len(groups[i]) == maxConcurrency || resultBytes[l.node] > maxSharedResultBytes {
			i = len(groups)
			open[l.node], resultBytes[l.node] = i, l.resultBytes()
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], l)
	}
	return groups
}
