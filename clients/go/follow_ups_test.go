package tsq_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// inHandler calls a function in the handler of the job "a", and returns when that job has finished.
func (s *stage) inHandler(options tsq.AddOptions, call func(context.Context, *tsq.Job[int])) {
	options.ID = "a"
	must(s.queue.Add(background, 1, &options))
	handler := func(ctx context.Context, job *tsq.Job[int]) error {
		if job.Data == 1 {
			call(ctx, job)
		}
		return nil
	}
	equal(s.T, s.server.Drain(background, "q", func(ctx context.Context) error { return s.queue.Work(ctx, handler, nil) }), nil)
}

var waysToAdd = map[string]func(context.Context, *tsq.Queue[int], tsq.AddOptions){
	"Add": func(ctx context.Context, q *tsq.Queue[int], o tsq.AddOptions) { must(q.Add(ctx, 2, &o)) },
	"AddBulk": func(ctx context.Context, q *tsq.Queue[int], o tsq.AddOptions) {
		must(q.AddBulk(ctx, []tsq.NewJob[int]{{Data: 2}, {Data: 2, Options: o}}))
	},
	"AddTx": func(ctx context.Context, q *tsq.Queue[int], o tsq.AddOptions) {
		must(q.AddTx(ctx, tsq.Pgx(&world{}), 2, &o))
	},
	"AddBulkTx": func(ctx context.Context, q *tsq.Queue[int], o tsq.AddOptions) {
		must(q.AddBulkTx(ctx, tsq.Pgx(&world{}), []tsq.NewJob[int]{{Data: 2, Options: o}}))
	},
}

func TestAHandlerThatAddsItsOwnIDIsWarned(t *testing.T) {
	for way, add := range waysToAdd {
		isTx := way == "AddTx" || way == "AddBulkTx"
		for _, c := range []struct {
			queue, id            string
			replace              tsq.Replace
			isBackground, isLost bool
		}{
			{"q", "a", "", false, true},
			{"q", "a", "", true, !isTx},
			{"q", "a", tsq.ReplaceWaiting, false, false},
			{"q", "a", tsq.ReplaceAfterRun, false, false},
			{"q", "b", "", false, false},
			{"q", "b", "", true, false},
			{"other", "a", "", false, false},
			{"other", "a", "", true, false},
		} {
			t.Run(fmt.Sprint(way, c), func(t *testing.T) {
				s := newStage(t, nil)
				s.inHandler(tsq.AddOptions{}, func(ctx context.Context, _ *tsq.Job[int]) {
					if c.isBackground {
						ctx = background
					}
					for range 2 {
						add(ctx, tsq.NewQueue[int](s.client, c.queue, nil), tsq.AddOptions{ID: c.id, Replace: c.replace, SkipIfTaken: c.replace == ""})
					}
				})
				equal(t, []any{s.log.count("ReplaceAfterRun") == 1, s.log.without("ReplaceAfterRun")}, []any{c.isLost, ""})
			})
		}
	}
}

func TestAProducersDuplicateOfARunningJobIsSilent(t *testing.T) {
	s := newStage(t, nil)
	s.inHandler(tsq.AddOptions{}, func(context.Context, *tsq.Job[int]) {
		added := make(chan tsq.Added)
		go func() { added <- must(s.queue.Add(background, 2, &tsq.AddOptions{ID: "a", SkipIfTaken: true})) }()
		equal(t, (<-added).Status, tsq.StatusDuplicate)
	})
	equal(t, s.log.without(), "")
}

func TestForwardedHeadersWarnOfWhatIsInherited(t *testing.T) {
	all := tsq.AddOptions{Name: "resize", Key: "k", Priority: 3, Attempts: 1, Retry: "1s", MaxRunTime: time.Hour, Headers: tsq.Headers{"trace": "t"}}
	for way, add := range waysToAdd {
		t.Run(way, func(t *testing.T) {
			ordered := &tsq.QueueOptions{OrderBy: "key"}
			s := newStage(t, ordered)
			next := tsq.NewQueue[int](s.client, "next", ordered)
			s.inHandler(all, func(ctx context.Context, job *tsq.Job[int]) {
				equal(t, job.UserHeaders(), all.Headers)
				overridden := all
				overridden.Headers = job.Headers
				add(ctx, next, overridden)
				add(ctx, next, tsq.AddOptions{Headers: job.UserHeaders()})
				add(ctx, next, tsq.AddOptions{Headers: tsq.Headers{"##ttl": "5000", "name": "upload"}})
				equal(t, s.log.without(), "")
				for range 2 {
					add(background, next, tsq.AddOptions{Headers: job.Headers})
				}
			})
			const inherited = "inherited=##key,##max_attempts,##max_run_time,##priority,##retry,name\n"
			equal(t, []int{s.log.count("level="), s.log.count(inherited)}, []int{1, 1})
		})
	}
}

func TestTheHeadersOfAJobWithoutAnIDAreKnownByTheContext(t *testing.T) {
	s := newStage(t, nil)
	s.inHandler(tsq.AddOptions{Name: "report"}, func(ctx context.Context, job *tsq.Job[int]) {
		delete(job.Headers, "##id")
		equal(t, s.client.Publish(ctx, "t", []byte("1"), &tsq.PublishOptions{Headers: job.Headers}), nil)
	})
	equal(t, []any{s.log.count("inherited=name"), s.server.Jobs("t")[0].Name}, []any{1, "report"})
}

func TestTheTokenOfAReceivedJobIsNotForwarded(t *testing.T) {
	s := newStage(t, nil)
	s.inHandler(tsq.AddOptions{}, func(ctx context.Context, job *tsq.Job[int]) {
		must(s.queue.Add(ctx, 2, &tsq.AddOptions{ID: "b", Headers: job.Headers}))
	})
	first, second := s.server.Jobs("q")[0].Headers["##once"], s.server.Jobs("q")[1].Headers["##once"]
	equal(t, []any{len(first), len(second), first == second, s.log.without()}, []any{32, 32, false, ""})
}
