package tsq_test

// What the walk cannot tell: whether a guess is refused or only warned of, and that right calls are silent.

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

func TestDataIsRefusedIfSomeOfItWouldBeLost(t *testing.T) {
	type node struct {
		Empty struct{}
		Next  *node `json:"-"`
		cache hidden
	}
	ring := &node{cache: hidden{"x"}}
	ring.Next = ring
	for want, all := range map[string][]any{
		"refused": {"\xff", map[string][]string{"a": {"\xff"}}, &tsq.Job[int]{}, hidden{"ann"}, errors.New("no"), &tsq.AddOptions{}, func() {}, struct{ Cause error }{errors.New("no")}, []hidden{{}, {"ann"}}},
		"warned":  {[]byte("{}"), `{"a":1}`},
		"silent": {
			nil, struct{}{}, hidden{}, map[string]int{}, json.RawMessage("{}"), "{", ring, struct{ Mail }{}, "\ufffd",
			[]any{struct{}{}, time.Now(), big.NewInt(1)},
		},
	} {
		for _, data := range all {
			t.Run(fmt.Sprintf("%T", data), func(t *testing.T) {
				s := newStage(t, nil)
				queue := tsq.NewQueue[any](s.client, "q", nil)
				_, err := queue.AddBulk(background, []tsq.NewJob[any]{{Data: data}, {Data: data}})
				outcomes := map[string]string{"true 0 0": "refused", "false 2 1": "warned", "false 2 0": "silent"}
				equal(t, outcomes[fmt.Sprint(err != nil, len(s.server.Jobs("q")), s.log.count("level="))], want)
			})
		}
	}
}

func TestAHandlersTypeThatDoesNotFitIsExplained(t *testing.T) {
	s := newStage(t, nil)
	twice := &tsq.Message{Body: must(json.Marshal([]byte(`{"to":"ann"}`)))}
	says(t, tsq.Handle(func(context.Context, *tsq.Job[Mail]) error { return nil })(background, twice), "json.RawMessage(payload)")
	says(t, tsq.Handle(func(context.Context, *tsq.Job[[]byte]) error { return nil })(background, &tsq.Message{Body: []byte("{}")}), "job.Body")
	ignore := func(context.Context, *tsq.Job[hidden]) error { return nil }
	says(t, tsq.NewQueue[hidden](s.client, "q", nil).Work(background, ignore, nil), "stays empty")
	says(t, tsq.Handle(ignore)(background, &tsq.Message{Body: []byte(`{"to":"ann"}`)}), "stays empty")
	equal(t, s.sent("/"), 0)
}

func TestRetryIsADelayAndFalseMeansOneAttempt(t *testing.T) {
	s := newStage(t, nil)
	declare := func(options tsq.QueueOptions) error {
		return tsq.NewQueue[int](s.client, "q", &options).Declare(background)
	}
	says(t, declare(tsq.QueueOptions{Settings: tsq.Settings{"retry": 3}}), "max_attempts")
	says(t, declare(tsq.QueueOptions{Settings: tsq.Settings{"timeout": time.Minute}}), "max_run_time")
	says(t, declare(tsq.QueueOptions{Settings: tsq.Settings{"max_attempts": false}}), "1 for no retry")
	says(t, declare(tsq.QueueOptions{Attempts: 2, Settings: tsq.Settings{"max_attempts": 3}}), "give only one")
	says(t, declare(tsq.QueueOptions{Settings: tsq.Settings{"ttl": time.Duration(60)}}), "60 * time.Second")
	equal(t, s.sent("/channel/declare"), 0)
	equal(t, declare(tsq.QueueOptions{Retry: "false", Attempts: 3}), nil)
	equal(t, declare(tsq.QueueOptions{Retry: "0s"}), nil)
	equal(t, s.log.without(), "")
	equal(t, declare(tsq.QueueOptions{Settings: tsq.Settings{"retry": false}}), nil)
	equal(t, declare(tsq.QueueOptions{Retry: "off"}), nil)
	equal(t, s.client.Declare(background, "t", "c", tsq.Settings{"retry": false}), nil)
	equal(t, []int{s.log.count("retried at once"), s.sent(`"max_attempts":1`)}, []int{1, 0})
	equal(t, declare(tsq.QueueOptions{Retry: "false"}), nil)
	equal(t, []int{s.log.count("read as Attempts: 1"), s.sent(`"max_attempts":1`)}, []int{1, 1})
}

func TestAPostponementByNothingRunsAgainAtOnce(t *testing.T) {
	for _, delay := range []time.Duration{0, -time.Hour} {
		t.Run(delay.String(), func(t *testing.T) {
			s, runs := newStage(t, &tsq.QueueOptions{Attempts: 1}), 0
			s.add(1)
			defer s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error {
				if runs++; runs == 1 {
					return fmt.Errorf("busy: %w", tsq.Postpone(delay))
				}
				return nil
			})()
			s.await(1, tsq.Finished)
			equal(t, []any{s.sent(`"delay":"1ms"`), s.server.Jobs("q")[0].Attempts, s.log.without()}, []any{1, 1, ""})
		})
	}
}

func TestAnErrorThatMeansSomethingElseIsExplained(t *testing.T) {
	for want, err := range map[string]error{
		"wrap it with %w":    fmt.Errorf("busy: %v", tsq.Postpone(time.Minute)),
		"return a plain nil": (*json.SyntaxError)(nil),
	} {
		t.Run(want, func(t *testing.T) {
			s := newStage(t, &tsq.QueueOptions{Attempts: 1})
			s.add(1)
			defer s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error { return err })()
			s.await(1, tsq.Dead)
			equal(t, s.log.count(want), 1)
		})
	}
}

func TestAnIDWithoutDeduplicationWarnsOnce(t *testing.T) {
	s := newStage(t, nil)
	s.intercept = func(url string) (int, string) {
		if !strings.Contains(url, "/topic/settings") {
			return 0, ""
		}
		return 200, `{"settings":{"dedupe_by":"off"}}`
	}
	for range 2 {
		equal(t, s.client.Publish(background, "t", []byte("1"), &tsq.PublishOptions{ID: "a"}), nil)
	}
	equal(t, []int{s.sent("/topic/settings"), s.log.count("level="), s.log.count("dedupe_by=off")}, []int{1, 1, 1})
}

func TestAKeyThatTheFirstJobLacksWarnsOnce(t *testing.T) {
	for source, want := range map[string]string{
		"json:/User":         "no string or number",
		"json:/items":        "no string or number",
		"key":                "reads Key in AddOptions",
		"json:/user":         "",
		"json:/items/0/a~1b": "",
	} {
		t.Run(source, func(t *testing.T) {
			s := newStage(t, nil)
			s.intercept = func(url string) (int, string) {
				if !strings.Contains(url, "/declare") {
					return 0, ""
				}
				return 200, `{"settings":{"order_by":"` + source + `"}}`
			}
			queue := tsq.NewQueue[json.RawMessage](s.client, "q", &tsq.QueueOptions{OrderBy: source})
			for _, body := range []string{`{"user":"ann","key":"a","items":[{"a/b":0}]}`, `{}`} {
				_, err := queue.Add(background, json.RawMessage(body), nil)
				equal(t, err, nil)
			}
			if want == "" {
				equal(t, s.log.count("level="), 0)
			} else {
				equal(t, []int{s.log.count("level="), s.log.count(want)}, []int{1, 1})
			}
		})
	}
}

func TestCloseWarnsOfARunningWorker(t *testing.T) {
	s := newStage(t, nil)
	s.add(1)
	stop := s.start(tsq.WorkOptions{}, succeed)
	s.await(1, tsq.Finished)
	s.client.Close()
	stop()
	equal(t, s.log.count("Close stops no worker"), 1)
}

// A database keeps the arguments of the last statement.
type database struct {
	driver.Conn
	args []driver.NamedValue
}

func (d *database) Connect(context.Context) (driver.Conn, error) { return d, nil }
func (d *database) Driver() driver.Driver                        { return nil }
func (d *database) Begin() (driver.Tx, error)                    { return d, nil }
func (d *database) Commit() error                                { return nil }
func (d *database) Rollback() error                              { return nil }

func (d *database) ExecContext(_ context.Context, _ string, args []driver.NamedValue) (driver.Result, error) {
	d.args = args
	return driver.ResultNoRows, nil
}

type pgxPool struct{ pgxTx }

func (*pgxPool) Acquire() {}

func TestKindsOfTransaction(t *testing.T) {
	s, d := newStage(t, nil), &database{}
	pool := sql.OpenDB(d)
	tx := must(pool.Begin())
	for _, given := range []tsq.Tx{tx, bunTx{tx}, &bunTx{tx}, struct{ bunTx }{bunTx{tx}}} {
		d.args = nil
		must(s.queue.AddTx(background, given, 1, nil))
		equal(t, []any{len(d.args), s.log.without()}, []any{6, ""})
	}
	_, err := tsq.NewQueue[int](s.client, "email:send", nil).AddTx(background, tx, 1, nil)
	says(t, err, "letters, digits")
	equal(t, tx.Commit(), nil)
	d.args = nil
	_, err = s.queue.AddTx(background, pool, 1, nil)
	says(t, err, "a pool was passed")
	says(t, s.queue.CancelTx(background, pool, "a"), "a pool was passed")
	says(t, s.queue.CancelTx(background, tsq.Pgx(&pgxPool{}), "a"), "a pool was passed")
	equal(t, len(d.args), 0)
	connection := must(pool.Conn(background))
	for range 2 {
		must(s.queue.AddTx(background, connection, 1, nil))
	}
	equal(t, s.log.count("pass the transaction"), 1)
}

func TestARefusedDueTimeIsShownWithItsLikelyCause(t *testing.T) {
	s := newStage(t, nil)
	s.refuseWith(tsq.CodeInvalidDelay, "/pub")
	for want, options := range map[string]tsq.AddOptions{
		"58000-01-01T00:00:00Z, more than 20 years ahead; time.Unix takes seconds": {At: time.Date(58000, 1, 1, 0, 0, 0, 0, time.UTC)},
		"needs no further unit": {Delay: 5 * time.Second * time.Second},
		"Delay is 9000h0m0s":    {Delay: 9000 * time.Hour},
	} {
		_, err := s.queue.Add(background, 1, &options)
		says(t, err, want)
		_, err = s.queue.AddBulk(background, []tsq.NewJob[int]{{}, {Options: options}})
		says(t, err, want)
		says(t, s.client.Publish(background, "t", []byte("1"), &options), want)
	}
}

func TestAnAtThatHasPassedWarnsOnlyAfterDecades(t *testing.T) {
	s := newStage(t, nil)
	must(s.queue.Add(background, 1, &tsq.AddOptions{At: time.Now().AddDate(-5, 0, 0)}))
	equal(t, s.log.without(), "")
	must(s.queue.Add(background, 1, &tsq.AddOptions{At: must(time.Parse("15:04", "23:30"))}))
	equal(t, []int{s.count(tsq.Waiting), s.log.count("it has no date")}, []int{2, 1})
}

func TestARefusedNameSaysWhatToWrite(t *testing.T) {
	s := newStage(t, nil)
	handler := func(context.Context, *tsq.Message) error { return nil }
	s.refuseWith("INVALID_ARG_TOPIC", "topic")
	s.intercept = func(url string) (int, string) {
		if strings.Contains(url, "topic=") {
			return 400, `{"message":"INVALID_ARG_TOPIC"}`
		}
		return 0, ""
	}
	for name, want := range map[string]string{"a.*": `"filter"`, "a.#": `"filter"`, "a.>": `"filter"`, "a,b": "for each", "a:b": "as its Name", "": "no default"} {
		says(t, s.client.Consume(background, name, "c", handler, nil), want)
		says(t, s.client.Declare(background, name, "c", nil), want)
		says(t, s.client.Publish(background, name, []byte("1"), nil), want)
		says(t, tsq.NewQueue[int](s.client, name, nil).Declare(background), want)
		_, err := tsq.NewQueue[int](s.client, name, nil).AddTx(background, tsq.Pgx(&world{}), 1, nil)
		says(t, err, want)
	}
	s.intercept = nil
	s.refuseWith("INVALID_ARG_CHANNEL", "channel")
	for name, want := range map[string]string{"": "A topic alone", "a.*": `"filter"`} {
		says(t, s.client.Consume(background, "t", name, handler, nil), want)
		says(t, s.client.Declare(background, "t", name, nil), want)
	}
}

func TestAJobWithoutANameIsToldWhereNamesComeFrom(t *testing.T) {
	s := newStage(t, nil)
	s.add(1)
	work := func(ctx context.Context) error {
		return s.queue.WorkByName(ctx, tsq.Handlers{"report": tsq.Handle(succeed)}, nil)
	}
	equal(t, s.server.Drain(background, "q", work), nil)
	equal(t, s.log.count("only from Schedule.Name"), 1)
}

func TestWorkersOfTwoTypesOnOneQueueWarn(t *testing.T) {
	s := newStage(t, nil)
	s.add(1)
	defer s.start(tsq.WorkOptions{}, succeed)()
	s.await(1, tsq.Finished)
	ended, cancel := context.WithCancel(background)
	cancel()
	ignore := func(context.Context, *tsq.Job[Mail]) error { return nil }
	equal(t, s.queue.Work(ended, succeed, nil), nil)
	equal(t, tsq.NewQueue[Mail](s.client, "other", nil).Work(ended, ignore, nil), nil)
	equal(t, s.log.without(), "")
	equal(t, tsq.NewQueue[Mail](s.client, "q", nil).Work(ended, ignore, nil), nil)
	equal(t, s.log.count("call WorkByName"), 1)
}

func TestSchedulesThatWereNeverSentAreReportedAtClose(t *testing.T) {
	options := &tsq.QueueOptions{Schedules: map[string]tsq.Schedule{"tick": {Every: time.Hour, Data: 1}}}
	s := newStage(t, options)
	s.add(1)
	tsq.NewQueue[int](s.client, "q", options)
	tsq.NewQueue[int](s.client, "plain", nil)
	s.client.Close()
	equal(t, s.log.without(), "")
	tsq.NewQueue[int](s.client, "unused", options)
	s.client.Close()
	equal(t, s.log.count("call Declare"), 1)
}
