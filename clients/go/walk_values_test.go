package tsq_test

// What the walk passes, and how it sees what a call has done.

import (
	"bytes"
	"context"
	"crypto/tls"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

// entryPoints has the functions, which reflection cannot list, and a value of each type with methods.
var entryPoints = map[string]any{
	"NewClient": tsq.NewClient, "NewQueue": tsq.NewQueue[any], "Handle": tsq.Handle[any], "Pgx": tsq.Pgx[struct{}, pgxRow],
	"HoldQueue": tsq.HoldQueue, "Postpone": tsq.Postpone, "Reject": tsq.Reject, "Stopping": tsq.Stopping, "NewServer": tsqtest.NewServer,
	"Returning": tsq.Returning[any, any], "ResultOf": tsq.ResultOf[any, any], "ResultOfTx": tsq.ResultOfTx[any, any],
	"UpdateProgress": tsq.UpdateProgress, "MarkCompleted": tsq.MarkCompleted, "IsLastAttempt": tsq.IsLastAttempt, "ResultError": &tsq.ResultError{},
	"NewTopic": tsq.NewTopic[any], "Topic": &tsq.Topic[any]{}, "Consumer": &tsq.Consumer{}, "BatchErrors": tsq.BatchErrors{},
	"Client": &tsq.Client{}, "Queue": &tsq.Queue[any]{}, "Server": &tsqtest.Server{},
	"Error": &tsq.Error{}, "Headers": &tsq.Headers{}, "Settings": tsq.Settings{}, "Message": tsq.Message{},
}

// seenElsewhere has the options that change nothing in a call that succeeds at once, with their tests.
var seenElsewhere = map[string]string{
	"Config.Timeout":                 "TestAResponseThatIsNotNsqdsIsUnavailable",
	"Config.OutboxTable":             "TestAnEventInATransactionIsNoJob",
	"ConsumeOptions.ShutdownTimeout": "TestShutdownTimeoutEndsABatch",
	"BatchOptions.ShutdownTimeout":   "TestShutdownTimeoutEndsABatch",
	"BatchOptions.Wait":              "TestStoppingStartsAnIncompleteBatch",
	"Consumer.SetConcurrency#1":      "TestAConsumerCanBePausedAndResized",
	"Server.Advance#1":               "ExampleQueue_WorkByName",
	"WorkOptions.ShutdownTimeout":    "TestShutdownTimeoutGivesJobsBack",
}

type expectation int

const (
	noPanic expectation = iota
	effect              // the outcome differs from that with the usual arguments
	message             // there is an error or a warning
)

type input struct {
	value any // nil for the zero value
	want  expectation
}

type hidden struct{ to string }

func inputsFor(t *testing.T, place, field string, kind reflect.Type) []input {
	switch reflect.New(kind).Interface().(type) {
	case *time.Duration:
		if field == "Delay" {
			return append(inputsFor(t, place, "", kind), input{time.Until(time.Time{}), message}, input{5 * time.Second * time.Second, message})
		}
		return []input{{}, {time.Minute, effect}, {time.Duration(5), message}, {time.Duration(3600000), message}, {-time.Second, noPanic}}
	case *time.Time:
		return []input{
			{}, {time.Now().Add(time.Hour), effect}, {time.Now().Add(-time.Hour), noPanic},
			{time.Unix(0, 0), message}, {must(time.Parse("15:04", "23:30")), message}, {time.Unix(time.Now().UnixMilli(), 0), message},
		}
	case *int:
		if field == "Priority" {
			return []input{{}, {-1, effect}, {1 << 30, message}}
		}
		return []input{{}, {7, effect}, {-1, message}}
	case *string, *tsq.Replace:
		if field == "Retry" {
			return []input{{"1s..2s", effect}, {"false", message}, {"off", message}, {"0", message}, {"3", message}, {"never", message}}
		}
		return []input{{}, {"other", effect}, {"a b:\xff\n", effect}}
	case *tsq.State:
		return []input{{}, {"dead", effect}, {"failed", message}, {"cancelled", message}}
	case **int:
		return []input{{}, {new(-1), effect}, {new(1 << 30), message}}
	case **any:
		return []input{{}, {new(any(2)), effect}, {new(any(hidden{"ann"})), message}, {new(any(func() {})), message}}
	case *bool:
		return []input{{}, {true, effect}}
	case *[]string:
		return []input{{}, {[]string{"other"}, effect}, {[]string{""}, message}, {[]string{"redis://other"}, message}}
	case *[]tsq.Child:
		return []input{{}, {[]tsq.Child{{Data: 1}}, effect}, {[]tsq.Child{{Data: func() {}}}, message}}
	case *[]byte:
		return []input{{}, {[]byte("other"), effect}}
	case *any:
		return []input{
			{nil, effect}, {(*hidden)(nil), effect}, {[]byte(`{"to":"ann"}`), message}, {`{"to":"ann"}`, message}, {"\xff", message},
			{hidden{"ann"}, message}, {&hidden{"ann"}, message}, {[]hidden{{"ann"}}, message}, {errors.New("no"), message},
			{map[string]any{"cause": errors.New("no")}, message}, {strings.NewReader("1"), message}, {func() {}, message},
			{make(chan int), message}, {tsq.AddOptions{}, message}, {[]tsq.NewJob[int]{{}}, message}, {&tsq.Job[int]{}, message},
		}
	case *tsq.Settings:
		return []input{
			{}, {tsq.Settings{"rate": "5/s"}, effect}, {tsq.Settings{"timeout": "1m"}, message}, {tsq.Settings{"MaxRetry": 3}, message},
			{tsq.Settings{"rate": func() {}}, message}, {tsq.Settings{"retain_for": time.Duration(7)}, message},
			{tsq.Settings{"retry": (*time.Duration)(nil)}, effect}, {tsq.Settings{"max_attempts": false}, message},
		}
	case *tsq.Headers:
		return []input{
			{}, {tsq.Headers{"a": "b"}, effect}, {tsq.Headers{"x-delay": "5000"}, message}, {tsq.Headers{"##priority": "high"}, message},
			{tsq.Headers{"##id": "a", "name": "resize"}, message}, {tsq.Headers{"##id": "a", "##max_attempts": "1"}, message},
		}
	case *tsq.Handlers:
		return []input{{nil, message}, {tsq.Handlers{"": nil}, message}}
	case *tsq.Tx:
		return []input{{nil, message}, {(*sql.Tx)(nil), message}, {(*sql.DB)(nil), message}, {bunTx{}, message}}
	case *error:
		return []input{{}, {(*tsq.Error)(nil), noPanic}, {fmt.Errorf("wrapped: %w", tsq.Postpone(time.Hour)), message}}
	case *http.RoundTripper:
		// The library's own transport would leave this process.
		return []input{{(*http.Transport)(nil), message}, {tsqtest.NewServer(), effect}}
	case **slog.Logger:
		return []input{{}, {&slog.Logger{}, message}}
	case **tls.Config:
		return []input{{}, {&tls.Config{}, message}}
	case **tsq.Client, **tsq.Queue[any], **tsq.Topic[any], **tsq.Consumer, **http.Request:
		return []input{{nil, message}, {reflect.New(kind.Elem()).Interface(), message}}
	case **tsqtest.Server:
		return []input{{nil, message}, {&tsqtest.Server{}, noPanic}}
	case **tsq.Error, **tsq.ResultError, **tsq.Headers, *tsq.Message, *tsq.BatchErrors, *tsq.Tracing:
		return []input{{}}
	}
	switch {
	case optionsIn(kind) != nil && kind.Kind() == reflect.Struct:
		return nil // its fields are varied one by one
	case optionsIn(kind) != nil:
		return []input{{}}
	case kind.Kind() == reflect.Func || kind.Kind() == reflect.Interface:
		return []input{{nil, message}}
	}
	t.Fatalf("add inputs for the type %v of %s", kind, place)
	return nil
}

// A world records what calls send and say. It has a server, with one job waiting in the queue "q".
type world struct {
	ctx    context.Context
	cancel func()
	before *slog.Logger
	server *tsqtest.Server
	client *tsq.Client
	queue  *tsq.Queue[any]
	log    logBuffer

	mu   sync.Mutex
	sent []string
}

type outcome struct{ did, said, panicked string }

func newWorld() *world {
	w := &world{server: tsqtest.NewServer()}
	w.ctx, w.cancel = context.WithCancel(background)
	w.before = slog.Default()
	slog.SetDefault(w.log.logger())
	w.client = must(tsq.NewClient(tsq.Config{Transport: w}))
	w.queue = tsq.NewQueue[any](w.client, "q", nil)
	must(w.queue.Add(w.ctx, 1, &tsq.AddOptions{ID: "q"}))
	w.sent = nil
	return w
}

// finishJob is for the calls that wait for the job's end.
func (w *world) finishJob() {
	queue := tsq.NewQueue[any](w.server.Client(), "q", &tsq.QueueOptions{KeepResults: true})
	must(0, w.drain(queue, func(context.Context, *tsq.Message) error { return nil }))
}

func (w *world) stop() {
	w.cancel()
	slog.SetDefault(w.before)
}

var tomorrow = time.Now().Add(24 * time.Hour)

func (w *world) usual(t *testing.T, kind reflect.Type) any {
	succeed := func(context.Context, *tsq.Message) error { return nil }
	handleEvent := func(context.Context, *tsq.Event[any]) error { return nil }
	for _, value := range []any{
		w.client, w.queue, w.server, &tsq.Error{}, &tsq.Headers{}, tsq.Settings{}, tsq.Message{}, "q", []byte("{}"), time.Hour, tomorrow,
		tsq.Config{Transport: w}, &tsq.AddOptions{}, &tsq.WorkOptions{}, []tsq.NewJob[any]{{Data: 1}, {Data: 2}},
		&tsq.QueueOptions{Schedules: map[string]tsq.Schedule{"tick": {Every: time.Hour, Data: 1}}},
		&tsq.ResultError{}, func(*tsq.FoundJob[any]) bool { return true }, func(context.Context, *tsq.Job[any]) (any, error) { return 1, nil },
		tsq.Schedule{Every: time.Hour, Data: 1}, &tsq.ListSchedulesOptions{},
		tsq.NewTopic[any](w.client, "q"), tsq.NewTopic[any](w.client, "q").Consumer("q", handleEvent, nil), 3, tsq.BatchErrors{},
		[]tsq.NewEvent[any]{{Data: 1}, {Data: 2}}, &tsq.ConsumeOptions{}, &tsq.BatchOptions{},
		handleEvent, func(context.Context, []*tsq.Event[any]) error { return nil },
		&tsq.ListOptions{}, tsq.Changes[any]{Data: new(any(3))},
		succeed, tsq.Handlers{"": succeed}, func(context.Context, *tsq.Job[any]) error { return nil },
		func(ctx context.Context) error {
			return w.queue.Work(ctx, func(context.Context, *tsq.Job[any]) error { return nil }, nil)
		},
		must(http.NewRequest("GET", "http://nsqd/info", http.NoBody)),
	} {
		if reflect.TypeOf(value) == kind {
			return value
		}
	}
	for _, value := range []any{1, w.ctx, w, tsq.Pgx(w), errors.New("no")} {
		if kind.Kind() == reflect.Interface && reflect.TypeOf(value).Implements(kind) {
			return value
		}
	}
	t.Fatalf("add a usual value of the type %v", kind)
	return nil
}

var byChance = regexp.MustCompile(`[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|[\da-f]{32}|3[56]\d{5}(\.\d+e\+06|ms)?|3\.[56]\d*e\+06|1\d{12}`)

func (w *world) record(text string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if strings.Contains(text, "hold_for=") {
		text, _, _ = strings.Cut(text, "{") // the body has the same, as a time
	}
	w.sent = append(w.sent, byChance.ReplaceAllString(text, "?"))
}

// RoundTrip records the first /receive, and of a worker's later requests only a response that is no finish.
func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	body := must(io.ReadAll(r.Body))
	r.Body = io.NopCloser(bytes.NewReader(body))
	w.mu.Lock()
	hasReceived := slices.ContainsFunc(w.sent, func(text string) bool { return strings.Contains(text, "/receive") })
	w.mu.Unlock()
	if !hasReceived || !slices.Contains([]string{"/receive", "/finish", "/extend"}, r.URL.Path) {
		w.record(fmt.Sprint(r.URL, r.Header.Get("Authorization"), string(body)))
	}
	if hasReceived && r.URL.Path == "/receive" {
		w.cancel()
	}
	return w.server.RoundTrip(r)
}

// Exec and QueryRow make the world a transaction of pgx.
func (w *world) Exec(_ context.Context, statement string, args ...any) (struct{}, error) {
	w.record(fmt.Sprint(statement, args))
	return struct{}{}, nil
}

func (w *world) QueryRow(_ context.Context, statement string, args ...any) pgxRow {
	w.record(fmt.Sprint(statement, args))
	return "[]"
}

// outcomeOf first uses what a call has returned, since a mistake may show only then.
func (w *world) outcomeOf(name string, results []reflect.Value) outcome {
	var errs []error
	for _, result := range results {
		if result.Type() == reflect.TypeFor[error]() && (name == "HoldQueue" || name == "Postpone" || name == "Reject") {
			w.handle(func(context.Context, *tsq.Message) error { return result.Interface().(error) })
		} else if err, ok := result.Interface().(error); ok && result.Type() == reflect.TypeFor[error]() {
			errs = append(errs, err)
		}
	}
	if len(results) > 0 && errs == nil {
		errs = append(errs, w.use(results[0]))
	}
	said := w.log.without("error=no")
	if err := errors.Join(errs...); err != nil {
		said += err.Error()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	// A call with a transaction declares in the background, at a time of its own.
	sent := slices.DeleteFunc(slices.Clone(w.sent), func(text string) bool {
		return strings.HasSuffix(name, "Tx") && strings.Contains(text, "/channel/declare")
	})
	if name == "HoldQueue" {
		slices.Sort(sent) // the hold and the postponement are sent at the same time
	}
	return outcome{did: strings.Join(sent, "\n"), said: said}
}

func (w *world) use(result reflect.Value) (err error) {
	switch result.Type() {
	case reflect.TypeFor[*tsq.Client]():
		queue := tsq.NewQueue[any](result.Interface().(*tsq.Client), "q", nil)
		if _, err = queue.Add(w.ctx, 1, nil); err == nil {
			err = w.drain(queue, func(context.Context, *tsq.Message) error { return nil })
		}
	case reflect.TypeFor[*tsq.Queue[any]]():
		queue := result.Interface().(*tsq.Queue[any])
		if err = queue.Declare(w.ctx); err == nil {
			_, err = queue.AddTx(w.ctx, tsq.Pgx(w), 1, nil)
		}
	case reflect.TypeFor[*tsq.Topic[any]]():
		_, err = result.Interface().(*tsq.Topic[any]).Publish(w.ctx, 1, nil)
	case reflect.TypeFor[*tsq.Consumer]():
		err = result.Interface().(*tsq.Consumer).Run(w.ctx)
	case reflect.TypeFor[tsq.Tx]():
		tx, _ := result.Interface().(tsq.Tx)
		_, err = w.queue.AddTx(w.ctx, tx, 1, nil)
	case reflect.TypeFor[func(context.Context, *tsq.Job[any]) error]():
		err = w.drain(w.queue, tsq.Handle(result.Interface().(func(context.Context, *tsq.Job[any]) error)))
	case reflect.TypeFor[tsq.Handler]():
		err = w.drain(w.queue, result.Interface().(tsq.Handler))
	}
	return err
}

func (w *world) handle(handler tsq.Handler) { must(0, w.drain(w.queue, handler)) }

func (w *world) drain(queue *tsq.Queue[any], handler tsq.Handler) error {
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	once := func(ctx context.Context, m *tsq.Message) error {
		defer cancel()
		return handler(ctx, m)
	}
	if handler == nil {
		once = nil
	}
	return queue.WorkByName(ctx, tsq.Handlers{"": once}, nil)
}
