package tsq_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

func reasonOf(err error) tsq.Reason {
	e := &tsq.ResultError{}
	errors.As(err, &e)
	return e.Reason
}

func (s *stage) addWithID(id string, data int) {
	must(s.queue.Add(background, data, &tsq.AddOptions{ID: id}))
}

func TestAResultOrItsReasonReachesTheCaller(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{KeepResults: true, Attempts: 2})
	values := []any{7, nil, func() {}, strings.Repeat("x", 1<<20), hidden{"ann"}, "no number", errors.New("no")}
	defer s.start(tsq.WorkOptions{}, tsq.Returning(func(_ context.Context, job *tsq.Job[int]) (any, error) {
		err, _ := values[job.Data].(error)
		return values[job.Data], err
	}))()
	var results []int
	var reasons []tsq.Reason
	for i := range values {
		result, err := tsq.ResultOf[int](background, s.queue, must(s.queue.Add(background, i, nil)).ID)
		results, reasons = append(results, result), append(reasons, reasonOf(err))
	}
	invalid := tsq.ReasonInvalidResult
	equal(t, results, []int{7, 0, 0, 0, 0, 0, 0})
	equal(t, reasons, []tsq.Reason{"", "", invalid, invalid, invalid, invalid, tsq.ReasonDead})
	equal(t, []int{s.count(tsq.Finished), s.log.count("without its result"), s.log.count("retried=true"), s.log.count("retried=false")}, []int{6, 3, 1, 1})
	_, err := tsq.ResultOf[int](background, s.queue, "none")
	equal(t, errors.Is(err, tsq.ErrNotFound), true)
}

func TestAQueueWithoutResultsSendsNoneAndNamesTheOption(t *testing.T) {
	s := newStage(t, nil)
	s.addWithID("a", 1)
	defer s.start(tsq.WorkOptions{}, tsq.Returning(func(context.Context, *tsq.Job[int]) (int, error) { return 1, nil }))()
	s.await(1, tsq.Finished)
	_, err := tsq.ResultOf[int](background, s.queue, "a")
	says(t, err, "KeepResults")
	equal(t, s.sent("result_json"), 0)
}

func TestAResultThatAProxyRefusesDoesNotRepeatItsJob(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{KeepResults: true})
	s.refuseWith("BODY_TOO_BIG", "xxxx")
	defer s.start(tsq.WorkOptions{}, tsq.Returning(func(context.Context, *tsq.Job[int]) (string, error) { return strings.Repeat("x", 500_000), nil }))()
	s.addWithID("a", 1)
	_, err := tsq.ResultOf[string](background, s.queue, "a")
	equal(t, []any{reasonOf(err), s.server.Jobs("q")[0].Attempts}, []any{tsq.ReasonInvalidResult, 1})
}

func TestWaitsShareRequestsAndEndWithTheirContext(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{KeepResults: true})
	s.addWithID("a", 1)
	ctx, cancel := context.WithTimeout(background, 50*time.Millisecond)
	defer cancel()
	_, err := tsq.ResultOf[int](ctx, s.queue, "a")
	equal(t, []any{reasonOf(err), errors.Is(err, context.DeadlineExceeded)}, []any{tsq.ReasonTimeout, true})
	var waits sync.WaitGroup
	for range 2000 {
		waits.Go(func() {
			_, err := tsq.ResultOf[int](background, s.queue, "a")
			equal(t, reasonOf(err), tsq.ReasonCancelled)
		})
	}
	for s.sent(`"for":"result"`) < 2001 {
		time.Sleep(10 * time.Millisecond)
	}
	must(s.queue.Cancel(background, "a"))
	waits.Wait()
	equal(t, s.sent(`"wait_ms"`) < 50, true)
}

func TestProgressIsCheckedThrottledAndRepeated(t *testing.T) {
	s := newStage(t, nil)
	says(t, tsq.UpdateProgress(background, strings.Repeat("x", 4096)), "the limit is 4096")
	says(t, tsq.UpdateProgress(background, func() {}), "JSON")
	defer s.start(tsq.WorkOptions{}, func(ctx context.Context, _ *tsq.Job[int]) error {
		for done := range 10_001 {
			must(0, tsq.UpdateProgress(ctx, done))
		}
		<-ctx.Done()
		equal(t, context.Cause(ctx), tsq.ErrCancelled)
		return nil
	})()
	s.addWithID("a", 1)
	for s.sent(`"progress_json":"10000"`) < 2 {
		time.Sleep(10 * time.Millisecond)
	}
	equal(t, s.sent("/progress") < 50, true)
	var last tsq.State
	must(0, s.queue.Watch(background, "a", func(job *tsq.FoundJob[int]) bool {
		if last == "" {
			equal(t, string(job.Progress), "10000")
			equal(t, must(s.queue.CancelRunning(background, "a")), tsq.ResultStopping)
		}
		last = job.State
		return true
	}))
	equal(t, last, tsq.Cancelled)
}

func TestOnlyMarkCompletedFinishesACancelledJob(t *testing.T) {
	for result, keepsResults := range map[string]bool{"7": true, "": false} {
		t.Run(result, func(t *testing.T) {
			s := newStage(t, &tsq.QueueOptions{KeepResults: keepsResults})
			s.add(3)
			defer s.start(tsq.WorkOptions{}, tsq.Returning(func(ctx context.Context, job *tsq.Job[int]) (int, error) {
				must(s.queue.CancelRunning(background, job.ID))
				<-ctx.Done()
				if job.Data < 2 {
					tsq.MarkCompleted(ctx)
				}
				return 7, []error{nil, ctx.Err(), nil}[job.Data]
			}))()
			s.await(2, tsq.Cancelled)
			first := s.server.Jobs("q")[0]
			equal(t, []any{first.State, first.Result}, []any{tsq.Finished, result})
		})
	}
}

func TestAJobWithTheIDOfAStoppingOneRunsAfterIt(t *testing.T) {
	s := newStage(t, nil)
	options := &tsq.AddOptions{ID: "a", SkipIfTaken: true}
	add := func() tsq.AddStatus { return must(s.queue.Add(background, 1, options)).Status }
	s.addWithID("a", 0)
	defer s.start(tsq.WorkOptions{Concurrency: 2}, func(ctx context.Context, job *tsq.Job[int]) error {
		if job.Data == 1 {
			equal(t, s.count(tsq.Cancelled), 1)
			return nil
		}
		equal(t, add(), tsq.StatusDuplicate)
		must(s.queue.CancelRunning(background, "a"))
		equal(t, []tsq.AddStatus{add(), add()}, []tsq.AddStatus{tsq.StatusAdded, tsq.StatusDuplicate})
		<-ctx.Done()
		return nil
	})()
	s.await(1, tsq.Finished)
}
