package tsq

// What is behind an address, and whether a response is nsqd's.

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// neededFeature is in /info from tsq 0.9.0 on, the oldest release that the library supports.
const neededFeature = "results"

type nodeInfo struct {
	Features []string `json:"features"`
	Peers    []string `json:"peers"` // nil without replication
	TCPPort  int      `json:"tcp_port"`
}

func (n *node) isReplicated() bool { return n.info.Load().Peers != nil }

// takesBatches is false for a proxy without the route, until /info has been read again.
func (n *node) takesBatches() bool { return n.lacksBatches.Load() != n.info.Load() }

var infoStep = stepName{what: "request for /info"}

// learn reads /info, together with any other call that needs it.
func (n *node) learn(ctx context.Context) error {
	return n.shareStep(ctx, infoStep, func() error { return n.readInfo(ctx) })
}

// readInfo checks that this is an nsqd of a supported release.
func (n *node) readInfo(ctx context.Context) error {
	var body json.RawMessage
	err := n.sendJSON(ctx, "GET", "/info", nil, nil, &body)
	if hasCode(err, "NOT_FOUND") && strings.Count(n.url, "/") > 2 {
		return n.wrongAddress("has a path that nsqd does not serve, or is tsq's web UI")
	} else if hasCode(err, "NOT_FOUND") {
		return n.wrongAddress("is tsq's web UI")
	} else if err != nil {
		return err
	}
	var info nodeInfo
	var fields map[string]any
	if json.Unmarshal(body, &info) != nil || json.Unmarshal(body, &fields) != nil {
		return n.foreign("/info", body)
	}
	switch {
	case slices.Contains(info.Features, neededFeature):
		// After a failure, only the success of another request shows that the node has recovered.
		if n.info.Swap(&info) == nil {
			n.failing.Store(false)
			n.down.Store(false)
		}
		n.isStale.Store(false)
		return nil
	case info.TCPPort != 0 && info.Features == nil:
		return n.unsupported("is an nsqd of NSQ, which has no jobs or events; replace it with tsq's")
	case info.TCPPort != 0:
		return n.unsupported("is an nsqd older than tsq 0.9.0; upgrade the servers before the applications")
	case fields["version"] != nil && (len(fields) == 1 || len(fields) == 2 && info.Features != nil):
		return n.wrongAddress("is an nsqlookupd")
	}
	return n.foreign("/info", body)
}

// refresh reads /info if it is unknown, and again after a failure. Whatever decides by it calls this first.
// A repeated publish or a renewal does not, so that it depends on no second request.
func (n *node) refresh(ctx context.Context) error {
	if n.hasFreshInfo() {
		return nil
	}
	return n.shareStep(ctx, infoStep, func() error {
		if n.hasFreshInfo() {
			return nil // another call has just read it
		}
		return n.readInfo(ctx)
	})
}

func (n *node) hasFreshInfo() bool { return n.info.Load() != nil && !n.isStale.Load() }

func (n *node) wrongAddress(what string) error { return n.unsupported(what + "; " + useHTTPPort) }

func (n *node) unsupported(what string) error {
	return n.failed(&Error{Code: CodeNotSupported, Detail: n.url + " " + what, isOfAddress: true})
}

// foreign is the error for a status 200 from something else, such as a proxy's page for maintenance.
func (n *node) foreign(path string, body []byte) error {
	n.down.Store(true)
	detail := fmt.Sprintf("%s%s: the response is not nsqd's: %.60q", n.url, path, body)
	return n.failed(&Error{Code: CodeBadResponse, Detail: detail, temporary: true})
}

// fieldOfReply has, for each route, a field that nsqd always sends.
var fieldOfReply = map[string][]byte{
	"/channel/declare": []byte(`"settings"`),
	"/topic/settings":  []byte(`"settings"`),
	"/pub/batch":       []byte(`"results"`),
	callsPath:          []byte(`"replies"`),
	watchPath:          []byte(`"updates"`),
	progressPath:       []byte(`"results"`),
	"/receive":         []byte(`"messages"`),
	"/finish":          []byte(`"results"`),
	"/extend":          []byte(`"results"`),
	"/requeue":         []byte(`"results"`),
	"/postpone":        []byte(`"results"`),
	"/reject":          []byte(`"results"`),
}

var messageID = regexp.MustCompile(`^[0-9a-f]{16}$`)

// isReplyOfNsqd judges a response with status 200 by its body, since a proxy may drop any header.
func isReplyOfNsqd(path string, body []byte) bool {
	switch path {
	case "/pub":
		return string(body) == "OK" || messageID.Match(body)
	case "/delivering":
		return string(body) == "OK" || bytes.HasPrefix(body, []byte("OK - "))
	case "/channel/pause", "/channel/unpause":
		return len(body) == 0 || bytes.Contains(body, []byte(`"scope"`))
	}
	return bytes.Contains(body, fieldOfReply[path])
}

// errorCode tells nsqd's errors from those of gateways, which also send JSON with a message.
var errorCode = regexp.MustCompile(`^[A-Z][A-Z\d_]+( |$)`)

// isAboutRequest reports whether a proxy's status blames the request, so that no repeat would help.
func isAboutRequest(status int) bool {
	switch status {
	case http.StatusBadRequest, http.StatusUnauthorized, http.StatusProxyAuthRequired,
		http.StatusRequestEntityTooLarge, http.StatusRequestURITooLong, http.StatusRequestHeaderFieldsTooLarge:
		return true
	}
	return false
}
