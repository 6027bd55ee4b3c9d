// Package tsq runs background jobs, and publishes and consumes messages, over tsq's HTTP API.
//
// A [Client] holds the connections, and a [Topic] publishes and consumes events. A [Queue] adds, finds, changes and
// runs jobs, which it shares with the queues of that name in Node and Python. Both are safe for
// concurrent use.
package tsq

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	"unicode"
)

const (
	defaultLease = 15 * time.Second
	maxCalls     = 64 // how many calls of one client send requests at the same time
)

// Config says how to reach nsqd. The zero value reaches the one that "tsq up" starts.
type Config struct {
	// URLs are the HTTP addresses of nsqd nodes or load balancers; http://127.0.0.1:4151 by default.
	// A [Queue] needs one node, or nodes that replicate it.
	// "host:port" means http, or https with CAFile or TLS, and "host" alone has nsqd's usual port.
	URLs []string
	// Secret is the login, as "name:password", or the secret for an auth server.
	Secret string
	// CAFile is the path of a CA certificate to trust instead of the system's.
	CAFile string
	// TLS has further options for https URLs, such as a client certificate.
	TLS *tls.Config
	// Lease is how long a message stays with a worker that has died or is cut off; 15 s by default.
	// It does not limit a handler's time. All timeouts are derived from it.
	Lease time.Duration
	// Timeout is how long a call is repeated while nsqd is unavailable; two leases by default.
	Timeout time.Duration
	// Logger gets failed requests and handlers, and lost leases; [slog.Default] by default.
	Logger *slog.Logger
	// Transport replaces the library's own, for tracing, a proxy or a test. It cannot be combined
	// with CAFile or TLS. It should keep as many idle connections as there are concurrent calls.
	Transport http.RoundTripper
	// Tracing gives each publish and each call of a handler a span. See the module tsqotel.
	Tracing Tracing
	// OutboxTable is the table of "tsq outbox create", for [Topic.PublishTx]; tsq_outbox by default.
	OutboxTable string
}

// Client publishes to and consumes any topic.
type Client struct {
	nodes []*node
	turn  atomic.Uint32 // chooses a node while none is healthy
	calls chan struct{}
	log   *slog.Logger

	tracing     Tracing // nil without
	outboxTable string

	declared   sync.Map // of *declaredTopic, by name
	replicated sync.Map // the topics that a node has called replicated, as keys; see declare
	schedules  sync.Map // by topic, whether a queue has sent them; see warnOfUnsentSchedules
	workers    sync.Map // the running ones, as keys
	warned     sync.Map // see warnOnce
	checked    sync.Map // see checkEffects
	checkCount atomic.Int32
	isClosed   atomic.Bool // ends the renewal of schedules; a queue's next call resets it

	lease          time.Duration
	callTimeout    time.Duration
	requestTimeout time.Duration
	interval       time.Duration // between renewals; also the longest wait and pause

	maxMessageBytes atomic.Int64 // see checkRowSizes; 0 until nsqd has been asked
}

// NewClient checks the configuration. The client connects at its first call.
func NewClient(config Config) (*Client, error) {
	lease := cmp.Or(config.Lease, defaultLease)
	if lease < time.Second {
		return nil, fmt.Errorf("tsq: Lease must be at least 1s, but is %s", shown(lease))
	}
	if config.Timeout != 0 && config.Timeout < time.Millisecond {
		return nil, fmt.Errorf("tsq: Timeout must be 0 for the default, or at least 1ms, but is %s", shown(config.Timeout))
	}
	if config.Transport != nil && isNil(config.Transport) {
		return nil, fmt.Errorf("tsq: Transport is a nil %T; omit it for the library's own", config.Transport)
	}
	if config.Tracing != nil && isNil(config.Tracing) {
		return nil, fmt.Errorf("tsq: Tracing is a nil %T; omit it for no spans", config.Tracing)
	}
	if config.Logger != nil && config.Logger.Handler() == nil {
		return nil, errors.New("tsq: Logger has no handler; make it with slog.New")
	}
	secret := strings.TrimRight(config.Secret, "\r\n") // as it is read from a file
	if strings.ContainsFunc(secret, unicode.IsControl) {
		return nil, errors.New("tsq: Secret must be one line of text")
	}
	tlsConfig, err := config.tlsConfig()
	if err != nil {
		return nil, err
	}
	if tlsConfig != nil && config.Transport != nil {
		return nil, errors.New("tsq: with a Transport, configure TLS there instead of in CAFile or TLS")
	}
	c := &Client{
		calls:       make(chan struct{}, maxCalls),
		log:         cmp.Or(config.Logger, slog.Default()),
		tracing:     config.Tracing,
		outboxTable: cmp.Or(config.OutboxTable, "tsq_outbox"),
		lease:       lease,
		callTimeout: cmp.Or(config.Timeout, 2*lease),
		// Several requests can go unanswered before a lease ends.
		requestTimeout: min(max(lease/5, time.Second), 10*time.Second),
		interval:       min(lease/10, 5*time.Second),
	}
	urls, err := parseAddresses(config.URLs, tlsConfig != nil)
	if err != nil {
		return nil, err
	}
	if secret != "" {
		if err := checkAllOrNoTLS(urls, config.Transport); err != nil {
			return nil, err
		}
	}
	c.warnIfBare("Timeout", config.Timeout)
	for _, address := range urls {
		n := newNode(address, secret, tlsConfig, c.requestTimeout, c.log)
		n.custom = config.Transport
		c.nodes = append(c.nodes, n)
	}
	return c, nil
}

func (config Config) tlsConfig() (*tls.Config, error) {
	if config.CAFile == "" {
		return config.TLS, nil
	}
	pem, err := os.ReadFile(config.CAFile)
	if err != nil {
		return nil, fmt.Errorf("tsq: CAFile: %w", err)
	}
	result := cmp.Or(config.TLS.Clone(), &tls.Config{})
	if result.RootCAs != nil {
		return nil, errors.New("tsq: give either CAFile or TLS.RootCAs")
	}
	result.RootCAs = x509.NewCertPool()
	if !result.RootCAs.AppendCertsFromPEM(withoutByteOrderMark(pem)) {
		return nil, fmt.Errorf("tsq: CAFile: %s has no PEM certificate", config.CAFile)
	}
	return result, nil
}

// Close closes the idle connections. It stops no worker; cancel the worker's context for that.
func (c *Client) Close() {
	if c == nil {
		return
	}
	c.workers.Range(func(w, _ any) bool {
		if !w.(*worker).isStopping() {
			c.warnOnce("Close stops no worker; cancel the context of Work or Consume, and wait for it to return")
		}
		return true
	})
	c.warnOfUnsentSchedules()
	c.isClosed.Store(true)
	for _, n := range c.nodes {
		n.disconnect()
	}
}

func (c *Client) after(n *node) *node {
	return c.nodes[(slices.Index(c.nodes, n)+1)%len(c.nodes)]
}

// pick returns the first healthy node from n on, or else each node in turn.
func (c *Client) pick(n *node) *node {
	if len(c.nodes) == 1 {
		return n
	}
	for range c.nodes {
		if !n.failing.Load() {
			return n
		}
		if n.probing.CompareAndSwap(false, true) {
			go c.probe(n)
		}
		n = c.after(n)
	}
	return c.nodes[c.turn.Add(1)%uint32(len(c.nodes))]
}

// probe lets a node prove that it is healthy again, so that no job has to wait for a silent one.
func (c *Client) probe(n *node) {
	time.AfterFunc(c.interval, func() { n.probing.Store(false) })
	ctx := context.WithValue(context.Background(), timeoutKey{}, c.requestTimeout)
	_, _ = n.send(ctx, "GET", "/delivering", nil, nil) // the node records the outcome
}

// headStart is how long the first address has for its first response, before the others are asked too.
const headStart = 500 * time.Millisecond

// greet waits for the first address, unless it is silent while another node of a cluster responds.
// Nodes without replication have their own ids, so none is passed over for being slow.
func (c *Client) greet(ctx context.Context, timeout time.Duration) {
	first := c.nodes[0]
	if len(c.nodes) == 1 || first.failing.Load() || first.info.Load() != nil {
		return
	}
	ended := make(chan *node, len(c.nodes))
	ask := func(n *node) {
		// The node records the outcome, also after this call has ended.
		_ = n.try(context.WithoutCancel(ctx), timeout, func(context.Context, *node) error { return nil })
		ended <- n
	}
	go ask(first)
	for late := time.After(headStart); ; {
		select {
		case <-late:
			for _, n := range c.nodes[1:] {
				go ask(n)
			}
		case n := <-ended:
			if n == first {
				return
			}
			if !n.failing.Load() && n.info.Load() != nil && n.isReplicated() {
				first.failing.Store(true)
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// isDown reports whether no nsqd seems to be running that could end a lease from this address.
func (c *Client) isDown(origin *node) bool {
	if origin.isReplicated() {
		return !slices.ContainsFunc(c.nodes, func(n *node) bool { return !n.down.Load() })
	}
	return origin.down.Load()
}

// An attempt sends the requests of a call to one node.
type attempt func(ctx context.Context, n *node) error

// call repeats an attempt until it succeeds, is refused, or the call's time is up.
// If only is not nil, no other node is asked, unless the nodes turn out to have become a cluster.
func (c *Client) call(ctx context.Context, only *node, send attempt) error {
	return c.callWith(ctx, only, c.requestTimeout, send)
}

// callWith is like call, with the timeout of the first attempt.
func (c *Client) callWith(ctx context.Context, only *node, timeout time.Duration, send attempt) error {
	limited, cancel := context.WithTimeoutCause(ctx, c.callTimeout, errSilent)
	defer cancel()
	select {
	case c.calls <- struct{}{}:
		defer func() { <-c.calls }()
	case <-limited.Done():
	}
	if only == nil && limited.Err() == nil {
		c.greet(limited, timeout)
	}
	var err error = &Error{Code: CodeTimeout, Detail: "the request was not sent", temporary: true}
	var reconnected []*node
	var sameNode *node
	var earlier error // the last failure other than a timeout
	for failures := 0; limited.Err() == nil; failures++ {
		n := cmp.Or(only, sameNode)
		if n == nil {
			n = c.pick(c.nodes[0])
		}
		if err = n.try(limited, timeout, send); !c.mayRetry(err) {
			return err
		}
		if !hasCode(err, CodeTimeout) {
			earlier = err
		}
		if hasCode(err, CodeTimeout) || asError(err).mayNeedTime {
			timeout += timeout / 2 // nsqd may be slow rather than gone
		}
		// Only this node may know that it has stored the message. If it is down, the next attempt tells at once.
		if sameNode = nil; hasCode(err, CodeDisconnected) && !slices.Contains(reconnected, n) {
			sameNode, reconnected = n, append(reconnected, n)
		}
		if only != nil {
			only = cmp.Or(c.standIn(limited, only), only)
		}
		sleep(limited, c.pause(failures))
	}
	// The end of the call may have cut its last attempt short.
	if earlier != nil && hasCode(err, CodeTimeout) {
		err = fmt.Errorf("%w; before that, %s", err, earlier.Error())
	}
	if ctx.Err() != nil && !errors.Is(err, ctx.Err()) {
		return fmt.Errorf("%w (%w)", err, ctx.Err())
	}
	return err
}

// standIn returns a node that can answer for one that has failed, or nil. The nodes may have been
// restarted with replication between two calls, which a new client would see at the same address.
func (c *Client) standIn(ctx context.Context, failed *node) *node {
	n := c.pick(c.nodes[0])
	if n == failed || n.failing.Load() {
		return nil
	}
	if n.learn(context.WithValue(ctx, timeoutKey{}, c.requestTimeout)) != nil || !n.isReplicated() {
		return nil
	}
	return n
}

func (c *Client) mayRetry(err error) bool {
	if err != nil && asError(err).isOfAddress {
		return slices.ContainsFunc(c.nodes, func(n *node) bool { return !n.failing.Load() })
	}
	return errors.Is(err, ErrUnavailable)
}

var anyNode = []*node{nil}

// scopes returns whom to ask so that every node is covered. Nil stands for any node of a cluster.
func (c *Client) scopes(ctx context.Context) ([]*node, error) {
	if len(c.nodes) == 1 {
		return anyNode, nil
	}
	if n := c.pick(c.nodes[0]); n.hasFreshInfo() && n.isReplicated() {
		return anyNode, nil
	}
	scopes := anyNode
	err := c.call(ctx, nil, func(ctx context.Context, n *node) error {
		if err := n.refresh(ctx); err != nil {
			return err
		}
		if !n.isReplicated() {
			i := slices.Index(c.nodes, n)
			scopes = slices.Concat(c.nodes[i:], c.nodes[:i])
		}
		return nil
	})
	return scopes, err
}

// pause returns how long to wait before the next attempt.
func (c *Client) pause(failures int) time.Duration {
	longest := c.interval >> max(5-failures, 0)
	return longest/2 + rand.N(longest/2)
}

func sleep(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
