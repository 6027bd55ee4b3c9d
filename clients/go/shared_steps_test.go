package tsq_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

func together(count int, call func()) {
	var calls sync.WaitGroup
	for range count {
		calls.Go(call)
	}
	calls.Wait()
}

func TestSimultaneousCallsShareEachFirstRequestAlsoAfterAFailure(t *testing.T) {
	s := newStage(t, nil)
	var hasFailed atomic.Bool
	s.intercept = func(url string) (int, string) {
		isDeclaration := strings.Contains(url, "/channel/declare")
		if isDeclaration || strings.Contains(url, "/info") {
			time.Sleep(100 * time.Millisecond)
		}
		if isDeclaration && !hasFailed.Swap(true) {
			return 503, `{"message":"EXITING"}`
		}
		return 0, ""
	}
	together(300, func() { must(s.queue.Add(background, 1, &tsq.AddOptions{Priority: 1})) })
	// The third declaration turns priorities on.
	equal(t, []int{s.sent("/info"), s.sent("/channel/declare"), s.count(tsq.Waiting)}, []int{2, 3, 300})
}

func TestSimultaneousCallsRestoreADeletedTopicOnce(t *testing.T) {
	s := newStage(t, nil)
	must(0, s.queue.Declare(background))
	must(0, s.client.Declare(background, "t", "c", nil))
	for _, call := range []func(){
		func() { must(s.queue.Add(background, 1, nil)) },
		func() { must(0, s.client.Publish(background, "t", []byte("a"), nil)) },
	} {
		var exists atomic.Bool
		before := s.sent("/channel/declare")
		s.intercept = func(url string) (int, string) {
			if strings.Contains(url, "/channel/declare") {
				time.Sleep(100 * time.Millisecond)
				exists.Store(true)
			} else if !exists.Load() {
				return 404, `{"message":"TOPIC_NOT_FOUND"}`
			}
			return 0, ""
		}
		together(50, call)
		equal(t, s.sent("/channel/declare")-before, 1)
	}
}

func TestACallThatSharesADeclarationKeepsItsOwnContext(t *testing.T) {
	s := newStage(t, nil)
	begun, mayEnd := make(chan bool), make(chan bool)
	var hasBegun atomic.Bool
	s.intercept = func(url string) (int, string) {
		if strings.Contains(url, "/channel/declare") && !hasBegun.Swap(true) {
			close(begun)
			<-mayEnd
			return 400, `{"message":"CUT_OFF"}` // no other call may get this
		}
		return 0, ""
	}
	first, cancelFirst := context.WithCancel(background)
	ended := make(chan error)
	go func() { ended <- s.queue.Declare(first) }()
	<-begun
	go func() {
		together(20, func() { must(s.queue.Add(background, 1, nil)) })
		ended <- nil
	}()
	hasty, cancel := context.WithTimeout(background, 50*time.Millisecond)
	defer cancel()
	equal(t, errors.Is(s.queue.Declare(hasty), context.DeadlineExceeded), true)
	cancelFirst()
	close(mayEnd)
	says(t, errors.Join(<-ended, <-ended), "CUT_OFF")
	equal(t, []int{s.sent("/channel/declare"), s.count(tsq.Waiting)}, []int{2, 20})
}
