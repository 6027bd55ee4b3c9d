package tsq

// A short call spends most of its time in net/http, which hands each request to two other goroutines.
// So adds, publishes, job calls and receives to an http:// address are written to a socket by the goroutine that makes them.

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"
)

// maxDirectIdle is small, because concurrent calls share their requests.
const maxDirectIdle = 16

// maxUncheckedIdle is how long a connection may have been idle before a request that is not safe to
// repeat. No server closes one so soon.
const maxUncheckedIdle = 500 * time.Millisecond

// errWasClosed means that the server had closed an idle connection, or has closed it without a response.
var errWasClosed = errors.New("the connection was closed")

type directConn struct {
	net.Conn
	reader  *bufio.Reader
	request []byte
	usedAt  time.Time
}

// A directPool has the connections of one address.
type directPool struct {
	address, basePath string
	headers           string
	dialTimeout       time.Duration
	idle              chan *directConn
}

// newDirectPool returns nil for an address with TLS.
func newDirectPool(address string, header http.Header, dialTimeout time.Duration) *directPool {
	parsed, err := url.Parse(address)
	if err != nil || parsed.Scheme != "http" {
		return nil
	}
	var headers strings.Builder
	headers.WriteString("Host: " + parsed.Host + "\r\n")
	for name := range header {
		headers.WriteString(name + ": " + header.Get(name) + "\r\n")
	}
	return &directPool{
		address:     net.JoinHostPort(parsed.Hostname(), cmp.Or(parsed.Port(), "80")),
		basePath:    parsed.EscapedPath(),
		headers:     headers.String(),
		dialTimeout: dialTimeout,
		idle:        make(chan *directConn, maxDirectIdle),
	}
}

// renewed returns an empty pool for the same address.
func (p *directPool) renewed() *directPool {
	next := *p
	next.idle = make(chan *directConn, maxDirectIdle)
	return &next
}

// take returns an idle connection, or nil. It closes those that have been idle for too long.
func (p *directPool) take(maxIdle time.Duration) *directConn {
	for {
		select {
		case conn := <-p.idle:
			if time.Since(conn.usedAt) < maxIdle {
				return conn
			}
			conn.Close()
		default:
			return nil
		}
	}
}

func (p *directPool) closeIdle() {
	p.take(0)
}

// post fails with errSilent once nothing has been received for the timeout.
func (p *directPool) post(ctx context.Context, target string, body []byte, isRepeatable bool) (int, []byte, error) {
	timeout, maxIdle := timeoutOf(ctx), maxUncheckedIdle
	if isRepeatable {
		maxIdle = idleTimeout
	}
	if conn := p.take(maxIdle); conn != nil {
		// Nothing watches an idle connection, so only a request shows that it was closed.
		if status, reply, err := p.exchange(ctx, conn, target, body, timeout); err != errWasClosed || !isRepeatable {
			return status, reply, err
		}
	}
	socket, err := dial(ctx, p.address, p.dialTimeout)
	if err != nil {
		return 0, nil, err
	}
	return p.exchange(ctx, &directConn{Conn: socket, reader: bufio.NewReaderSize(socket, 16<<10)}, target, body, timeout)
}

func (p *directPool) exchange(ctx context.Context, conn *directConn, target string, body []byte, timeout time.Duration) (int, []byte, error) {
	request := append(conn.request[:0], "POST "...)
	request = append(append(request, p.basePath...), target...)
	request = append(append(request, " HTTP/1.1\r\n"...), p.headers...)
	if id, ok := ctx.Value(workerIDKey{}).(string); ok {
		request = append(append(append(request, "X-Tsq-Worker: "...), id...), "\r\n"...)
	}
	request = strconv.AppendInt(append(request, "Content-Length: "...), int64(len(body)), 10)
	conn.request = append(append(request, "\r\n\r\n"...), body...)

	_ = conn.SetDeadline(time.Now().Add(timeout)) // on a closed connection, the write fails too
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	response, reply, err := conn.roundTrip(timeout)
	if stop() && err == nil && !response.Close && response.StatusCode == http.StatusOK && conn.reader.Buffered() == 0 {
		p.keep(conn)
	} else {
		conn.Close()
	}
	switch {
	case err == nil:
		return response.StatusCode, reply, nil
	case ctx.Err() != nil:
		return 0, nil, ctx.Err()
	case errors.Is(err, os.ErrDeadlineExceeded):
		return 0, nil, errSilent
	}
	return 0, nil, err
}

func (p *directPool) keep(conn *directConn) {
	conn.usedAt = time.Now()
	select {
	case p.idle <- conn:
	default:
		conn.Close()
	}
}

func (c *directConn) roundTrip(timeout time.Duration) (*http.Response, []byte, error) {
	_, err := c.Write(c.request)
	if err == nil {
		_, err = c.reader.Peek(1)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return nil, nil, err
	} else if err != nil {
		return nil, nil, errWasClosed
	}
	buffered, _ := c.reader.Peek(c.reader.Buffered())
	if body, isUsual := usualBody(buffered); isUsual {
		body = bytes.Clone(body)
		_, err = c.reader.Discard(len(buffered))
		return usualResponse, body, err
	}
	response, err := http.ReadResponse(c.reader, nil)
	// A proxy may send interim responses, such as 103 Early Hints. The deadline limits their number.
	for err == nil && response.StatusCode < http.StatusOK {
		response, err = http.ReadResponse(c.reader, nil)
	}
	if err != nil {
		return nil, nil, err
	}
	if length := response.ContentLength; length >= 0 && length <= int64(c.reader.Buffered()) {
		reply := make([]byte, length)
		_, err = io.ReadFull(response.Body, reply)
		return response, reply, err
	}
	var reply bytes.Buffer
	reply.Grow(int(min(response.ContentLength, 1<<20)) + bytes.MinRead)
	_, err = reply.ReadFrom(progressReader{response.Body, func() { _ = c.SetDeadline(time.Now().Add(timeout)) }})
	return response, reply.Bytes(), err
}

// usualResponse stands for every response that usualBody accepts.
var usualResponse = &http.Response{StatusCode: http.StatusOK}

// usualBody accepts exactly one whole response with the status 200, a length, and a connection that
// stays open. It spares those the map of headers that net/http would build.
func usualBody(response []byte) (body []byte, isUsual bool) {
	rest, isOK := bytes.CutPrefix(response, []byte("HTTP/1.1 200 OK\r\n"))
	length := ""
	for isOK {
		var line []byte
		if line, rest, isOK = bytes.Cut(rest, []byte("\n")); string(line) == "\r" {
			return rest, isOK && length == strconv.Itoa(len(rest))
		}
		line = bytes.TrimSuffix(line, []byte("\r"))
		switch name, value, _ := bytes.Cut(line, []byte(": ")); string(name) {
		case "Content-Length":
			isOK, length = isOK && length == "", string(value)
		case "Connection":
			isOK = isOK && string(value) == "keep-alive"
		case "Content-Type", "Date", "X-Nsq-Content-Type":
		default:
			isOK = false
		}
	}
	return nil, false
}
