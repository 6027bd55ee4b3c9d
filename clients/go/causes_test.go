package tsq_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// refusesThenHangs is a node that refuses one request, and answers no later one.
type refusesThenHangs struct{ hasRefused atomic.Bool }

func (n *refusesThenHangs) RoundTrip(r *http.Request) (*http.Response, error) {
	if n.hasRefused.Swap(true) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: 503, Body: io.NopCloser(strings.NewReader(`{"message":"NOT_REPLICATED"}`))}, nil
}

func TestALastAttemptThatTimesOutKeepsTheEarlierCause(t *testing.T) {
	t.Parallel()
	client := must(tsq.NewClient(tsq.Config{Transport: &refusesThenHangs{}, Lease: time.Second, Timeout: 2 * time.Second}))
	err := client.Publish(background, "q", []byte("1"), nil)
	says(t, err, tsq.CodeTimeout)
	says(t, err, "NOT_REPLICATED")
}
