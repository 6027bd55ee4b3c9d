package tsq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"sync"
	"time"
)

const (
	// maxConcurrency is the most messages that nsqd puts in one response.
	maxConcurrency = 1000
	// linger is how long the next request waits for the handlers of a batch, to finish their
	// messages with it.
	linger = time.Millisecond
)

var errNoHandler = errors.New("tsq: the handler is nil")

// A source is the channel that a worker consumes.
type source struct {
	topic, channel string
	whileDeclared  func(attempt) attempt // nil unless it is a queue's
}

// A worker asks for as many messages as it has free slots, with one request at a time.
//
// Messages that succeed between two requests are finished by the second, so a busy worker needs one
// request per batch. Any other response is sent by itself, and keeps its slot until nsqd confirms it.
type worker struct {
	source
	client       *Client
	log          *slog.Logger
	clientID     string
	handler      func(context.Context, *Message) error
	concurrency  int
	running      context.Context // ends when the worker is to stop
	values       context.Context // never ends
	inbox        chan *lease
	changed      chan struct{}
	scopeWarning sync.Once

	mu       sync.Mutex
	held     map[*lease]struct{} // the leases to renew
	batch    map[*lease]struct{} // the last batch's leases whose handlers are running
	busy     int                 // the slots in use
	finished []*lease            // the leases that the next request will finish
	nextNode *node               // nil unless that request is about to be sent
}

type receiveRequest struct {
	Topic    string   `json:"topic"`
	Channel  string   `json:"channel"`
	ClientID string   `json:"client_id"`
	Max      int      `json:"max"`
	Wait     string   `json:"wait"`
	Lease    string   `json:"lease"`
	Finish   []string `json:"finish,omitempty"`
	Declared bool     `json:"declared,omitempty,string"`
	Existing string   `json:"existing,omitempty"`
}

type receiveReply struct {
	Messages []struct {
		Token     string  `json:"token"`
		ID        string  `json:"id"`
		PublishID string  `json:"publish_id"`
		Key       string  `json:"key"`
		Attempts  int     `json:"attempts"`
		Headers   Headers `json:"headers"`
		Text      string  `json:"body"`
		Bytes     []byte  `json:"body_base64"`
	} `json:"messages"`
	Results      []tokenResult `json:"results"`
	Scope        string        `json:"scope"`
	MaxRunTimeMs int64         `json:"max_run_time_ms"`
}

func (c *Client) work(ctx context.Context, from source, handler func(context.Context, *Message) error, options WorkOptions) error {
	concurrency := cmp.Or(options.Concurrency, 1)
	if concurrency < 1 || concurrency > maxConcurrency {
		return fmt.Errorf("tsq: Concurrency must be from 1 to %d, but is %d", maxConcurrency, concurrency)
	}
	host, _ := os.Hostname() // only a label in statistics
	w := &worker{
		source:      from,
		client:      c,
		log:         c.log.With("topic", from.topic),
		clientID:    fmt.Sprintf("%.50s-%d", host, os.Getpid()),
		handler:     handler,
		concurrency: concurrency,
		running:     ctx,
		values:      context.WithoutCancel(ctx),
		inbox:       make(chan *lease, concurrency),
		changed:     make(chan struct{}, 1),
		held:        map[*lease]struct{}{},
		batch:       map[*lease]struct{}{},
	}
	defer close(w.inbox)
	for range concurrency {
		go w.serve()
	}
	renewing, stopRenewing := context.WithCancel(w.values)
	defer stopRenewing()
	go w.keepRenewing(renewing)

	err := w.poll()
	finished, _ := w.takeFinished()
	w.respondAll(finished, finish)
	w.until(nil, func() bool { return w.busy == 0 })
	return err
}

func (w *worker) poll() error {
	c := w.client
	n := c.nodes[0]
	var (
		hasReceived          bool
		failures, emptyPolls int
		moveAt               time.Time
	)
	for {
		w.until(nil, func() bool { return w.busy < w.concurrency })
		if w.running.Err() != nil {
			return nil
		}
		n = c.pick(n)
		// Without partitions each node has its own messages, so wait only if all were empty.
		var wait time.Duration
		if emptyPolls >= len(c.nodes)-1 {
			wait = c.interval / time.Duration(len(c.nodes))
		}
		leases, err := w.receive(n, wait)
		switch {
		case err == nil:
			hasReceived, failures = true, 0
			if emptyPolls++; len(leases) > 0 {
				emptyPolls = 0
			}
			if len(leases) == 0 || time.Now().After(moveAt) {
				n, moveAt = c.after(n), time.Now().Add(c.interval)
			}
			w.dispatch(leases, n)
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

func (w *worker) receive(n *node, wait time.Duration) ([]*lease, error) {
	finished, free := w.takeFinished()
	if len(finished) > 0 {
		wait = 0 // their outcome must be known in time to repeat them
	}
	request := receiveRequest{
		Topic:    w.topic,
		Channel:  w.channel,
		ClientID: w.clientID,
		Max:      free,
		Wait:     formatDuration(wait),
		Lease:    formatDuration(w.client.lease),
		Finish:   tokensOf(finished),
		Declared: w.whileDeclared != nil,
	}
	var reply receiveReply
	send := func(ctx context.Context, n *node) error {
		return n.sendJSON(ctx, "POST", "/receive", nil, request, &reply)
	}
	if w.whileDeclared != nil {
		send = w.whileDeclared(send)
	} else if known := w.client.declaredTopic(w.topic); known != nil {
		request.Existing = known.channelNames()
		send = known.whileDeclared(send)
	}
	// Stopping does not abort the request, since a batch on its way would wait for its lease.
	if err := n.try(w.values, wait+w.client.requestTimeout, send); err != nil {
		w.respondAll(finished, response{path: finish.path, isRepeat: true})
		return nil, err
	}
	if reply.Scope == "node" && len(reply.Messages) == 0 {
		w.lookElsewhere(n)
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	for i, l := range finished {
		delete(w.held, l)
		if outcomeAt(reply.Results, i) != "ok" {
			w.warnUnconfirmed(l, errLeaseEnded)
		}
	}
	now := time.Now()
	leases := make([]*lease, len(reply.Messages))
	for i, m := range reply.Messages {
		l := &lease{id: cmp.Or(m.PublishID, m.ID), token: m.Token, node: n, renewedAt: now}
		l.message = Message{ID: l.id, Key: m.Key, Attempts: m.Attempts, Headers: m.Headers, Body: m.Bytes}
		if m.Bytes == nil {
			l.message.Body = []byte(m.Text)
		}
		l.ctx, l.cancel = context.WithCancelCause(w.values)
		if reply.MaxRunTimeMs > 0 {
			l.limitRun(time.Duration(reply.MaxRunTimeMs) * time.Millisecond)
		}
		w.held[l] = struct{}{}
		leases[i] = l
	}
	return leases, nil
}

// lookElsewhere is called if other nodes may have messages. A load balancer may choose one of them
// for a new connection.
func (w *worker) lookElsewhere(n *node) {
	if len(w.client.nodes) > len(n.info.Load().Peers) {
		return
	}
	n.disconnect()
	w.scopeWarning.Do(func() {
		w.log.Warn("tsq: each node has its own messages of this topic; partition it, or list the address of every node")
	})
}

func (w *worker) dispatch(leases []*lease, next *node) {
	if w.running.Err() != nil {
		w.respondAll(leases, giveBack)
		return
	}
	w.mu.Lock()
	w.nextNode = next
	w.busy += len(leases)
	clear(w.batch)
	for _, l := range leases {
		w.batch[l] = struct{}{}
	}
	w.mu.Unlock()
	for _, l := range leases {
		w.inbox <- l
	}
	timer := time.NewTimer(linger)
	defer timer.Stop()
	w.until(timer.C, func() bool { return len(w.batch) == 0 })
}

// serve runs one handler at a time. If that panics or calls runtime.Goexit, its job fails and a new
// goroutine takes over.
func (w *worker) serve() {
	var current *lease
	defer func() {
		if current != nil {
			err := fmt.Errorf("panic: %v", recover())
			w.handled(current, w.responseTo(current, err, string(debug.Stack())))
			go w.serve()
		}
	}()
	for l := range w.inbox {
		current = l
		r := w.responseTo(l, w.handler(l.ctx, &l.message), "")
		current = nil
		w.handled(l, r)
	}
}

func (w *worker) handled(l *lease, r response) {
	l.cancel(nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.batch, l)
	switch _, isHeld := w.held[l]; {
	case !isHeld:
		w.busy--
	case r.path == finish.path && l.node == w.nextNode:
		w.busy--
		w.finished = append(w.finished, l)
	default:
		go w.respond(l, r)
	}
	w.notify()
}

// takeFinished returns the leases that are to be finished, and the number of free slots.
func (w *worker) takeFinished() ([]*lease, int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	finished := w.finished
	w.finished, w.nextNode = nil, nil
	return finished, w.concurrency - w.busy
}

// until waits for a condition, which it checks under the lock, or for the timeout if there is one.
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
