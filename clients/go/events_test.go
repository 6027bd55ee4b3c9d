package tsq_test

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// newTopic publishes events whose data counts from 0.
func newTopic(t *testing.T, count int) (*stage, *tsq.Topic[int]) {
	s := newStage(t, nil)
	topic := tsq.NewTopic[int](s.client, "q")
	events := make([]tsq.NewEvent[int], count)
	for i := range events {
		events[i].Data = i
	}
	must(topic.PublishBulk(background, events))
	return s, topic
}

func (s *stage) run(consumer *tsq.Consumer) (stop func()) {
	ctx, cancel := context.WithCancel(background)
	done := make(chan error)
	go func() { done <- consumer.Run(ctx) }()
	return func() {
		cancel()
		equal(s.T, <-done, nil)
	}
}

func TestABulkIsSplitAndSentSinglyIfRefused(t *testing.T) {
	s, topic := newTopic(t, 1500)
	equal(t, s.sent("/pub/batch"), 2)
	s.refuseWith("BODY_TOO_BIG", "/pub/batch")
	twice := tsq.NewEvent[int]{Options: tsq.PublishOptions{ID: "a"}}
	results := must(topic.PublishBulk(background, []tsq.NewEvent[int]{twice, twice}))
	equal(t, results, []tsq.Added{{ID: "a", Status: tsq.StatusAdded}, {ID: "a", Duplicate: true, Status: tsq.StatusDuplicate}})
}

type missingTable struct{}

func (missingTable) Error() string    { return "relation does not exist" }
func (missingTable) SQLState() string { return "42P01" }
func (e missingTable) ExecContext(context.Context, string, ...any) (sql.Result, error) {
	return nil, e
}

func TestAMissingOutboxTableNamesTheOption(t *testing.T) {
	_, err := tsq.NewTopic[int](newStage(t, nil).client, "q").PublishTx(background, missingTable{}, 1, nil)
	says(t, err, "OutboxTable")
	equal(t, errors.Is(err, missingTable{}), true)
}

func TestAnEventInATransactionIsNoJob(t *testing.T) {
	w := newWorld()
	defer w.stop()
	client := must(tsq.NewClient(tsq.Config{Transport: w, OutboxTable: "shop.outbox"}))
	equal(t, must(tsq.NewTopic[[]byte](client, "shop").PublishTx(background, tsq.Pgx(w), []byte{0xff}, nil)).Status, tsq.StatusOutbox)
	equal(t, len(w.sent), 1)
	equal(t, strings.Contains(w.sent[0], `"shop"."outbox"`) && strings.HasSuffix(w.sent[0], " ff]"), true)
	equal(t, strings.Contains(w.sent[0], "##once"), false)
}

func TestOnlyTheBadEventsOfABatchFail(t *testing.T) {
	s, topic := newTopic(t, 40)
	stop := s.run(topic.BatchConsumer("c", func(_ context.Context, events []*tsq.Event[int]) error {
		refused := tsq.BatchErrors{}
		for i, event := range events {
			switch event.Data {
			case 7:
				panic("seven")
			case 30:
				refused[i] = tsq.Reject(errors.New("thirty"))
			}
		}
		return refused
	}, &tsq.BatchOptions{Size: 40, Wait: time.Millisecond}))
	s.await(38, tsq.Finished)
	s.await(2, tsq.Dead)
	stop()
	for i, job := range s.server.Jobs("q") {
		equal(t, job.Attempts, map[bool]int{true: 5, false: 1}[i == 7])
	}
	equal(t, s.log.count("channel=c"), 6)
}

func TestAnEventWhoseNamesDoNotFitFails(t *testing.T) {
	type paid struct{ OrderID, Total int }
	for name, start := range map[string]func(*tsq.Topic[paid]) *tsq.Consumer{
		"single": func(topic *tsq.Topic[paid]) *tsq.Consumer {
			return topic.Consumer("c", func(context.Context, *tsq.Event[paid]) error { return nil }, nil)
		},
		"batch": func(topic *tsq.Topic[paid]) *tsq.Consumer {
			return topic.BatchConsumer("c", func(context.Context, []*tsq.Event[paid]) error { return nil }, &tsq.BatchOptions{Wait: time.Millisecond})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, nil)
			fitting := []string{`{"orderId":7,"total":5}`, `{"orderId":0,"other":1}`, `{}`}
			for _, body := range append(fitting, `{"order_id":7,"total":5}`, `{"data":{"orderId":7}}`) {
				equal(t, s.client.Publish(background, "q", []byte(body), nil), nil)
			}
			defer s.run(start(tsq.NewTopic[paid](s.client, "q")))()
			s.await(3, tsq.Finished)
			s.await(2, tsq.Dead)
			for i, job := range s.server.Jobs("q") {
				equal(t, job.Attempts, map[bool]int{true: 1, false: 5}[i < len(fitting)])
			}
		})
	}
}

func TestAnEventMayLackEveryOptionalField(t *testing.T) {
	type extras struct {
		Coupon *string
		Note   string `json:"note,omitempty"`
	}
	s := newStage(t, nil)
	equal(t, s.client.Publish(background, "q", []byte(`{"orderId":7}`), nil), nil)
	handler := func(context.Context, *tsq.Event[extras]) error { return nil }
	defer s.run(tsq.NewTopic[extras](s.client, "q").Consumer("c", handler, nil))()
	s.await(1, tsq.Finished)
	equal(t, s.log.count("does not fit"), 0)
}

func TestAnOutageEndsTheSplitting(t *testing.T) {
	s, topic := newTopic(t, 100)
	var firstCalls, lastEvents atomic.Int32
	stop := s.run(topic.BatchConsumer("c", func(_ context.Context, events []*tsq.Event[int]) error {
		if events[0].Attempts > 1 {
			lastEvents.Add(int32(len(events)))
			return nil
		}
		firstCalls.Add(1)
		return errors.New("down")
	}, &tsq.BatchOptions{Wait: time.Minute}))
	s.await(100, tsq.Finished)
	stop()
	equal(t, []int32{firstCalls.Load(), lastEvents.Load()}, []int32{11, 100})
}

func TestNoEventOfABatchDiesWithoutBeingTried(t *testing.T) {
	s, topic := newTopic(t, 100)
	defer s.run(topic.BatchConsumer("c", func(_ context.Context, events []*tsq.Event[int]) error {
		if slices.ContainsFunc(events, func(e *tsq.Event[int]) bool { return e.Data < 98 }) {
			return tsq.Reject(errors.New("no"))
		}
		return nil
	}, &tsq.BatchOptions{Wait: time.Minute}))()
	s.await(98, tsq.Dead)
	s.await(2, tsq.Finished)
}

func TestAnEventThatHangsItsBatchDiesAlone(t *testing.T) {
	s := newStage(t, nil)
	s.rewrite = strings.NewReplacer(`"messages"`, `"max_run_time_ms":2000,"messages"`)
	topic := tsq.NewTopic[int](s.client, "q")
	equal(t, s.client.Declare(background, "q", "c", tsq.Settings{"message_retries": true}), nil)
	for n := range 5 {
		must(topic.Publish(background, n, &tsq.PublishOptions{Attempts: 2}))
	}
	defer s.run(topic.BatchConsumer("c", func(ctx context.Context, events []*tsq.Event[int]) error {
		if slices.ContainsFunc(events, func(e *tsq.Event[int]) bool { return e.Data == 1 }) {
			<-ctx.Done()
		}
		return ctx.Err()
	}, &tsq.BatchOptions{Size: 5, Wait: time.Minute}))()
	s.await(1, tsq.Dead)
	s.server.Advance(time.Minute) // past any postponement
	s.await(4, tsq.Finished)
}

func TestStoppingStartsAnIncompleteBatch(t *testing.T) {
	s, topic := newTopic(t, 3)
	stop := s.run(topic.BatchConsumer("c", func(context.Context, []*tsq.Event[int]) error { return nil }, &tsq.BatchOptions{Wait: time.Minute}))
	s.await(3, tsq.Running)
	for s.sent("/receive") < 2 {
		time.Sleep(time.Millisecond)
	}
	stop()
	equal(t, s.count(tsq.Finished), 3)
}

func TestShutdownTimeoutEndsABatch(t *testing.T) {
	s, topic := newTopic(t, 3)
	started := make(chan bool, 1)
	stop := s.run(topic.BatchConsumer("c", func(ctx context.Context, _ []*tsq.Event[int]) error {
		started <- true
		<-ctx.Done()
		equal(t, context.Cause(ctx), tsq.ErrShutdown)
		return ctx.Err()
	}, &tsq.BatchOptions{Size: 3, Wait: time.Minute, ShutdownTimeout: time.Millisecond}))
	<-started
	stop()
	equal(t, s.count(tsq.Waiting), 3)
	equal(t, s.sent(`"reason":"interrupted"`), 3)
}

func TestAConsumerCanBePausedAndResized(t *testing.T) {
	s, topic := newTopic(t, 5)
	release := make(chan bool)
	consumer := topic.Consumer("c", func(context.Context, *tsq.Event[int]) error { <-release; return nil }, nil)
	equal(t, consumer.Connected(), false)
	consumer.Pause()
	stop := s.run(consumer)
	for s.sent("/postpone") == 0 {
		time.Sleep(time.Millisecond)
	}
	s.await(5, tsq.Waiting)
	equal(t, consumer.Connected(), true)
	says(t, consumer.Run(background), "already runs")
	consumer.Resume()
	s.await(1, tsq.Running)
	must(0, consumer.SetConcurrency(4))
	s.await(4, tsq.Running)
	close(release)
	s.await(5, tsq.Finished)
	stop()
	equal(t, consumer.Connected(), false)
}

func TestAnEventsOptionsNeedTheirSettings(t *testing.T) {
	for _, c := range []struct {
		setting string
		options tsq.PublishOptions
	}{
		{"priorities", tsq.PublishOptions{Priority: -1}},
		{"message_retries", tsq.PublishOptions{Attempts: 1}},
		{"message_retries", tsq.PublishOptions{Retry: "1s"}},
	} {
		t.Run(c.setting, func(t *testing.T) {
			s := newStage(t, nil)
			topic := tsq.NewTopic[int](s.client, "shop")
			_, err := topic.Publish(background, 1, &c.options)
			says(t, err, "lacks the setting "+c.setting)
			_, err = topic.PublishBulk(background, []tsq.NewEvent[int]{{Data: 1}, {Data: 2, Options: c.options}})
			says(t, err, "lacks the setting "+c.setting)
			equal(t, s.client.Declare(background, "shop", "billing", tsq.Settings{c.setting: true}), nil)
			equal(t, must(topic.Publish(background, 1, &c.options)).Status, tsq.StatusAdded)
		})
	}
}

func TestAnEventsKeyNeedsAnOrder(t *testing.T) {
	s := newStage(t, nil)
	topic, keyed := tsq.NewTopic[int](s.client, "shop"), tsq.PublishOptions{Key: "ann"}
	_, err := topic.Publish(background, 1, &keyed)
	says(t, err, "the key orders nothing")
	_, err = topic.PublishBulk(background, []tsq.NewEvent[int]{{Data: 1}, {Data: 2, Options: keyed}})
	says(t, err, "the key orders nothing")
	equal(t, s.client.Declare(background, "shop", "billing", tsq.Settings{"order_by": "key"}), nil)
	equal(t, must(topic.Publish(background, 1, &keyed)).Status, tsq.StatusAdded)
}
