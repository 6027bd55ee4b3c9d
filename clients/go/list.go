package tsq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	defaultPageJobs = 100
	maxPageJobs     = 1000
)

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
	// continues it, or some jobs are on a node that cannot be reached, or no records are kept.
	Complete bool
	// Warnings say why the page is not complete.
	Warnings []string
}

// List returns a page of jobs, without those in the outbox. The options may be nil.
// Nodes without replication are listed one after another.
func (q *Queue[T]) List(ctx context.Context, options *ListOptions) (*JobPage[T], error) {
	given := orZero(options)
	if err := q.check(ctx); err != nil {
		return nil, err
	}
	if err := given.check(); err != nil {
		return nil, err
	}
	scopes, err := q.client.scopes(ctx)
	if err != nil {
		return nil, err
	}
	call := q.newCall("list", "")
	call.MaxBytes, call.listing = wholeBody, (*listing)(&given)
	page := &JobPage[T]{Complete: true}
	if len(scopes) > 1 {
		err = q.listByNode(ctx, call, page)
	} else {
		_, err = q.listInto(ctx, nil, call, page)
	}
	if err != nil {
		return nil, err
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

// listInto adds one reply to a page, and reports whether that reply covers the cluster.
func (q *Queue[T]) listInto(ctx context.Context, scope *node, call jobCall, page *JobPage[T]) (isOfCluster bool, err error) {
	reply, err := q.ask(ctx, scope, call)
	if err != nil {
		return false, err
	}
	for _, view := range reply.Page.Jobs {
		page.Jobs = append(page.Jobs, foundJob[T](view))
	}
	page.Next, page.Complete = reply.Page.Next, page.Complete && reply.Page.Complete
	page.Warnings = append(page.Warnings, reply.Page.Warnings...)
	return reply.Scope == "cluster", nil
}

// listByNode fills a page from nodes without replication. A cursor is valid only at its node, so
// the page's Next begins with that node's index in [Config.URLs].
func (q *Queue[T]) listByNode(ctx context.Context, call jobCall, page *JobPage[T]) error {
	nodes, first := q.client.nodes, 0
	if given := call.After; given != "" {
		index, after, hasIndex := strings.Cut(given, "@")
		var err error
		if first, err = strconv.Atoi(index); err != nil || !hasIndex || first < 0 || first >= len(nodes) {
			return fmt.Errorf("tsq: After must be the Next of a page from a client with the same URLs, but is %.64q", given)
		}
		call.After = after
	}
	limit := cmp.Or(call.Limit, defaultPageJobs)
	for i := first; i < len(nodes); i++ {
		if call.Limit = limit - len(page.Jobs); call.Limit <= 0 {
			page.Next = strconv.Itoa(i) + "@"
			return nil
		}
		isOfCluster, err := q.listInto(ctx, nodes[i], call, page)
		if page.Next != "" {
			page.Next = strconv.Itoa(i) + "@" + page.Next
		}
		if err != nil || isOfCluster || page.Next != "" {
			return err
		}
		call.After = ""
	}
	return nil
}
