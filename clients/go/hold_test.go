package tsq_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// drain returns the data of the jobs that have run.
func (s *stage) drain(outcome error) (ran []int) {
	must(0, s.server.Drain(background, "q", func(ctx context.Context) error {
		return s.queue.Work(ctx, func(_ context.Context, job *tsq.Job[int]) error {
			ran = append(ran, job.Data)
			return outcome
		}, nil)
	}))
	return ran
}

func TestTheLongestHoldWins(t *testing.T) {
	s := newStage(t, nil)
	s.add(1)
	must(0, s.queue.HoldUntil(background, time.Now().Add(2*time.Hour)))
	must(0, s.queue.Hold(background, time.Hour))
	s.server.Advance(time.Hour)
	equal(t, s.drain(nil), nil)
	s.server.Advance(time.Hour)
	equal(t, s.drain(nil), []int{0})

	s.add(1)
	must(0, s.queue.Hold(background, time.Hour))
	equal(t, s.drain(nil), nil)
	must(0, s.queue.EndHold(background))
	equal(t, s.drain(nil), []int{0})
}

func TestAHandlerHoldsItsQueue(t *testing.T) {
	s := newStage(t, nil)
	s.add(2)
	equal(t, s.drain(fmt.Errorf("busy: %w", tsq.HoldQueue(time.Minute))), []int{0})
	equal(t, s.server.Jobs("q")[0].Attempts, 0)
	s.server.Advance(time.Minute)
	equal(t, s.drain(nil), []int{0, 1})
}

func TestAWorkerGoesOnIfItsHoldIsRefused(t *testing.T) {
	s := newStage(t, nil)
	s.add(2)
	s.refuseWith(tsq.CodeUnauthorized, "hold_until")
	equal(t, s.drain(tsq.HoldQueue(time.Minute)), []int{0, 1})
	equal(t, s.log.count("cannot hold the queue"), 2)
}

func TestAHoldOfDecadesIsRefused(t *testing.T) {
	s := newStage(t, nil)
	says(t, s.queue.Hold(background, time.Duration(time.Now().Unix())*time.Second), "at most 10 years")
	says(t, s.queue.HoldUntil(background, time.Time{}), "EndHold")
	equal(t, s.sent("/"), 0)
}
