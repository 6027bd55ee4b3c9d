package tsq_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

// A socketStage is a queue on a server in memory that is reached through real connections.
type socketStage struct {
	*httptest.Server
	queue  *tsq.Queue[string]
	log    logBuffer
	client *tsq.Client
	// batched counts the jobs in requests to /pub/batch.
	batched atomic.Int64
	// requests counts those to /calls.
	requests, connections atomic.Int64
}

// The server never responds to a request with the text "hang", and refuses one with "refused".
// Neither text is hexadecimal, so no random id contains it.
// Unless a call for the id "slow" is alone, it has to be repeated.
func newSocketStage(t *testing.T) (s *socketStage, hanging chan struct{}) {
	t.Parallel()
	s, hanging = &socketStage{}, make(chan struct{}, 100)
	memory := tsqtest.NewServer()
	s.Server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))
		if r.URL.Path == "/pub/batch" {
			s.batched.Add(int64(bytes.Count(body, []byte(`"body"`))))
		}
		if r.URL.Path == "/calls" {
			s.requests.Add(1)
		}
		switch {
		case bytes.Contains(body, []byte("hang")):
			hanging <- struct{}{}
			<-r.Context().Done()
		case bytes.Contains(body, []byte(`"refused`)):
			http.Error(w, `{"message":"TOPIC_FULL"}`, http.StatusServiceUnavailable)
		default:
			r.Body = io.NopCloser(bytes.NewReader(body))
			response := must(memory.RoundTrip(r))
			w.WriteHeader(response.StatusCode)
			must(w.Write(deferSlow(body, must(io.ReadAll(response.Body)))))
		}
	}))
	s.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			s.connections.Add(1)
		}
	}
	s.Start()
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	s.client = must(tsq.NewClient(tsq.Config{URLs: []string{s.URL}, Lease: time.Hour, Logger: s.log.logger()}))
	s.queue = tsq.NewQueue[string](s.client, "q", nil)
	equal(t, s.queue.Declare(background), nil)
	return s, hanging
}

func deferSlow(request, response []byte) []byte {
	var given struct{ Calls []struct{ ID string } }
	var answer struct{ Replies []any }
	if json.Unmarshal(request, &given) != nil || len(given.Calls) < 2 {
		return response
	}
	must(0, json.Unmarshal(response, &answer))
	for i, call := range given.Calls {
		if call.ID == "slow" {
			answer.Replies[i] = map[string]string{"outcome": "again"}
		}
	}
	return must(json.Marshal(map[string]any{"replies": answer.Replies}))
}

// hang keeps a call in flight until the test ends.
func hang(t *testing.T, hanging chan struct{}, call func(context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(background)
	t.Cleanup(cancel)
	go call(ctx)
	<-hanging
	return cancel
}

// together makes a call for each id behind one that hangs, so that all share one request.
func (s *socketStage) together(t *testing.T, hanging chan struct{}, ids []string, call func(ctx context.Context, id string) string) []string {
	gathered := s.queue.GatherWithoutLimit()
	end := hang(t, hanging, func(ctx context.Context) { call(ctx, "hang") })
	outcomes := make([]string, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Go(func() {
			outcomes[i] = call(background, id)
		})
	}
	for gathered() < len(ids) {
		time.Sleep(time.Millisecond)
	}
	end()
	all.Wait()
	return outcomes
}

func TestALoneAddSharesNothingAndSurvivesAClosedConnection(t *testing.T) {
	s, _ := newSocketStage(t)
	for range 3 {
		equal(t, must(s.queue.Add(background, "a", nil)).Status, tsq.StatusAdded)
		s.CloseClientConnections()
	}
	equal(t, []int{int(s.batched.Load()), s.log.count("level=")}, []int{0, 0})
}

func TestConcurrentAddsKeepTheirOwnResults(t *testing.T) {
	s, hanging := newSocketStage(t)
	must(s.queue.Add(background, "taken", &tsq.AddOptions{ID: "taken"}))
	ids := []string{"a", "taken", "refused", "b", "c"}
	outcomes := s.together(t, hanging, ids, func(ctx context.Context, id string) string {
		added, err := s.queue.Add(ctx, id, &tsq.AddOptions{ID: id})
		return fmt.Sprint(added.Status, err != nil && strings.Contains(err.Error(), "TOPIC_FULL"))
	})
	equal(t, outcomes, []string{"addedfalse", "duplicatefalse", "true", "addedfalse", "addedfalse"})
	equal(t, int(s.batched.Load()), len(ids))
}

func TestConcurrentCallsOfAllQueuesShareARequest(t *testing.T) {
	s, hanging := newSocketStage(t)
	other := tsq.NewQueue[string](s.client, "other", nil)
	must(s.queue.Add(background, "", &tsq.AddOptions{ID: "a", Delay: time.Hour}))
	must(s.queue.Add(background, "", &tsq.AddOptions{ID: "slow", Delay: time.Hour}))
	must(other.Add(background, "", &tsq.AddOptions{ID: "b"}))
	outcomes := s.together(t, hanging, []string{"a", "b", "none", "slow"}, func(ctx context.Context, id string) string {
		result, _ := map[bool]*tsq.Queue[string]{false: s.queue, true: other}[id == "b"].Promote(ctx, id)
		return string(result)
	})
	equal(t, outcomes, []string{"promoted", "waiting", "not_found", "promoted"})
	// The one that hangs, the shared one, and the repetition of the slow call.
	equal(t, s.requests.Load(), 3)
}

func TestASlowCallDelaysNoOther(t *testing.T) {
	s, hanging := newSocketStage(t)
	hang(t, hanging, func(ctx context.Context) { s.queue.Cancel(ctx, "hang") })
	equal(t, must(s.queue.Promote(background, "a")), tsq.ResultNotFound)

	// A read does not wait for a change even for a moment.
	s.queue.GatherWithoutLimit()
	hang(t, hanging, func(ctx context.Context) { s.queue.Cancel(ctx, "hang") })
	equal(t, must(s.queue.Counts(background)), tsq.Counts{})
}

func TestASharedCallKeepsItsOwnDeadline(t *testing.T) {
	s, hanging := newSocketStage(t)
	gathered := s.queue.GatherWithoutLimit()
	for _, call := range []func(ctx context.Context) error{
		func(ctx context.Context) error { _, err := s.queue.Add(ctx, "hang", nil); return err },
		func(ctx context.Context) error { _, err := s.queue.Find(ctx, "hang"); return err },
	} {
		hang(t, hanging, func(ctx context.Context) { call(ctx) })
		ctx, cancel := context.WithTimeout(background, 50*time.Millisecond)
		defer cancel()
		err := call(ctx)
		equal(t, []bool{errors.Is(err, tsq.ErrUnavailable), errors.Is(err, context.DeadlineExceeded)}, []bool{true, true})
		equal(t, gathered(), 0)
	}
}

func TestQueuesShareTheirConnections(t *testing.T) {
	s, _ := newSocketStage(t)
	for i := range 50 {
		queue := tsq.NewQueue[int](s.client, fmt.Sprint("q", i), nil)
		must(queue.Find(background, must(queue.Add(background, i, nil)).ID))
	}
	// One has the declarations, and the other the adds and the calls.
	equal(t, s.connections.Load(), 2)
}
