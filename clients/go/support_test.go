package tsq_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

var (
	background = context.Background()
	silent     = slog.New(slog.NewTextHandler(io.Discard, nil))
)

// A stage is a queue on a server in memory, whose requests a test can read and disturb.
// interop/libraries has the tests against nsqd.
type stage struct {
	*testing.T
	server *tsqtest.Server
	queue  *tsq.Queue[int]
	// refuse returns the error code for a request, which is its path and its body; "" lets it pass.
	refuse func(request string) string
	// rewrite changes the bodies of responses.
	rewrite *strings.Replacer

	mu       sync.Mutex
	requests []string
}

func newStage(t *testing.T, options *tsq.QueueOptions) *stage {
	t.Parallel()
	s := &stage{T: t, server: tsqtest.NewServer(), refuse: func(string) string { return "" }, rewrite: strings.NewReplacer()}
	s.queue = tsq.NewQueue[int](must(tsq.NewClient(tsq.Config{Transport: s, Logger: silent})), "q", options)
	return s
}

func (s *stage) RoundTrip(r *http.Request) (*http.Response, error) {
	body := must(io.ReadAll(r.Body))
	request := r.URL.Path + " " + string(body)
	s.mu.Lock()
	s.requests = append(s.requests, request)
	s.mu.Unlock()
	if code := s.refuse(request); code != "" {
		return &http.Response{StatusCode: 400, Body: io.NopCloser(strings.NewReader(`{"message":"` + code + `"}`))}, nil
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	response := must(s.server.RoundTrip(r))
	response.Body = io.NopCloser(strings.NewReader(s.rewrite.Replace(string(must(io.ReadAll(response.Body))))))
	return response, nil
}

func (s *stage) refuseWith(code, text string) {
	s.refuse = func(request string) string {
		if strings.Contains(request, text) {
			return code
		}
		return ""
	}
}

// sent counts a text in all requests so far.
func (s *stage) sent(text string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return strings.Count(strings.Join(s.requests, "\n"), text)
}

// add adds jobs whose data counts from 0.
func (s *stage) add(count int) {
	jobs := make([]tsq.NewJob[int], count)
	for i := range jobs {
		jobs[i].Data = i
	}
	must(s.queue.AddBulk(background, jobs))
}

// start runs a worker, and returns a function that stops it and waits for it.
func (s *stage) start(options tsq.WorkOptions, handler func(context.Context, *tsq.Job[int]) error) (stop func()) {
	ctx, cancel := context.WithCancel(background)
	done := make(chan error)
	go func() { done <- s.queue.Work(ctx, handler, &options) }()
	return func() {
		cancel()
		equal(s.T, <-done, nil)
	}
}

func (s *stage) count(state tsq.State) (count int) {
	for _, job := range s.server.Jobs("q") {
		if job.State == state {
			count++
		}
	}
	return count
}

func (s *stage) await(count int, state tsq.State) {
	s.Helper()
	for began := time.Now(); s.count(state) != count; time.Sleep(time.Millisecond) {
		if time.Since(began) > time.Minute {
			s.Fatalf("%d jobs are %s, want %d", s.count(state), state, count)
		}
	}
}

func equal[T any](t *testing.T, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
