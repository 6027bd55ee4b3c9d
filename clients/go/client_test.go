package tsq_test

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// silentHost lets the requests to the host "silent" time out.
type silentHost struct {
	others      http.RoundTripper
	hasTimedOut atomic.Bool
}

func (s *silentHost) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host != "silent" {
		return s.others.RoundTrip(r)
	}
	select {
	case <-r.Context().Done():
	case <-time.After(3 * time.Second):
	}
	s.hasTimedOut.Store(true)
	return nil, http.ErrHandlerTimeout
}

func TestOnlyAClusterPassesOverASilentFirstAddress(t *testing.T) {
	for peers, waits := range map[string]bool{`"peers":[],`: false, "": true} {
		t.Run(peers, func(t *testing.T) {
			s := newStage(t, nil)
			s.rewrite = strings.NewReplacer(`"features"`, peers+`"features"`)
			transport := &silentHost{others: s}
			config := tsq.Config{URLs: []string{"http://silent", "http://other"}, Transport: transport, Logger: silent}
			must(tsq.NewQueue[int](must(tsq.NewClient(config)), "q", nil).Add(background, 1, nil))
			equal(t, transport.hasTimedOut.Load(), waits)
		})
	}
}
