package tsq

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"
)

var (
	errLeaseEnded = errors.New("its lease had ended")
	errUnsaved    = errors.New("nsqd has applied the response, but cannot save or replicate it")
)

const progressPath = "/progress"

// A response is a request to one of the routes that take tokens.
type response struct {
	path      string
	isRepeat  bool
	isTooLong bool
	Tokens    []any  `json:"tokens"`
	Delay     string `json:"delay,omitempty"`
	Reason    string `json:"reason,omitempty"`
	Error     string `json:"error,omitempty"`
	Stack     string `json:"stack,omitempty"`
	Stopping  bool   `json:"stopping,omitempty,string"`
}

var (
	finish      = response{path: "/finish"}
	giveBack    = response{path: "/postpone"}
	interrupted = response{path: "/postpone", Reason: "interrupted"}
	tooLong     = response{path: "/requeue", Error: errTooLong.Error(), isTooLong: true}
)

// postponeBriefly has a random delay, so that jobs return one by one, and to different workers.
func postponeBriefly() response {
	return response{path: "/postpone", Delay: formatDuration(500*time.Millisecond + rand.N(2500*time.Millisecond))}
}

type tokenReply struct {
	Results    []tokenResult `json:"results"`
	RunLimitMs int64         `json:"run_limit_ms"`
}

type tokenResult struct {
	Outcome     string `json:"outcome"`
	Unsaved     bool   `json:"unsaved"`
	Stop        bool   `json:"stop"`
	ResultError string `json:"result_error"`
}

// isPending reports whether the response has yet to reach its log.
func (r tokenResult) isPending() bool { return !r.Unsaved && r.Outcome != "ok" && r.Outcome != "lost" }

// outcome is empty if the request has failed as a whole.
func (r tokenReply) outcome(i int) string {
	if i >= len(r.Results) {
		return ""
	}
	if r.Results[i].Unsaved {
		return "unsaved"
	}
	return r.Results[i].Outcome
}

// finishRules are what the last declaration has shown of how to send finishes.
type finishRules struct {
	confirmsAtOnce atomic.Bool // whether a response waits for no disk or replica
	hasKeys        atomic.Bool // whether a finish may let the next message of its key go
}

func (r *finishRules) learn(d declared) {
	r.confirmsAtOnce.Store(d.Durability == "memory" || d.Durability == "written")
	r.hasKeys.Store(!areOff(d.Settings, "order_by", "fair_by"))
}

// finishSoon leaves a finish to the next /receive, or else to a timer. It needs the lock.
func (w *worker) finishSoon(l *lease) {
	if w.finished = append(w.finished, l); len(w.finished) > 1 {
		return
	}
	if w.finishedAt = time.Now(); w.isLingering {
		return
	}
	wait := linger
	if w.hasBacklog {
		wait = backlogLinger
	}
	w.flushAfter(wait)
}

// flushAfter makes sure that the finishes are sent in time, even without a /receive. It needs the lock.
func (w *worker) flushAfter(wait time.Duration) {
	if w.flushTimer == nil {
		w.flushTimer = time.AfterFunc(wait, func() { w.takeFinished(nil) })
	}
}

// mayGather reports whether the finishes can be left to a later /receive than the next. It needs the lock.
func (w *worker) mayGather() bool {
	count := len(w.finished)
	return count > 0 && count < maxGathered && w.hasBacklog && !w.hasKeys.Load() && w.freeSlots() > 0 && time.Since(w.finishedAt) < gatherTime
}

// takeFinished returns the leases that a /receive to the node is to finish, and the number of free
// slots. It finishes the others by itself, unless they are still gathering.
func (w *worker) takeFinished(n *node) (taken []*lease, free int, areGathering bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if n != nil && w.mayGather() {
		w.flushAfter(backlogLinger) // the request may be slow
		return nil, w.freeSlots(), true
	}
	if w.flushTimer != nil {
		w.flushTimer.Stop()
		w.flushTimer = nil
	}
	for _, leases := range groupByNode(w.finished) {
		if leases[0].node == n && taken == nil {
			taken = leases
		} else {
			w.respond(leases, finish)
		}
	}
	w.finished = nil
	if free = w.freeSlots(); free == 0 {
		w.respond(taken, finish)
		taken = nil
	}
	return taken, free, false
}

// sendGathered finishes the leases that have gathered for a node, unless enough requests are under
// way. A request that is repeated no longer counts, so that it holds up no other. It needs the lock.
func (w *worker) sendGathered(n *node) {
	count := countThatFits(w.gathered[n])
	if count == 0 || w.finishing[n] == maxFinishRequests {
		return
	}
	leases := w.gathered[n][:count:count]
	w.gathered[n] = w.gathered[n][count:]
	w.finishing[n]++
	go w.confirm(leases, finish, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.finishing[n]--
		w.sendGathered(n)
	})
	w.sendGathered(n)
}

// respond sends a response for leases of one node. It needs the lock.
func (w *worker) respond(leases []*lease, r response) {
	if len(leases) == 0 {
		return
	}
	w.busy += len(leases)
	go w.confirm(leases, r, nil)
}

// confirm repeats a response for the leases that nsqd has not settled. afterFirst may be nil.
func (w *worker) confirm(leases []*lease, r response, afterFirst func()) {
	began := time.Now()
	var wasDown bool
	for failures := 0; ; failures++ {
		reply, err := w.sendTokens(leases, r)
		if failures == 0 && afterFirst != nil {
			afterFirst()
		}
		if r.Delay != "" && hasCode(err, "INVALID_ARG_DELAY") {
			// If the lease were left to expire, nsqd would take that for a crash.
			w.log.Error("tsq: cannot postpone a job, so it has failed", "id", leases[0].id, "error", err)
			r = response{path: "/requeue", Error: "cannot postpone: " + err.Error()}
			continue
		}
		if r.path == finish.path && hasCode(err, "HTTP_413", "BODY_TOO_BIG") && w.dropResult(leases, err) {
			continue
		}
		w.noteResults(leases, reply)
		limit := 10 * w.client.lease
		if w.isStopping() || hasCode(err, "WRONG_NODE") {
			limit = w.client.lease
		}
		if wasDown = wasDown || w.client.isDown(leases[0].node); wasDown {
			limit = max(limit, restartTime)
		}
		isLast := err == nil || strings.HasPrefix(asError(err).Code, "INVALID") || time.Since(began) > limit || w.requests.Err() != nil
		var unsettled []*lease
		for i, l := range leases {
			switch outcome := reply.outcome(i); {
			// A repeat gets "lost" also if the earlier request was applied.
			case outcome == "ok", outcome == "lost" && r.isRepeat:
			case outcome == "lost":
				w.warnUnconfirmed(l, errLeaseEnded)
			case outcome == "unsaved" && !w.keepsUnsaved(l):
				w.warnUnconfirmed(l, errUnsaved)
			case isLast:
				w.warnUnconfirmed(l, cmp.Or(err, errLeaseEnded))
			default:
				unsettled = append(unsettled, l)
				continue
			}
			w.release(l)
		}
		if leases = unsettled; len(leases) == 0 {
			return
		}
		r.isRepeat = true
		sleep(w.requests, w.client.pause(failures))
	}
}

// noteResults reports the results that nsqd has not stored.
func (w *worker) noteResults(leases []*lease, reply tokenReply) {
	for i := range min(len(leases), len(reply.Results)) {
		w.reportBadResult(leases[i], reply.Results[i].ResultError)
	}
}

// setUnsaved frees the slot of a lease whose response nsqd has applied, but could not save. The
// response is still repeated, for a node that takes over. It returns false if too many are, since
// stopping instead would keep the worker from emptying a full disk. It needs the lock.
func (w *worker) setUnsaved(l *lease) bool {
	if !l.isUnsaved && w.unsaved < max(w.concurrency, 100) {
		if w.unsaved == 0 {
			w.log.Warn("tsq: nsqd has not saved a response, so the worker repeats it")
		}
		l.isUnsaved = true
		w.unsaved++
		delete(w.held, l)
		w.notify()
	}
	return l.isUnsaved
}

func (w *worker) keepsUnsaved(l *lease) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.setUnsaved(l)
}

func (w *worker) release(l *lease) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l.cancel(nil)
	delete(w.held, l)
	w.busy--
	if l.isUnsaved {
		w.unsaved--
	}
	w.notify()
}

func (w *worker) warnUnconfirmed(l *lease, reason error) {
	if reason == errLeaseEnded && (l.isReported.Load() || w.hasEndedAtLimit(l)) {
		w.reportTooLong(l)
		return
	}
	w.log.Warn("tsq: a job may run again", "id", l.id, "reason", reason)
}

// sendTokens prefers the node that the leases came from. It may return outcomes with an error.
func (w *worker) sendTokens(leases []*lease, r response) (reply tokenReply, err error) {
	r.Tokens = entriesOf(leases, r.path)
	err = w.client.pick(leases[0].node).try(w.requests, w.client.requestTimeout, func(ctx context.Context, n *node) error {
		body, _ := marshalPlain(r) // it has only strings
		body, err := n.postDirectly(ctx, r.path, nil, body, false)
		if err != nil {
			return err
		}
		return n.decode(r.path, body, &reply)
	})
	if err != nil {
		reply.Results = asError(err).results
	}
	return reply, err
}
