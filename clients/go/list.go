package tsq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

const maxPageJobs = 1000

// ListOptions select the jobs of a page.
type ListOptions struct {
	// State is Waiting, Delayed, Running, Dead or Finished; by default the first three together.
	// Finished lists the records of keep_finished, with the cancelled, replaced, expired and dropped jobs.
	State State
	// Where selects the jobs with a value in their data, such as "json:/customer/id=c7".
	Where string
	// Name selects the jobs with this name.
	Name string
	// Limit is the size of the page, up to 1,000; 100 by default. A page also ends after 16 MiB of data.
	Limit int
	// After is the Next of the previous page.
	After string
}

// JobPage is a page of a list of jobs.
type JobPage[T any] struct {
	// Jobs are in the order in which they were added, or in which they died. Finished jobs come newest first.
	Jobs []*FoundJob[T]
	// Next is the After of the next page. It is empty on the last one.
	Next string
	// Complete is false if matching jobs may be missing: the search has used up its 5 s, and Next
	// continues it, or no records are kept, or a log from before the queue's move into a cluster cannot be reached.
	Complete bool
	// Warnings say why the page is not complete.
	Warnings []string
}

// List returns a page of jobs, without those in the outbox. The options may be nil.
func (q *Queue[T]) List(ctx context.Context, options *ListOptions) (*JobPage[T], error) {
	given := orZero(options)
	if err := q.check(ctx); err != nil {
		return nil, err
	}
	if err := given.check(); err != nil {
		return nil, err
	}
	call := q.newCall("list", "")
	call.MaxBytes, call.listing = wholeBody, (*listing)(&given)
	reply, err := q.ask(ctx, call)
	if err != nil {
		return nil, err
	}
	page := &JobPage[T]{Next: reply.Page.Next, Complete: reply.Page.Complete}
	page.Warnings = append(page.Warnings, reply.Page.Warnings...)
	for _, view := range reply.Page.Jobs {
		page.Jobs = append(page.Jobs, foundJob[T](view))
	}
	return page, nil
}

func (o ListOptions) check() error {
	switch {
	case !slices.Contains([]State{"", Waiting, Delayed, Running, Dead, Finished}, o.State):
		return fmt.Errorf("tsq: State must be Waiting, Delayed, Running, Dead or Finished, which lists every record, but is %.64q", o.State)
	case o.Limit < 0 || o.Limit > maxPageJobs:
		return fmt.Errorf("tsq: Limit must be from 1 to %d, but is %d; for more jobs, pass Next as After", maxPageJobs, o.Limit)
	case !utf8.ValidString(o.Where) || !utf8.ValidString(o.Name) || !utf8.ValidString(o.After):
		return errors.New("tsq: Where, Name and After must be text in UTF-8")
	}
	return nil
}
