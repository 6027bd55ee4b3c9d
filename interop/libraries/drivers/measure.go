package main

// Times a series of calls for bench/calls, which has prepared the jobs.

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

const listedJobs = 10

var measuredData any = object{"text": strings.Repeat("x", 75)}

// A measurement has its callers take the ids in order, until those or the seconds run out.
type measurement struct {
	Op      string
	IDs     []string
	Callers int
	Seconds float64
}

func (m measurement) run(ctx context.Context, queue *tsq.Queue[any]) (any, error) {
	var taken, made atomic.Int64
	began, cpuBefore := time.Now(), cpuTime()
	callInTurn := func() error {
		for time.Since(began).Seconds() < m.Seconds {
			index := int(taken.Add(1)) - 1
			if index >= len(m.IDs) {
				break
			}
			if isRight, err := m.call(ctx, queue, m.IDs[index]); err != nil {
				return err
			} else if !isRight {
				return fmt.Errorf("%s of %s has had another result than expected", m.Op, m.IDs[index])
			}
			made.Add(1)
		}
		return nil
	}
	ended := make(chan error)
	for range m.Callers {
		go func() { ended <- callInTurn() }()
	}
	var err error
	for range m.Callers {
		err = errors.Join(err, <-ended)
	}
	return object{"made": made.Load(), "seconds": time.Since(began).Seconds(), "cpuMicros": (cpuTime() - cpuBefore).Microseconds()}, err
}

// call reports whether the call has had the expected result.
func (m measurement) call(ctx context.Context, queue *tsq.Queue[any], id string) (bool, error) {
	switch m.Op {
	case "add":
		added, err := queue.Add(ctx, measuredData, &tsq.AddOptions{ID: id, Delay: time.Hour})
		return added.Status == tsq.StatusAdded, err
	case "replace":
		added, err := queue.Add(ctx, measuredData, &tsq.AddOptions{ID: id, Delay: time.Hour, Replace: tsq.ReplaceWaiting})
		return added.Status == tsq.StatusReplaced, err
	case "find":
		job, err := queue.Find(ctx, id)
		return err == nil && job.State == tsq.Delayed, err
	case "miss":
		if _, err := queue.Find(ctx, id); !errors.Is(err, tsq.ErrNotFound) {
			return false, err
		}
		return true, nil
	case "counts":
		counts, err := queue.Counts(ctx)
		return counts.Delayed > 0, err
	case "list":
		page, err := queue.List(ctx, &tsq.ListOptions{State: tsq.Delayed, Limit: listedJobs})
		return err == nil && len(page.Jobs) == listedJobs, err
	case "update":
		result, err := queue.Update(ctx, id, tsq.Changes[any]{Data: &measuredData})
		return result == tsq.ResultUpdated, err
	case "cancel":
		return queue.Cancel(ctx, id)
	case "promote":
		result, err := queue.Promote(ctx, id)
		return result == tsq.ResultPromoted, err
	case "retry":
		result, err := queue.Retry(ctx, id)
		return result == tsq.ResultRetried, err
	case "rerun":
		result, err := queue.Rerun(ctx, id)
		return result == tsq.ResultAdded, err
	case "drop":
		result, err := queue.Drop(ctx, id)
		return result == tsq.ResultDropped, err
	}
	return false, fmt.Errorf("cannot measure %q", m.Op)
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
