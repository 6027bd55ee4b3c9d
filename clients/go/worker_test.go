package tsq_test

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

func TestOutcomes(t *testing.T) {
	for name, c := range map[string]struct {
		handle   func() error
		state    tsq.State
		attempts int
	}{
		"success":         {func() error { return nil }, tsq.Finished, 1},
		"error":           {func() error { return errors.New("no") }, tsq.Dead, 2},
		"nil pointer":     {func() error { return (*tsq.Error)(nil) }, tsq.Dead, 2},
		"panic":           {func() error { panic("no") }, tsq.Dead, 2},
		"Goexit":          {func() error { runtime.Goexit(); return nil }, tsq.Dead, 2},
		"Reject":          {func() error { return tsq.Reject(nil) }, tsq.Dead, 1},
		"Postpone":        {func() error { return tsq.Postpone(time.Minute) }, tsq.Delayed, 0},
		"a refused delay": {func() error { return tsq.Postpone(time.Hour) }, tsq.Dead, 2},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStage(t, &tsq.QueueOptions{Attempts: 2})
			s.refuseWith("INVALID_ARG_DELAY", "3600000ms")
			s.add(1)
			defer s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error { return c.handle() })()
			s.await(1, c.state)
			equal(t, s.server.Jobs("q")[0].Attempts, c.attempts)
		})
	}
}

func TestShutdownTimeoutGivesJobsBack(t *testing.T) {
	s := newStage(t, nil)
	s.add(2)
	var begun sync.WaitGroup
	begun.Add(2)
	cause := make(chan error, 1)
	stop := s.start(tsq.WorkOptions{Concurrency: 2, ShutdownTimeout: time.Millisecond}, func(ctx context.Context, job *tsq.Job[int]) error {
		if begun.Done(); job.Data == 0 {
			select {}
		}
		<-tsq.Stopping(ctx)
		<-ctx.Done()
		cause <- context.Cause(ctx)
		return nil
	})
	begun.Wait()
	stop()
	equal(t, <-cause, tsq.ErrShutdown)
	equal(t, []int{s.count(tsq.Waiting), s.sent(`"reason":"interrupted"`)}, []int{2, 2})
	equal(t, s.sent(`"stopping":"true"`) > 0, true)
}

func TestHungHandlersFreeTheirSlotsUpToALimit(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{Attempts: 1})
	s.rewrite = strings.NewReplacer(`"messages"`, `"max_run_time_ms":1,"messages"`)
	s.add(102)
	release := make(chan struct{})
	defer s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error {
		<-release
		return nil
	})()
	s.await(100, tsq.Dead)
	release <- struct{}{}
	s.await(101, tsq.Dead)
	time.Sleep(50 * time.Millisecond)
	equal(t, s.count(tsq.Waiting), 1)
}

func TestOneSuspectRunsAtATimeAfterARenewal(t *testing.T) {
	s := newStage(t, nil)
	s.rewrite = strings.NewReplacer(`"token"`, `"suspect":true,"token"`)
	s.add(2)
	release := make(chan struct{})
	defer s.start(tsq.WorkOptions{Concurrency: 2}, func(context.Context, *tsq.Job[int]) error {
		equal(t, s.sent("/extend") > 0, true)
		<-release
		return nil
	})()
	s.await(1, tsq.Delayed)
	close(release)
	s.await(1, tsq.Finished)
	s.server.Advance(time.Minute)
	s.await(2, tsq.Finished)
}

func TestLateFinishesShareRequests(t *testing.T) {
	const jobs = 500
	s := newStage(t, nil)
	s.add(jobs)
	// The handlers end while the worker's second /receive is open.
	polling, release := make(chan struct{}), make(chan struct{})
	s.refuse = func(request string) string {
		if strings.HasPrefix(request, "/receive") && s.sent("/receive") == 2 {
			close(polling)
			<-release
		}
		return ""
	}
	defer s.start(tsq.WorkOptions{Concurrency: jobs + 1}, func(context.Context, *tsq.Job[int]) error {
		<-polling
		return nil
	})()
	defer close(release)
	s.await(jobs, tsq.Finished)
	equal(t, s.sent("/finish") < jobs/2, true)
}

func TestJobsGoOnWhileTheirResponsesWaitForASync(t *testing.T) {
	const jobs, limit = 1100, 1000 + 4
	for path, result := range map[string]error{"/finish": nil, "/reject": tsq.Reject(nil)} {
		t.Run(path, func(t *testing.T) {
			s, synced := newStage(t, nil), make(chan struct{})
			s.connect(tsq.Config{Lease: time.Minute}, nil)
			s.rewrite = strings.NewReplacer(`"memory"`, `"synced"`)
			s.intercept = func(url string) (int, string) {
				if strings.HasSuffix(url, path) {
					<-synced
				}
				return 0, ""
			}
			s.add(jobs)
			var runs atomic.Int32
			stop := s.start(tsq.WorkOptions{Concurrency: 4}, func(context.Context, *tsq.Job[int]) error {
				runs.Add(1)
				return result
			})
			s.await(limit, tsq.Running)
			time.Sleep(50 * time.Millisecond)
			equal(t, []int{int(runs.Load()), s.sent(`"finish":`)}, []int{limit, 0})
			if result == nil {
				equal(t, s.sent("/finish"), 2)
			}
			time.AfterFunc(50*time.Millisecond, func() { close(synced) })
			stop()
			equal(t, []int{s.count(tsq.Running), s.count(tsq.Waiting)}, []int{0, jobs - limit})
		})
	}
}

func TestUnsavedResponsesAreRepeatedAndTakeNoSlots(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{OrderBy: "key"}) // so that each request has one finish
	const unsaved = `{"outcome":"unavailable","unsaved":true}`
	// Only the finishes that go with a /receive are applied before the repair.
	s.rewrite = strings.NewReplacer(`,"results":[{"outcome":"ok"}`, `,"results":[`+unsaved)
	var isRepaired atomic.Bool
	s.intercept = func(url string) (int, string) {
		if !strings.Contains(url, "/finish") || isRepaired.Load() {
			return 0, ""
		}
		return 503, `{"message":"LEASE_UNAVAILABLE","results":[` + unsaved + `]}`
	}
	s.add(103)
	var runs atomic.Int32
	stop := s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error {
		runs.Add(1)
		return nil
	})
	for began := time.Now(); s.log.count("cannot save") < 3 && time.Since(began) < 20*time.Second; {
		time.Sleep(time.Millisecond)
	}
	isRepaired.Store(true)
	stop()
	equal(t, []int{int(runs.Load()), s.log.count("may run again")}, []int{103, 3})
}

func TestGatheredFinishesDoNotWaitForASlowRequest(t *testing.T) {
	s := newStage(t, nil)
	var handled atomic.Int64
	var blockOnce sync.Once
	blocked, release := make(chan struct{}), make(chan struct{})
	s.refuse = func(request string) string {
		if strings.HasPrefix(request, "/receive") && !strings.Contains(request, `"finish"`) && handled.Load() > 0 {
			blockOnce.Do(func() { close(blocked) })
			<-release
		}
		return ""
	}
	s.add(500)
	defer s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error {
		handled.Add(1)
		return nil
	})()
	<-blocked
	s.await(int(handled.Load()), tsq.Finished)
	close(release)
	s.await(500, tsq.Finished)
	equal(t, handled.Load(), 500)
}
