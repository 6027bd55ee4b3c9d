package tsq

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

func TestAWorkerHasUpTo1000Slots(t *testing.T) {
	t.Parallel()
	// The timeout is checked next, so a worker with a valid concurrency does not start either.
	for concurrency, want := range map[int]string{1000: "ShutdownTimeout", 1001: "Concurrency must be from 1 to 1000"} {
		var from source
		err := new(Client).work(context.Background(), from, nil, WorkOptions{Concurrency: concurrency, ShutdownTimeout: 1})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%d: got %v, want %s", concurrency, err, want)
		}
	}
}

func TestAClientMakes64CallsAtATime(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Write([]byte(`{"features":["calls","results"]}`))
	}))
	defer server.Close()
	c, err := NewClient(Config{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	started, release, ended := make(chan struct{}, 65), make(chan struct{}), make(chan error, 65)
	for range 65 {
		go func() {
			ended <- c.call(context.Background(), c.nodes[0], func(context.Context, *node) error {
				started <- struct{}{}
				<-release
				return nil
			})
		}()
	}
	for range 64 {
		<-started
	}
	select {
	case <-started:
		t.Error("the 65th call has not waited")
	case <-time.After(20 * time.Millisecond):
	}
	close(release)
	for range 65 {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
}

func TestAWorkerTakesNoJobsWith100AbandonedHandlersOrAsManyAsItHasSlots(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ concurrency, abandoned, free int }{
		{1, 99, 1}, {1, 100, 0}, {1, 101, 0}, {101, 100, 101}, {101, 101, 0},
	} {
		var w worker
		w.finishRules = new(finishRules)
		w.concurrency, w.abandoned = c.concurrency, c.abandoned
		if free := w.freeSlots(); free != c.free {
			t.Errorf("%+v: got %d free slots", c, free)
		}
	}
}
