package tsq

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// checkNotOvertaking refuses direct adds that must follow the outbox's rows, which the queue cannot
// see without a connection.
func (q *Queue[T]) checkNotOvertaking(ctx context.Context, instead string, jobs ...*outgoing) error {
	namesOutbox := q.directIDs != nil
	if !namesOutbox && q.outboxIDs.isEmpty() {
		return nil
	}
	for _, job := range jobs {
		if job.replace != "" && (namesOutbox || q.outboxIDs.has(job.id)) {
			return fmt.Errorf("tsq: an older row in the outbox could replace job %q again; call %s", job.id, instead)
		}
	}
	if q.keys.orderBy.Load() == nil {
		if err := q.readKeyUse(ctx); err != nil {
			return err
		}
	}
	orderBy, _ := q.keys.orderBy.Load().(string)
	isOrdered := func(job *outgoing) bool { return job.delay() <= 0 && (orderBy != "key" || job.key != "") }
	if orderBy != "" && orderBy != "off" && slices.ContainsFunc(jobs, isOrdered) {
		return errors.New("tsq: the job could overtake a row in the outbox with its order_by value; call " + instead)
	}
	return nil
}
