package tsq_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

func pages(count int) (children []tsq.Child) {
	for page := range count {
		children = append(children, tsq.Child{Data: page, Options: tsq.AddOptions{Name: "page"}})
	}
	return children
}

func TestAParentRunsAfterItsChildrenAndReadsEach(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{KeepResults: true, Attempts: 1})
	options := &tsq.AddOptions{ID: "doc", Name: "merge", Children: pages(3), AllowFailedChildren: true}
	for _, status := range []tsq.AddStatus{tsq.StatusAdded, tsq.StatusDuplicate} {
		equal(t, must(s.queue.Add(background, 0, options)).Status, status)
	}
	found, counts := must(s.queue.Find(background, "doc")), must(s.queue.Counts(background))
	equal(t, []any{found.State, found.Due.IsZero(), *found.Children}, []any{tsq.Delayed, true, tsq.ChildCounts{Total: 3}})
	equal(t, []int{counts.Waiting, counts.Delayed, counts.WaitingForChildren}, []int{3, 1, 1})
	defer s.start(tsq.WorkOptions{}, tsq.Returning(func(ctx context.Context, job *tsq.Job[int]) (text string, err error) {
		if job.Name == "page" && job.Data == 1 {
			return "", errors.New("unreadable")
		}
		if job.Name == "page" {
			return job.Parent(), nil
		}
		children, err := s.queue.Children(ctx, job.ID)
		for _, child := range children {
			text += fmt.Sprintf("%s %s %s%s;", *child.Data, child.State, []byte(child.Result), child.Error)
		}
		return text, err
	}))()
	equal(t, must(tsq.ResultOf[string](background, s.queue, "doc")), `0 finished "doc";1 dead unreadable;2 finished "doc";`)
}

func TestAParentThatIsRetriedWithItsChildWaitsForIt(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{KeepResults: true, Attempts: 1})
	must(s.queue.Add(background, 0, &tsq.AddOptions{ID: "doc", Children: pages(1), AllowFailedChildren: true}))
	var isRepaired atomic.Bool
	hasLooked := make(chan struct{}, 100)
	defer s.start(tsq.WorkOptions{Concurrency: 2}, tsq.Returning(func(ctx context.Context, job *tsq.Job[int]) (tsq.State, error) {
		if !isRepaired.Load() {
			return "", errors.New("down")
		}
		if job.Name == "page" {
			<-hasLooked
			return "", nil
		}
		children, err := s.queue.Children(ctx, job.ID)
		if hasLooked <- struct{}{}; err != nil {
			return "", err
		}
		return children[0].State, nil
	}))()
	s.await(2, tsq.Dead)
	isRepaired.Store(true)
	must(s.queue.Retry(background, must(s.queue.Children(background, "doc"))[0].ID))
	must(s.queue.Retry(background, "doc"))
	s.await(1, tsq.Delayed)
	s.await(1, tsq.Finished)
	s.server.Advance(time.Second)
	equal(t, must(tsq.ResultOf[tsq.State](background, s.queue, "doc")), tsq.Finished)
}

func TestAParentDiesOfItsDeadChildAndRunsAfterItsRetry(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{KeepResults: true, Attempts: 1})
	must(s.queue.Add(background, 0, &tsq.AddOptions{ID: "doc", Children: pages(2)}))
	var isRepaired atomic.Bool
	defer s.start(tsq.WorkOptions{}, tsq.Returning(func(_ context.Context, job *tsq.Job[int]) (string, error) {
		if job.Name == "page" && job.Data == 1 && !isRepaired.Load() {
			return "", errors.New("unreadable")
		}
		return "done", nil
	}))()
	child := must(s.queue.Children(background, "doc"))[1].ID
	for round := range 2 {
		_, err := tsq.ResultOf[string](background, s.queue, "doc")
		says(t, err, "child "+child+" is dead: unreadable")
		equal(t, must(s.queue.Find(background, "doc")).Attempts, 0)
		if round == 1 {
			isRepaired.Store(true)
			must(s.queue.Retry(background, child))
		}
		must(s.queue.Retry(background, "doc"))
	}
	equal(t, must(tsq.ResultOf[string](background, s.queue, "doc")), "done")
}

func TestReplacingOrCancellingAParentCancelsItsChildren(t *testing.T) {
	s := newStage(t, &tsq.QueueOptions{KeepResults: true})
	must(s.queue.Add(background, 0, &tsq.AddOptions{ID: "doc", Children: pages(3)}))
	again := &tsq.AddOptions{ID: "doc", Children: pages(2), Replace: tsq.ReplaceWaiting}
	equal(t, must(s.queue.Add(background, 0, again)).Status, tsq.StatusReplaced)
	equal(t, must(s.queue.Counts(background)).Waiting, 2)
	must(s.queue.Cancel(background, "doc"))
	counts := must(s.queue.Counts(background))
	equal(t, counts.Waiting+counts.Delayed, 0)
	_, err := s.queue.Rerun(background, "doc")
	equal(t, strings.Contains(fmt.Sprint(err), "CHILDREN_CANCELLED"), true)
}

func TestAFamilyThatCannotHoldIsRefused(t *testing.T) {
	s := newStage(t, nil)
	for reason, options := range map[string]tsq.AddOptions{
		"give them the Delay": {Children: pages(1), Delay: time.Second},
		"nsqd names a child":  {Children: []tsq.Child{{Data: 1, Options: tsq.AddOptions{ID: "x"}}}},
		"the next stage":      {Children: []tsq.Child{{Data: 1, Options: tsq.AddOptions{Children: pages(1)}}}},
		"at most 10000":       {Children: pages(10_001)},
		"needs Children":      {AllowFailedChildren: true},
		"RESULTS_NOT_KEPT":    {Children: pages(1)},
	} {
		if _, err := s.queue.Add(background, 0, &options); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("expected %q, but got %v", reason, err)
		}
	}
}
