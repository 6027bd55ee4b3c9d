package tsq_test

import (
	"context"
	"strings"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

const limitReport = `level=ERROR msg="tsq: a handler has failed"`

func succeed(context.Context, *tsq.Job[int]) error { return nil }

func untilCancelled(ctx context.Context, _ *tsq.Job[int]) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAJobAtItsLimitIsReportedOnceLikeAFailure(t *testing.T) {
	for name, c := range map[string]struct {
		own     time.Duration
		lease   time.Duration
		rewrite []string
	}{
		"its own":                       {own: time.Second, lease: time.Minute},
		"the queue's, below the lease":  {lease: time.Minute, rewrite: []string{`"messages"`, `"max_run_time_ms":10,"messages"`}},
		"the queue's, beyond the lease": {lease: 3 * time.Second, rewrite: []string{`"results":`, `"run_limit_ms":3001,"results":`}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, nil)
			s.connect(tsq.Config{Lease: c.lease}, &tsq.QueueOptions{Attempts: 1})
			s.rewrite = strings.NewReplacer(c.rewrite...)
			must(s.queue.Add(background, 0, &tsq.AddOptions{MaxRunTime: c.own}))
			cause := make(chan error, 1)
			stop := s.start(tsq.WorkOptions{}, func(ctx context.Context, job *tsq.Job[int]) error {
				defer func() { cause <- context.Cause(ctx) }()
				return untilCancelled(ctx, job)
			})
			s.await(1, tsq.Dead)
			equal(t, <-cause, tsq.ErrLeaseLost)
			stop()
			equal(t, s.server.Jobs("q")[0].Error, "the handler ran longer than max_run_time")
			equal(t, []any{s.log.count(limitReport), s.log.without(limitReport)}, []any{1, ""})
		})
	}
}

func TestAJobsOwnLimitOverridesAShorterOneOfTheQueue(t *testing.T) {
	s := newStage(t, nil)
	s.rewrite = strings.NewReplacer(`"messages"`, `"max_run_time_ms":1,"messages"`, `"results":`, `"run_limit_ms":1,"results":`)
	must(s.queue.Add(background, 0, &tsq.AddOptions{MaxRunTime: time.Hour}))
	defer s.start(tsq.WorkOptions{}, func(ctx context.Context, job *tsq.Job[int]) error {
		deadline, _ := ctx.Deadline()
		equal(t, []any{time.Until(deadline).Round(10 * time.Minute), job.Headers["##max_run_time"]}, []any{time.Hour, "3600000ms"})
		return nil
	})()
	s.await(1, tsq.Finished)
}

func TestALimitWithoutItsFullEffectWarnsOnce(t *testing.T) {
	s := newStage(t, nil)
	s.rewrite = strings.NewReplacer("604800000", "900000", "run_limit_ms", "other")
	for range 2 {
		must(s.queue.Add(background, 0, &tsq.AddOptions{MaxRunTime: time.Hour}))
	}
	defer s.start(tsq.WorkOptions{}, succeed)()
	s.await(2, tsq.Finished)
	equal(t, []int{s.log.count("limited to 15m0s"), s.log.count("has no effect")}, []int{1, 1})
}
