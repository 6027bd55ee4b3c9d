package tsq

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// The context of a request carries these.
type (
	timeoutKey  struct{} // how long the request may go without progress
	workerIDKey struct{} // the id of the worker that sends it, if any
)

func timeoutOf(ctx context.Context) time.Duration { return ctx.Value(timeoutKey{}).(time.Duration) }

// A node is one address: an nsqd, or a load balancer in front of several.
type node struct {
	url          string
	header       http.Header
	log          *slog.Logger
	pool         atomic.Pointer[http.Transport]
	direct       atomic.Pointer[directPool] // used for short calls, unless the address has TLS
	custom       http.RoundTripper          // used instead of pool, if set
	info         atomic.Pointer[nodeInfo]   // set before the first attempt
	isStale      atomic.Bool                // from a failure, which may be a restart, until info is read again; see refresh
	lacksBatches atomic.Pointer[nodeInfo]   // the info at the time when /pub/batch was not found
	failing      atomic.Bool
	probing      atomic.Bool
	down         atomic.Bool // from a sign that nsqd is not running, until it responds
	steps        sync.Map    // of *sharedStep, by stepName

	// The job calls of all queues share these.
	reads, changes *sharer[*encodedCall, *callReply]
	watcher        *watcher
}

func newNode(address, secret string, tlsConfig *tls.Config, timeout time.Duration, log *slog.Logger) *node {
	n := &node{url: address, header: http.Header{"User-Agent": {"tsq-go"}}, log: log}
	if secret != "" {
		n.header.Set("Authorization", "Bearer "+secret)
	}
	n.pool.Store(newTransport(tlsConfig, 2*timeout))
	n.direct.Store(newDirectPool(address, n.header, 2*timeout))
	n.reads, n.changes = newSharer(n, callsPath, n.sendCalls), newSharer(n, callsPath, n.sendCalls)
	n.watcher = newWatcher(n, timeout)
	return n
}

// try makes one attempt. It reads /info before the first.
func (n *node) try(ctx context.Context, timeout time.Duration, send attempt) error {
	ctx = context.WithValue(ctx, timeoutKey{}, timeout)
	if n.info.Load() == nil {
		if err := n.refresh(ctx); err != nil {
			return err
		}
	}
	return send(ctx, n)
}

// sendJSON is like send, with JSON in each direction. The fields may be nil.
func (n *node) sendJSON(ctx context.Context, method, path string, query url.Values, fields, reply any) (err error) {
	var body []byte
	if fields != nil {
		if body, err = marshalPlain(fields); err != nil {
			return fmt.Errorf("tsq: %w", err)
		}
	}
	if body, err = n.send(ctx, method, path, query, body); err != nil {
		return err
	}
	return n.decode(path, body, reply)
}

func (n *node) decode(path string, body []byte, reply any) error {
	if err := json.Unmarshal(body, reply); err != nil && !json.Valid(body) {
		return n.foreign(path, body)
	} else if err != nil {
		detail := fmt.Sprintf("%s%s: %v", n.url, path, err)
		return n.failed(&Error{Code: CodeBadResponse, Detail: detail, temporary: true, cause: err})
	}
	return nil
}

// send sends one request. If its error matches ErrUnavailable, the request is worth repeating.
func (n *node) send(ctx context.Context, method, path string, query url.Values, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, n.url+path, bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("tsq: %w", err)
	}
	request.URL.RawQuery = query.Encode()
	request.Header = n.header.Clone()
	if id, ok := ctx.Value(workerIDKey{}).(string); ok {
		request.Header.Set("X-Tsq-Worker", id)
	}
	transport := n.custom
	if transport == nil {
		transport = n.pool.Load()
	}
	status, reply, err := exchange(transport, request, body, timeoutOf(ctx))
	if err != nil {
		return nil, n.networkError(ctx, path, err)
	}
	return n.checkReply(path, status, reply, len(body))
}

// postRepeatable is like send, for a read, or a change that nsqd recognizes if it is repeated.
func (n *node) postRepeatable(ctx context.Context, path string, query url.Values, body []byte) ([]byte, error) {
	return n.postDirectly(ctx, path, query, body, true)
}

// postDirectly is like send, but avoids net/http where it can.
func (n *node) postDirectly(ctx context.Context, path string, query url.Values, body []byte, isRepeatable bool) ([]byte, error) {
	direct := n.direct.Load()
	// A long body needs a timeout that counts from its last progress.
	if direct == nil || n.custom != nil || len(body) > sendBuffer {
		return n.send(ctx, "POST", path, query, body)
	}
	target := path
	if len(query) > 0 {
		target += "?" + query.Encode()
	}
	status, reply, err := direct.post(ctx, target, body, isRepeatable)
	if n.direct.Load() != direct {
		direct.closeIdle() // it was replaced during the request
	}
	if err != nil {
		return nil, n.networkError(ctx, path, err)
	}
	return n.checkReply(path, status, reply, len(body))
}

func (n *node) checkReply(path string, status int, reply []byte, sentBytes int) ([]byte, error) {
	if status != http.StatusOK {
		err := n.statusError(path, status, reply, sentBytes)
		// Some proxies drop the route of a container that has stopped, and so respond with 404.
		n.down.Store(hasCode(err, "EXITING", "HTTP_404", "HTTP_502", "HTTP_503"))
		return nil, err
	}
	if !isReplyOfNsqd(path, reply) {
		return nil, n.foreign(path, reply)
	}
	if path == "/info" {
		return reply, nil // only its fields show whether it is nsqd's
	}
	n.down.Store(false)
	n.failing.Store(false)
	return reply, nil
}

func (n *node) networkError(ctx context.Context, path string, cause error) error {
	detail := fmt.Sprintf("%s%s: %v", n.url, path, cause)
	e := &Error{Code: CodeDisconnected, Detail: detail, temporary: true, cause: cause}
	var certificate *tls.CertificateVerificationError
	var operation *net.OpError
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return e // says nothing about the node
	case ctx.Err() != nil, cause == errSilent:
		e.Code = CodeTimeout
	case errors.As(cause, &certificate):
		e.Code, e.temporary, e.isOfAddress = CodeBadCertificate, false, true
	// net/http quotes a response that it cannot parse.
	case strings.Contains(cause.Error(), "E_BAD_PROTOCOL"):
		return n.wrongAddress("is the TCP port of nsqd or nsqlookupd")
	case errors.As(cause, &tls.RecordHeaderError{}) && n.info.Load() == nil:
		return n.wrongAddress("has no TLS, which nsqd usually serves on port " + httpsPort)
	case errors.As(cause, &operation) && operation.Op == "dial":
		e.Code = CodeUnreachable
	}
	if e.Code == CodeDisconnected && n.info.Load() == nil {
		e.Detail += fmt.Sprintf(" (nsqd's usual port is %s for http://, and %s for https://)", httpPort, httpsPort)
	}
	if isAbsent(cause) {
		n.down.Store(true)
	}
	return n.failed(e)
}

// causeOfCode explains the codes that nsqd sends without a text, as NSQ does.
var causeOfCode = map[string]string{
	CodeInvalidDelay:      "Delay or At is too far ahead; see the setting max_delay",
	"MSG_EMPTY":           "a message's body must not be empty",
	"MISSING_ARG_TOPIC":   nameRule,
	"MISSING_ARG_CHANNEL": nameRule,
	"INVALID_TOPIC":       nameRule,
	"INVALID_ARG_TOPIC":   nameRule,
	"INVALID_ARG_CHANNEL": nameRule,
}

func (n *node) statusError(path string, status int, body []byte, sentBytes int) error {
	var reply struct {
		Message  string        `json:"message"`
		Detail   string        `json:"detail"`
		Results  []tokenResult `json:"results"`
		Messages []batchResult `json:"messages"`
	}
	isForeign := json.Unmarshal(body, &reply) != nil || !errorCode.MatchString(reply.Message)
	if isForeign {
		reply.Message, reply.Results = fmt.Sprint("HTTP_", status, " ", reply.Message), nil
	}
	code, cause, _ := strings.Cut(reply.Message, " ")
	cause = cmp.Or(cause, causeOfCode[code])
	if status == http.StatusRequestEntityTooLarge && cause == "" {
		cause = fmt.Sprintf("the request has %d bytes; see nsqd's --max-msg-size, 1 MiB by default, and the limit of any proxy", sentBytes)
	}
	if (code == "TLS_REQUIRED" || code == "HTTP_400") && strings.HasPrefix(n.url, "http:") {
		cause = cmp.Or(cause, "if nsqd has TLS, use https:// and its HTTPS port, usually 4152")
	}
	detail := cmp.Or(reply.Detail, cause, fmt.Sprint("status ", status))
	if isForeign && !isAboutRequest(status) {
		detail += ", which is not from nsqd"
	}
	e := &Error{Code: code, Detail: fmt.Sprintf("%s (%s%s)", detail, n.url, path), results: reply.Results, messages: reply.Messages}
	isBusy := status >= 500 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
	// A full topic is reported at once, so that the application can slow down.
	e.temporary = reply.Results != nil || isBusy && code != CodeTopicFull || isForeign && !isAboutRequest(status)
	// A node that has applied every response needs no new connection.
	isApplied := reply.Results != nil && !slices.ContainsFunc(reply.Results, tokenResult.isPending)
	if e.temporary && !isApplied {
		return n.failed(e)
	}
	return e
}

func (n *node) failed(e *Error) error {
	n.isStale.Store(true)
	if !n.failing.Swap(true) {
		n.log.Warn("tsq: a request has failed", "error", e)
	}
	// A load balancer may choose another node only for a new connection.
	n.disconnect()
	return e
}

// disconnect makes later requests use new connections. Requests in progress continue.
func (n *node) disconnect() {
	if custom, ok := n.custom.(interface{ CloseIdleConnections() }); ok {
		custom.CloseIdleConnections()
	}
	n.pool.Swap(n.pool.Load().Clone()).CloseIdleConnections()
	if direct := n.direct.Load(); direct != nil {
		n.direct.Swap(direct.renewed()).closeIdle()
	}
}
