package tsq_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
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
	queue *tsq.Queue[string]
	log   logBuffer
	// batched counts the jobs in requests to /pub/batch.
	batched atomic.Int64
}

// The server never responds to a job whose data is "hang", and refuses a request with one whose data is "bad".
func newSocketStage(t *testing.T) (s *socketStage, hanging chan struct{}) {
	t.Parallel()
	s, hanging = &socketStage{}, make(chan struct{}, 100)
	memory := tsqtest.NewServer()
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body := must(io.ReadAll(r.Body))
		if r.URL.Path == "/pub/batch" {
			s.batched.Add(int64(bytes.Count(body, []byte(`"body"`))))
		}
		switch {
		case bytes.Contains(body, []byte("hang")):
			hanging <- struct{}{}
			<-r.Context().Done()
		case bytes.Contains(body, []byte(`"bad`)):
			http.Error(w, `{"message":"TOPIC_FULL"}`, http.StatusServiceUnavailable)
		default:
			r.Body = io.NopCloser(bytes.NewReader(body))
			response := must(memory.RoundTrip(r))
			w.WriteHeader(response.StatusCode)
			must(io.Copy(w, response.Body))
		}
	}))
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	client := must(tsq.NewClient(tsq.Config{URLs: []string{s.URL}, Logger: s.log.logger()}))
	s.queue = tsq.NewQueue[string](client, "q", nil)
	equal(t, s.queue.Declare(background), nil)
	return s, hanging
}

// hang keeps an add in flight until the test ends, so that later ones share their requests.
func (s *socketStage) hang(t *testing.T, hanging chan struct{}) {
	ctx, cancel := context.WithCancel(background)
	t.Cleanup(cancel)
	go s.queue.Add(ctx, "hang", nil)
	<-hanging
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
	must(s.queue.Add(background, "first", &tsq.AddOptions{ID: "taken"}))
	s.hang(t, hanging)
	ids := []string{"a", "taken", "bad", "b", "c"}
	outcomes := make([]string, len(ids))
	var all sync.WaitGroup
	for i, id := range ids {
		all.Add(1)
		go func() {
			defer all.Done()
			added, err := s.queue.Add(background, id, &tsq.AddOptions{ID: id})
			outcomes[i] = fmt.Sprint(added.Status, err != nil && strings.Contains(err.Error(), "TOPIC_FULL"))
		}()
	}
	all.Wait()
	equal(t, outcomes, []string{"addedfalse", "duplicatefalse", "true", "addedfalse", "addedfalse"})
	equal(t, int(s.batched.Load()), len(ids))
}

func TestASharedAddKeepsItsOwnDeadline(t *testing.T) {
	s, hanging := newSocketStage(t)
	s.hang(t, hanging)
	ctx, cancel := context.WithTimeout(background, 50*time.Millisecond)
	defer cancel()
	_, err := s.queue.Add(ctx, "hang too", nil)
	equal(t, []bool{errors.Is(err, tsq.ErrUnavailable), errors.Is(err, context.DeadlineExceeded)}, []bool{true, true})
}
