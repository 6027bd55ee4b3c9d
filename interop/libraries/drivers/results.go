package main

import (
	"context"
	"errors"
	"sync"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

func waitFor(ctx context.Context, queue *tsq.Queue[any], id string, limit time.Duration) (object, error) {
	if limit > 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	result, err := tsq.ResultOf[any](ctx, queue, id)
	if e, ok := errors.AsType[*tsq.ResultError](err); ok {
		return object{"reason": e.Reason}, nil
	}
	return object{"result": result}, err
}

func waitForAll(ctx context.Context, queue *tsq.Queue[any], ids []string) ([]object, error) {
	results, errs := make([]object, len(ids)), make([]error, len(ids))
	var waits sync.WaitGroup
	for i, id := range ids {
		waits.Go(func() {
			results[i], errs[i] = waitFor(ctx, queue, id, 0)
		})
	}
	waits.Wait()
	return results, errors.Join(errs...)
}

func watch(ctx context.Context, queue *tsq.Queue[any], c command) (seen []object, err error) {
	err = queue.Watch(ctx, c.ID, func(job *tsq.FoundJob[any]) bool {
		if seen = append(seen, describe(job)); c.Cancels && len(seen) == 1 {
			_, err := queue.CancelRunning(ctx, c.ID)
			check(err)
		}
		return true
	})
	return seen, err
}
