package tsq_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

var keepsRecords = &tsq.QueueOptions{Settings: tsq.Settings{"keep_finished": "1h"}}

// end adds a job, and runs it with this outcome.
func end(server *tsqtest.Server, id string, data int, outcome error) {
	queue := tsq.NewQueue[int](must(tsq.NewClient(tsq.Config{Transport: server, Logger: silent})), "q", nil)
	must(queue.Add(background, data, &tsq.AddOptions{ID: id}))
	must(0, server.Drain(background, "q", func(ctx context.Context) error {
		return queue.Work(ctx, func(context.Context, *tsq.Job[int]) error { return outcome }, nil)
	}))
}

// startRun leaves a job running until the test ends.
func (s *stage) startRun(id string) {
	must(s.queue.Add(background, 1, &tsq.AddOptions{ID: id}))
	release := make(chan struct{})
	s.Cleanup(s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error { <-release; return nil }))
	s.Cleanup(func() { close(release) })
	s.await(1, tsq.Running)
}

func dataOf(jobs []*tsq.FoundJob[int]) (data []int) {
	for _, job := range jobs {
		data = append(data, *job.Data)
	}
	return data
}

func TestEachOutcomeOfAChangeIsOneRequest(t *testing.T) {
	type queue = tsq.Queue[int]
	states := []string{"dead", "finished", "running", "waiting", "delayed", "0123456789abcdef"}
	for want, change := range map[string]func(*queue, context.Context, string) (tsq.Result, error){
		"dead finished running cancelled cancelled not_found": (*queue).CancelWithResult,
		"dead finished running waiting promoted not_found":    (*queue).Promote,
		"retried finished running waiting delayed not_found":  (*queue).Retry,
		"dead added running waiting delayed not_found":        (*queue).Rerun,
		"dropped finished running waiting delayed not_found":  (*queue).Drop,
	} {
		t.Run(want, func(t *testing.T) {
			s := newStage(t, keepsRecords)
			end(s.server, "dead", 1, tsq.Reject(nil))
			end(s.server, "finished", 1, nil)
			s.startRun("running")
			must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "waiting"}))
			must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "delayed", Delay: time.Hour}))
			var results []string
			for _, id := range states {
				results = append(results, string(must(change(s.queue, background, id))))
			}
			equal(t, strings.Join(results, " "), want)
			equal(t, []int{s.sent("/calls"), s.sent(`"token"`)}, []int{len(states), len(states)})
		})
	}
}

func TestFindAndCancelTellOfARunAndItsReplacement(t *testing.T) {
	s := newStage(t, nil)
	s.startRun("a")
	must(s.queue.Add(background, 2, &tsq.AddOptions{ID: "a", Replace: tsq.ReplaceAfterRun}))
	job := must(s.queue.Find(background, "a"))
	equal(t, []any{job.State, *job.Data, job.Running.State, *job.Running.Data}, []any{tsq.Waiting, 2, tsq.Running, 1})

	equal(t, must(s.queue.Cancel(background, "a")), false)
	job = must(s.queue.Find(background, "a"))
	equal(t, []any{job.State, job.Running == nil, s.count(tsq.Waiting)}, []any{tsq.Running, true, 0})
}

func TestAReplacedRunThatFailsIsDead(t *testing.T) {
	for _, cancels := range []bool{false, true} {
		t.Run(fmt.Sprint(cancels), func(t *testing.T) {
			s, release := newStage(t, nil), make(chan struct{})
			must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a"}))
			s.Cleanup(s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error { <-release; return errors.New("declined") }))
			s.await(1, tsq.Running)
			must(s.queue.Add(background, 2, &tsq.AddOptions{ID: "a", Replace: tsq.ReplaceAfterRun, Delay: time.Hour}))
			if cancels {
				must(s.queue.Cancel(background, "a"))
			}
			close(release)
			s.await(0, tsq.Running)
			job := must(s.queue.Find(background, "a"))
			if cancels {
				equal(t, []any{job.State, *job.Data, job.Attempts}, []any{tsq.Dead, 1, 1})
			} else {
				equal(t, []int{*job.Data, s.count(tsq.Waiting), s.count(tsq.Dead)}, []int{2, 0, 1})
			}
		})
	}
}

func TestAReplacedRunThatIsPostponedIsDead(t *testing.T) {
	s, release := newStage(t, nil), make(chan struct{})
	must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a"}))
	s.Cleanup(s.start(tsq.WorkOptions{}, func(context.Context, *tsq.Job[int]) error { <-release; return tsq.Postpone(0) }))
	s.await(1, tsq.Running)
	must(s.queue.Add(background, 2, &tsq.AddOptions{ID: "a", Replace: tsq.ReplaceAfterRun, Delay: time.Hour}))
	close(release)
	s.await(1, tsq.Dead)
	equal(t, []int{*must(s.queue.Find(background, "a")).Data, s.count(tsq.Waiting)}, []int{2, 0})
}

func TestAChangeWhoseResponseIsLostKeepsItsResult(t *testing.T) {
	t.Parallel()
	server, lost := tsqtest.NewServer(), 0
	config := quick
	config.Logger, config.Transport = silent, roundTripper(func(r *http.Request) (*http.Response, error) {
		response, err := server.RoundTrip(r)
		if r.URL.Path != "/calls" || lost > 0 {
			return response, err
		}
		lost++
		must(tsq.NewQueue[int](server.Client(), "q", nil).Add(background, 2, &tsq.AddOptions{ID: "a"}))
		return nil, errors.New("connection reset")
	})
	queue := tsq.NewQueue[int](must(tsq.NewClient(config)), "q", nil)
	must(queue.Add(background, 1, &tsq.AddOptions{ID: "a"}))
	equal(t, must(queue.Cancel(background, "a")), true)
	equal(t, *must(queue.Find(background, "a")).Data, 2)
}

func TestAReplyWithoutAnAnswer(t *testing.T) {
	for reply, wantedCode := range map[string]string{
		`{"outcome":"unknown","scope":"cluster","code":"INCOMPLETE","detail":"a node is away"}`: "",
		`{"outcome":"refused","status":404,"code":"CHANNEL_NOT_FOUND"}`:                         "",
		`{"outcome":"refused","status":403,"code":"UNAUTHORIZED"}`:                              tsq.CodeUnauthorized,
		`{"outcome":"refused","status":503,"code":"TOPIC_FULL"}`:                                tsq.CodeTopicFull,
		`{}`: "", `null`: "", ``: "",
	} {
		t.Run(reply, func(t *testing.T) {
			s := newStage(t, nil)
			s.connect(quick, nil)
			must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a"}))
			s.intercept = func(url string) (int, string) {
				return map[bool]int{true: 200}[strings.HasSuffix(url, "/calls") && s.sent("/calls") == 1], `{"replies":[` + reply + `]}`
			}
			cancelled, err := s.queue.Cancel(background, "a")
			if wantedCode == "" {
				equal(t, []any{cancelled, err, s.sent("/calls")}, []any{true, nil, 2})
			} else {
				equal(t, []any{errors.Is(err, &tsq.Error{Code: wantedCode}), errors.Is(err, tsq.ErrUnavailable), s.sent("/calls")}, []any{true, false, 1})
			}
		})
	}
}

func TestUpdateKeepsWhatItDoesNotChange(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{OrderBy: "key"})
	options := tsq.AddOptions{ID: "a", Key: "ann", Name: "mail", Delay: time.Hour, Priority: 3, Attempts: 2, Headers: tsq.Headers{"trace": "t"}}
	must(s.queue.Add(background, 1, &options))
	equal(t, must(s.queue.Update(background, "a", tsq.Changes[int]{Data: new(2)})), tsq.ResultUpdated)
	job := must(s.queue.Find(background, "a"))
	equal(t, []any{*job.Data, job.Key, job.Name, job.Priority, time.Until(job.Due).Round(time.Minute)}, []any{2, "ann", "mail", 3, time.Hour})

	now := time.Now()
	must(s.queue.Update(background, "a", tsq.Changes[int]{Priority: new(0), At: now}))
	stored := s.server.Jobs("q")[2]
	equal(t, []any{stored.State, string(stored.Body)}, []any{tsq.Waiting, "2"})
	equal(t, stored.Headers, tsq.Headers{"##due": fmt.Sprint(now.UnixMilli()), "##due_in": stored.Headers["##due_in"], "##id": "a", "##key": "ann", "##max_attempts": "2", "name": "mail", "trace": "t"})
	equal(t, s.log.count("Update moves"), 0)

	must(s.queue.Update(background, "a", tsq.Changes[int]{Attempts: 3}))
	equal(t, s.log.count("Update moves"), 1)
	equal(t, must(s.queue.Update(background, "none", tsq.Changes[int]{Attempts: 3})), tsq.ResultNotFound)
	_, err := s.queue.Update(background, "a", tsq.Changes[int]{Delay: 0})
	says(t, err, "call Promote")
}

func TestUpdateDoesNotBringBackAJobThatWasCancelledMeanwhile(t *testing.T) {
	s := newStage(t, nil)
	must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a"}))
	s.refuse = func(request string) string {
		if strings.Contains(request, "if_id") {
			must(tsq.NewQueue[int](s.server.Client(), "q", nil).Cancel(background, "a"))
		}
		return ""
	}
	equal(t, must(s.queue.Update(background, "a", tsq.Changes[int]{Data: new(2)})), tsq.ResultNotFound)
	equal(t, s.count(tsq.Waiting), 0)
}

func TestCountsListsAndPauses(t *testing.T) {
	s := newStage(t, keepsRecords)
	end(s.server, "dead", 7, tsq.Reject(nil))
	end(s.server, "first", 8, nil)
	end(s.server, "second", 9, nil)
	s.add(3)
	must(s.queue.Add(background, 3, &tsq.AddOptions{Name: "late", Delay: time.Hour}))
	equal(t, s.queue.Pause(background), nil)
	counts := must(s.queue.Counts(background))
	equal(t, counts, tsq.Counts{Waiting: 3, Delayed: 1, Dead: 1, Finished: 2, Paused: true, RecordsSince: counts.RecordsSince})
	equal(t, s.queue.Resume(background), nil)
	equal(t, must(s.queue.IsPaused(background)), false)

	for options, want := range map[tsq.ListOptions][]int{
		{}: {0, 1, 2, 3}, {Name: "late"}: {3}, {State: tsq.Waiting}: {0, 1, 2}, {State: tsq.Dead}: {7}, {State: tsq.Finished}: {9, 8},
	} {
		equal(t, dataOf(must(s.queue.List(background, &options)).Jobs), want)
	}
	first := must(s.queue.List(background, &tsq.ListOptions{Limit: 3}))
	last := must(s.queue.List(background, &tsq.ListOptions{Limit: 3, After: first.Next}))
	equal(t, []any{dataOf(first.Jobs), dataOf(last.Jobs), last.Next, last.Complete}, []any{[]int{0, 1, 2}, []int{3}, "", true})

	orders := tsq.NewQueue[map[string]int](s.client, "orders", nil)
	for _, customer := range []int{6, 7} {
		must(orders.Add(background, map[string]int{"customer": customer}, &tsq.AddOptions{ID: fmt.Sprint(customer)}))
	}
	page := must(orders.List(background, &tsq.ListOptions{Where: "json:/customer=7"}))
	equal(t, []any{len(page.Jobs), page.Jobs[0].ID}, []any{1, "7"})
}

func TestReuseIDFreesTheIDOfAJobThatHasEnded(t *testing.T) {
	s := newStage(t, nil)
	add := func(reuses bool) tsq.AddStatus {
		return must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a", ReuseID: reuses})).Status
	}
	end(s.server, "a", 1, nil)
	equal(t, []tsq.AddStatus{add(false), add(true), add(true)}, []tsq.AddStatus{"duplicate", "added", "duplicate"})
	says(t, s.server.Client().Publish(background, "t", []byte("1"), &tsq.PublishOptions{ID: "a", ReuseID: true}), "needs a Queue")
}

func TestRecordsSinceIsTheEndOfTheOldestRecord(t *testing.T) {
	s := newStage(t, keepsRecords)
	equal(t, must(s.queue.RecordsSince(background)).IsZero(), true)
	end(s.server, "a", 1, nil)
	s.server.Advance(time.Hour)
	end(s.server, "b", 2, nil)
	equal(t, time.Since(must(s.queue.RecordsSince(background))).Round(time.Hour), time.Hour)
}
