package tsq

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"
)

type receiveRequest struct {
	Topic    string `json:"topic"`
	Channel  string `json:"channel"`
	ClientID string `json:"client_id"`
	Max      int    `json:"max"`
	Wait     string `json:"wait"`
	Lease    string `json:"lease"`
	Finish   []any  `json:"finish,omitempty"`
	Declared bool   `json:"declared,omitempty,string"`
	Existing string `json:"existing,omitempty"`
}

// receive finishes some leases, and asks for up to count new ones.
func (w *worker) receive(n *node, wait time.Duration, count int, finished []*lease) ([]*lease, error) {
	request := receiveRequest{
		Topic:    w.topic,
		Channel:  w.channel,
		ClientID: w.clientID,
		Max:      count,
		Wait:     formatDuration(wait),
		Lease:    formatDuration(w.client.lease),
		Finish:   entriesOf(finished, finish.path),
		Declared: w.isQueue,
	}
	var reply receiveReply
	send := func(ctx context.Context, n *node) error {
		if err := n.refresh(ctx); err != nil {
			return err
		}
		body, _ := marshalPlain(request) // it has only strings and numbers
		body, err := n.postDirectly(ctx, "/receive", nil, body, false)
		if reply = (receiveReply{Messages: make([]receivedMessage, 0, min(count, w.lastCount))}); err != nil || reply.readUsual(body) {
			return err
		}
		reply = receiveReply{}
		return n.decode("/receive", body, &reply)
	}
	if !w.isQueue {
		request.Existing = w.client.channelsToCheck(w.topic, w.channel)
	}
	// Stopping does not abort the request, since a batch on its way would wait for its lease.
	err := n.try(w.requests, wait+w.client.requestTimeout, w.whileDeclared(send))
	w.lastCount = len(reply.Messages)
	w.mu.Lock()
	defer w.mu.Unlock()
	if err != nil {
		w.respond(finished, response{path: finish.path, isRepeat: true})
		return nil, err
	}
	if reply.Scope == "node" && len(reply.Messages) == 0 {
		w.lookElsewhere(n)
	}
	w.noteResults(finished, reply.tokenReply)
	var unsaved []*lease
	for i, l := range finished {
		delete(w.held, l)
		switch outcome := reply.outcome(i); {
		case outcome == "unsaved" && w.setUnsaved(l):
			unsaved = append(unsaved, l)
		case outcome == "unsaved":
			w.warnUnconfirmed(l, errUnsaved)
		case outcome != "ok":
			w.warnUnconfirmed(l, errLeaseEnded)
		}
	}
	w.respond(unsaved, response{path: finish.path, isRepeat: true})
	w.learnRunLimit(reply.tokenReply)
	now := time.Now()
	leases := make([]*lease, len(reply.Messages))
	for i, m := range reply.Messages {
		l := &lease{
			id:         cmp.Or(m.PublishID, m.ID),
			token:      m.Token,
			messageID:  m.ID,
			node:       n,
			hasOwnID:   m.PublishID != "",
			isSuspect:  m.Suspect,
			deadline:   time.Duration(cmp.Or(m.RunLimitMs, reply.MaxRunTimeMs)) * time.Millisecond,
			receivedAt: now,
			renewedAt:  now,
		}
		attempts, maxAttempts := int(m.Attempts), int(reply.MaxAttempts)
		if own := m.Headers["##max_attempts"]; own != "" {
			maxAttempts, _ = strconv.Atoi(own) // nsqd has checked it
		}
		l.keepsResult, l.isLastAttempt = reply.KeepsResults && w.isQueue, maxAttempts > 0 && attempts >= maxAttempts
		if _, hasOwn := m.Headers[runTimeHeader]; hasOwn && m.RunLimitMs == 0 {
			w.client.warnOnce("a job's own MaxRunTime has no effect: it must be a duration from 1s to 7d", "topic", w.topic)
		}
		l.message = Message{
			ID: l.id, Key: m.Key, Attempts: attempts, Headers: m.Headers, Body: m.Bytes,
			Topic: w.topic, Channel: w.channel, Published: time.UnixMilli(m.PublishedMs), MessageID: m.ID,
		}
		if m.Bytes == nil {
			l.message.Body = []byte(m.Text)
		}
		l.ctx, l.cancel = context.WithCancelCause(w.values)
		w.held[l] = struct{}{}
		leases[i] = l
	}
	return leases, nil
}

// checkLate renews the leases of a slow request, which may have ended on their way. No handler starts
// with one that nsqd does not confirm. A suspect gets a renewal of its own.
func (w *worker) checkLate(leases []*lease) {
	leases = slices.DeleteFunc(slices.Clone(leases), func(l *lease) bool { return l.isSuspect })
	if len(leases) == 0 {
		return
	}
	reply := w.renew(leases)
	for i, l := range leases {
		if reply.outcome(i) != "ok" {
			l.cancel(ErrLeaseLost)
		}
	}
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
