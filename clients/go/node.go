package tsq

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

// errSilent is the cause of the library's own timeouts.
var errSilent = errors.New("no response in time")

// A node is one address: an nsqd, or a load balancer in front of several.
type node struct {
	url     string
	header  http.Header
	log     *slog.Logger
	pool    atomic.Pointer[http.Transport]
	info    atomic.Pointer[nodeInfo] // set before the first attempt
	failing atomic.Bool
	probing atomic.Bool
}

type nodeInfo struct {
	Features []string `json:"features"`
	Peers    []string `json:"peers"` // nil without replication
}

func newNode(address, secret string, tlsConfig *tls.Config, timeout time.Duration, log *slog.Logger) (*node, error) {
	parsed, err := url.Parse(address)
	switch {
	case strings.Contains(address, "@"):
		return nil, errors.New("tsq: give the login as Secret, not in the URL")
	case err != nil || parsed.Host == "" || parsed.Scheme != "http" && parsed.Scheme != "https":
		return nil, fmt.Errorf("tsq: a URL must look like %s, not %q", defaultURL, address)
	case tlsConfig != nil && parsed.Scheme != "https":
		return nil, fmt.Errorf("tsq: TLS is configured, but %s is not an https URL", address)
	}
	n := &node{url: strings.TrimRight(address, "/"), header: http.Header{"User-Agent": {"tsq-go"}}, log: log}
	if secret != "" {
		n.header.Set("Authorization", "Bearer "+secret)
	}
	n.pool.Store(&http.Transport{
		// A dial can outlive its request, and so needs limits of its own.
		DialContext:         (&net.Dialer{Timeout: 2 * timeout}).DialContext,
		TLSHandshakeTimeout: 2 * timeout,
		TLSClientConfig:     tlsConfig,
		MaxIdleConnsPerHost: maxConcurrency,
		IdleConnTimeout:     15 * time.Second,
		DisableCompression:  true,
	})
	return n, nil
}

// try makes one attempt. Before the first, it checks that this is an nsqd that ignores none of the
// library's parameters.
func (n *node) try(ctx context.Context, timeout time.Duration, send attempt) error {
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, errSilent)
	defer cancel()
	if n.info.Load() == nil {
		var info nodeInfo
		if err := n.sendJSON(ctx, "GET", "/info", nil, nil, &info); err != nil {
			return err
		}
		if !slices.Contains(info.Features, "queues") {
			detail := n.url + " is not the HTTP port of an nsqd of tsq after 0.5.0"
			return n.failed(&Error{Code: "NOT_SUPPORTED", Detail: detail})
		}
		n.info.Store(&info)
	}
	return send(ctx, n)
}

// sendJSON is like send, with JSON in each direction. The fields may be nil.
func (n *node) sendJSON(ctx context.Context, method, path string, query url.Values, fields, reply any) (err error) {
	var body []byte
	if fields != nil {
		if body, err = json.Marshal(fields); err != nil {
			return fmt.Errorf("tsq: %w", err)
		}
	}
	if body, err = n.send(ctx, method, path, query, body); err != nil {
		return err
	}
	if err := json.Unmarshal(body, reply); err != nil {
		detail := fmt.Sprintf("%s%s: %v", n.url, path, err)
		return n.failed(&Error{Code: "BAD_RESPONSE", Detail: detail, temporary: true, cause: err})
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
	request.Header = n.header
	response, err := n.pool.Load().RoundTrip(request)
	if err != nil {
		return nil, n.networkError(ctx, path, err)
	}
	defer response.Body.Close()
	reply, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, n.networkError(ctx, path, err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, n.statusError(path, response.StatusCode, reply)
	}
	n.failing.Store(false)
	return reply, nil
}

func (n *node) networkError(ctx context.Context, path string, cause error) error {
	detail := fmt.Sprintf("%s%s: %v", n.url, path, cause)
	e := &Error{Code: "DISCONNECTED", Detail: detail, temporary: true, cause: cause}
	var certificate *tls.CertificateVerificationError
	var operation *net.OpError
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
		return e // says nothing about the node
	case ctx.Err() != nil:
		e.Code = "TIMEOUT"
	case errors.As(cause, &certificate):
		e.Code, e.temporary = "BAD_CERTIFICATE", false
	case errors.As(cause, &operation) && operation.Op == "dial":
		e.Code = "UNREACHABLE"
	}
	return n.failed(e)
}

func (n *node) statusError(path string, status int, body []byte) error {
	var reply struct {
		Message string        `json:"message"`
		Detail  string        `json:"detail"`
		Results []tokenResult `json:"results"`
	}
	if json.Unmarshal(body, &reply) != nil || reply.Message == "" {
		reply.Message = fmt.Sprint("HTTP_", status) // a proxy's error page
	}
	code, cause, _ := strings.Cut(reply.Message, " ")
	detail := cmp.Or(reply.Detail, cause, fmt.Sprint("status ", status))
	e := &Error{Code: code, Detail: fmt.Sprintf("%s (%s%s)", detail, n.url, path), results: reply.Results}
	isBusy := status >= 500 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
	// A full topic is reported at once, so that the application can slow down.
	e.temporary = reply.Results != nil || isBusy && code != "TOPIC_FULL"
	if e.temporary {
		return n.failed(e)
	}
	return e
}

func (n *node) failed(e *Error) error {
	if !n.failing.Swap(true) {
		n.log.Warn("tsq: a request has failed", "error", e)
	}
	// A load balancer may choose another node only for a new connection.
	n.disconnect()
	return e
}

// disconnect makes later requests use new connections. Requests in progress continue.
func (n *node) disconnect() {
	n.pool.Swap(n.pool.Load().Clone()).CloseIdleConnections()
}
