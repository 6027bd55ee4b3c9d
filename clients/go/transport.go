package tsq

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"syscall"
	"time"
)

const (
	// connectTimeout limits all steps of connecting together. A resolver needs 5 s to get past each
	// silent DNS server, for each name that it tries.
	connectTimeout = 30 * time.Second
	// fallbackDelay is how long an IP address has before the host's next one is tried beside it.
	fallbackDelay = 300 * time.Millisecond
	// idleTimeout is how long a connection is reused after its last request. A firewall may forget it later.
	idleTimeout = 15 * time.Second
	// sendBuffer is small because the progress of bytes that the kernel has taken cannot be seen.
	sendBuffer = 64 << 10
	// wsaeconnrefused is ECONNREFUSED on Windows.
	wsaeconnrefused = syscall.Errno(10061)
)

// errSilent is the cause of the library's own timeouts.
var errSilent = errors.New("no response in time")

// newTransport allows stepTimeout for TCP's handshake, and again for that of TLS.
func newTransport(tlsConfig *tls.Config, stepTimeout time.Duration) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return dial(ctx, address, stepTimeout)
		},
		TLSHandshakeTimeout: stepTimeout,
		TLSClientConfig:     tlsConfig,
		MaxIdleConnsPerHost: maxConcurrency,
		IdleConnTimeout:     idleTimeout,
		DisableCompression:  true,
	}
}

// dial differs from net.Dialer in that the timeout begins after the name is resolved. So a slow
// resolver is waited for, while a silent machine is given up in time to try another node.
func dial(ctx context.Context, address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout) // a dial can outlive its request
	defer cancel()
	host, port, _ := net.SplitHostPort(address) // net/http has joined them
	ips, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	connected, failed := make(chan net.Conn), make(chan error, len(ips))
	connect := func(ip net.IPAddr) {
		conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", net.JoinHostPort(ip.String(), port))
		if err != nil {
			failed <- err
			return
		}
		_ = conn.(*net.TCPConn).SetWriteBuffer(sendBuffer) // the connection works without it
		select {
		case connected <- conn:
		case <-ctx.Done():
			conn.Close()
			failed <- ctx.Err()
		}
	}
	for started, failures := 0, 0; failures < len(ips); {
		if started < len(ips) {
			go connect(ips[started])
			started++
		}
		select {
		case conn := <-connected:
			return conn, nil
		case failure := <-failed:
			if failures++; !isAbsent(err) {
				err = failure
			}
		case <-time.After(fallbackDelay):
		}
	}
	return nil, err
}

// isAbsent reports whether a network error shows that nothing runs at the address. The name of a
// container goes away with it.
func isAbsent(err error) bool {
	dns, isDNS := errors.AsType[*net.DNSError](err)
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, wsaeconnrefused) || isDNS && dns.IsNotFound
}

// exchange sends a request and reads its response. It fails with errSilent once nothing has been
// sent or received for the timeout, which does not run while it connects.
func exchange(transport http.RoundTripper, request *http.Request, body []byte, timeout time.Duration) (status int, reply []byte, err error) {
	ctx, cancel := context.WithCancelCause(request.Context())
	watchdog := time.AfterFunc(timeout, func() { cancel(errSilent) })
	defer func() {
		watchdog.Stop()
		if err != nil && context.Cause(ctx) == errSilent && request.Context().Err() == nil {
			err = errSilent
		}
		cancel(nil)
	}()
	progress := func() { watchdog.Reset(timeout) }
	watched := request.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { watchdog.Reset(connectTimeout) },
		GotConn: func(httptrace.GotConnInfo) { progress() },
	}))
	// A short body stays as it is, so that net/http sends it in one packet with the headers.
	if len(body) > sendBuffer {
		watched.Body = io.NopCloser(progressReader{bytes.NewReader(body), progress})
	}
	response, err := transport.RoundTrip(watched)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	var buffer bytes.Buffer
	buffer.Grow(int(min(response.ContentLength, 1<<20)) + bytes.MinRead)
	_, err = buffer.ReadFrom(progressReader{response.Body, progress})
	return response.StatusCode, buffer.Bytes(), err
}

type progressReader struct {
	source   io.Reader
	progress func()
}

func (r progressReader) Read(p []byte) (int, error) {
	r.progress()
	// A read of a chunked body may wait until it has filled its buffer.
	return r.source.Read(p[:min(len(p), 16<<10)])
}
