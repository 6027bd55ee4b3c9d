package tsq_test

import (
	"bytes"
	"context"
	"database/sql"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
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
	client *tsq.Client
	queue  *tsq.Queue[int]
	// refuse returns the error code for a request, which is its path and its body; "" lets it pass.
	refuse func(request string) string
	// rewrite changes the bodies of responses.
	rewrite *strings.Replacer
	// intercept may respond in place of the server, as a proxy does. With the status 0 it does not.
	intercept func(url string) (status int, body string)
	log       logBuffer

	mu       sync.Mutex
	requests []string
}

func newStage(t *testing.T, options *tsq.QueueOptions) *stage {
	t.Parallel()
	s := &stage{T: t, server: tsqtest.NewServer(), refuse: func(string) string { return "" }, rewrite: strings.NewReplacer()}
	s.connect(tsq.Config{}, options)
	return s
}

func (s *stage) connect(config tsq.Config, options *tsq.QueueOptions) {
	config.Transport, config.Logger = s, s.log.logger()
	s.client = must(tsq.NewClient(config))
	s.queue = tsq.NewQueue[int](s.client, "q", options)
}

func (s *stage) RoundTrip(r *http.Request) (*http.Response, error) {
	body := must(io.ReadAll(r.Body))
	request := r.URL.Path + " " + string(body)
	s.mu.Lock()
	s.requests = append(s.requests, request)
	s.mu.Unlock()
	if s.intercept != nil {
		if status, text := s.intercept(r.URL.Host + r.URL.RequestURI()); status != 0 {
			return &http.Response{StatusCode: status, Body: io.NopCloser(strings.NewReader(text))}, nil
		}
	}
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

// A logBuffer keeps a logger's lines, without their times.
type logBuffer struct {
	mu    sync.Mutex
	lines []string
}

func (b *logBuffer) Write(line []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	_, rest, _ := strings.Cut(string(line), " ")
	b.lines = append(b.lines, rest)
	return len(line), nil
}

func (b *logBuffer) logger() *slog.Logger { return slog.New(slog.NewTextHandler(b, nil)) }

// without returns the lines that have none of the texts.
func (b *logBuffer) without(texts ...string) (lines string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, line := range b.lines {
		if !slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(line, text) }) {
			lines += line
		}
	}
	return lines
}

func (b *logBuffer) count(text string) int { return strings.Count(b.without(), text) }

// bunTx has the shape of Bun's transaction.
type bunTx struct{ *sql.Tx }

func (bunTx) NewRaw() {}

func (bunTx) ExecContext(context.Context, string, ...any) (sql.Result, error) {
	panic("Bun would drop the arguments")
}

// says checks that an error has a text.
func says(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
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
