package tsq_test

import (
	"encoding/json"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

func TestAddRefusesOtherContentUnderATakenID(t *testing.T) {
	s := newStage(t, nil)
	must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a"}))
	added, err := s.queue.Add(background, 2, &tsq.AddOptions{ID: "a"})
	equal(t, []any{added.Status, errors.Is(err, tsq.ErrIDTaken), errors.Is(err, tsq.ErrUnavailable)}, []any{tsq.StatusTaken, true, false})
	says(t, err, "SkipIfTaken to skip it, Replace to replace the earlier job, or ReuseID")
	equal(t, must(s.queue.Add(background, 2, &tsq.AddOptions{ID: "a", SkipIfTaken: true})).Status, tsq.StatusDuplicate)
	_, err = s.queue.Add(background, 2, &tsq.AddOptions{SkipIfTaken: true})
	says(t, err, "SkipIfTaken needs an ID")
}

func TestAnotherDueTimeIsRefusedButNotARetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := tsqtest.NewServer()
		queue := tsq.NewQueue[int](server.Client(), "q", nil)
		add := func(at time.Time) tsq.AddStatus {
			added, _ := queue.Add(background, 1, &tsq.AddOptions{ID: "a", At: at})
			return added.Status
		}
		first := time.Now().Add(time.Hour)
		equal(t, add(first), tsq.StatusAdded)
		time.Sleep(3 * time.Minute)
		server.Advance(3 * time.Minute)
		for range 2 {
			statuses := []tsq.AddStatus{add(first), add(time.Now().Add(time.Hour)), add(first.Add(time.Hour)), add(time.Now())}
			equal(t, statuses, []tsq.AddStatus{"duplicate", "duplicate", "taken", "taken"})
			equal(t, must(queue.Update(background, "a", tsq.Changes[int]{Attempts: 2})), tsq.ResultUpdated)
		}
		time.Sleep(2 * time.Hour)
		statuses := []tsq.AddStatus{add(first), add(time.Now()), add(time.Now().Add(-24 * time.Hour))}
		equal(t, statuses, []tsq.AddStatus{"duplicate", "duplicate", "duplicate"})
	})
}

func TestAddBulkAddsAllButTheRefusedJobs(t *testing.T) {
	s := newStage(t, nil)
	a := tsq.AddOptions{ID: "a"}
	results, err := s.queue.AddBulk(background, []tsq.NewJob[int]{{Data: 1, Options: a}, {Data: 2, Options: a}, {Data: 1, Options: a}, {Data: 3}})
	says(t, err, `the ID "a" is taken by another job with different content (at index 1;`)
	var statuses []tsq.AddStatus
	for _, result := range results {
		statuses = append(statuses, result.Status)
	}
	equal(t, statuses, []tsq.AddStatus{"added", "taken", "duplicate", "added"})
	equal(t, s.count(tsq.Waiting), 2)
}

func TestPublishComparesJSONByItsValue(t *testing.T) {
	topic := tsq.NewTopic[[]byte](newStage(t, nil).server.Client(), "orders")
	publish := func(body string) (tsq.Added, error) {
		return topic.Publish(background, json.RawMessage(body), &tsq.PublishOptions{ID: "17"})
	}
	must(publish(`{"a":1,"b":"<"}`))
	equal(t, must(publish(`{"b": "\u003c", "a": 1.0}`)).Duplicate, true)
	_, err := publish(`{"a":2,"b":"<"}`)
	equal(t, errors.Is(err, tsq.ErrIDTaken), true)
}
