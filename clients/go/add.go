package tsq

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"unicode/utf8"
)

// The limits of one request of a bulk. Even with escapes it stays below nginx's default of 1 MiB.
const (
	batchJobs  = 1000
	batchBytes = 384 << 10
)

// A full request of shared adds of this size stays within batchBytes.
const maxSharedJobBytes = batchBytes / maxShared

// AddOptions are the options of a job.
type AddOptions = PublishOptions

// Replace says what an add does to a pending job with the same id. By default that job stays.
type Replace string

const (
	// ReplaceWaiting replaces a waiting or delayed job. If the job is running, the new one runs after it.
	ReplaceWaiting Replace = "waiting"
	// ReplaceAfterRun is the same as ReplaceWaiting.
	ReplaceAfterRun Replace = "after"
)

// AddStatus is what an add has done.
type AddStatus string

// The outcomes of an add.
const (
	StatusAdded     AddStatus = "added"
	StatusDuplicate AddStatus = "duplicate" // the id is taken, so nothing has changed
	StatusTaken     AddStatus = "taken"     // the id is taken by other content, so the call returns ErrIDTaken
	StatusReplaced  AddStatus = "replaced"
	StatusRunning   AddStatus = "running" // only from nsqd 0.9.0, which does not replace a running job
	StatusOutbox    AddStatus = "outbox"  // it reaches nsqd if the transaction commits
)

// Added is the result of adding a job, or of publishing an event.
type Added struct {
	ID string
	// Duplicate reports that nsqd already had this id from another call.
	Duplicate bool
	// Status is empty if the call has failed before this job was confirmed.
	Status AddStatus
}

// NewJob is one job of a bulk.
type NewJob[T any] struct {
	Data    T
	Options AddOptions
}

// Add adds a job, and returns once nsqd has stored it. The options may be nil.
//
// An id is taken while its job is pending, and for an hour after the add. The same job is then a
// duplicate, and another one is refused with [ErrIDTaken].
// After [ErrUnavailable] the job may be stored, and it is safe to add it again with the returned id.
func (q *Queue[T]) Add(ctx context.Context, data T, options *AddOptions) (Added, error) {
	if err := q.check(ctx); err != nil {
		return Added{}, err
	}
	q.client.warnIfForwarded(ctx, q.topic, options)
	job, err := encodeJob(q.client, data, orZero(options))
	if err != nil {
		return Added{}, err
	}
	if err = q.checkNotOvertaking(ctx, "AddTx", job); err == nil {
		err = q.checkKeys(ctx, job)
	}
	if err == nil {
		err = q.client.traceSend(ctx, q.topic, []*outgoing{job}, func(ctx context.Context) error {
			return orTakenIDs(q.addOne(ctx, job), "job", job)
		})
	}
	q.noteDirectAdds(job)
	q.warnIfOwnID(ctx, job)
	return job.result(), err
}

// AddBulk adds jobs in order, with up to 1,000 in a request.
//
// If a request fails, some jobs may have been added. The results then still have every id, with
// which it is safe to add the jobs again. [ErrIDTaken] comes once all other jobs are added.
func (q *Queue[T]) AddBulk(ctx context.Context, jobs []NewJob[T]) ([]Added, error) {
	if err := q.check(ctx); err != nil {
		return nil, err
	}
	all, err := q.encodeJobs(ctx, jobs)
	if err != nil {
		return nil, err
	}
	err = q.client.traceSend(ctx, q.topic, all, func(ctx context.Context) error {
		err := q.checkNotOvertaking(ctx, "AddBulkTx", all...)
		if err == nil {
			err = q.checkKeys(ctx, all...)
		}
		for rest := all; len(rest) > 0 && err == nil; {
			count := batchLength(rest)
			err = q.addSome(ctx, rest[:count], len(all)-len(rest))
			rest = rest[count:]
		}
		return orTakenIDs(err, "job", all...)
	})
	q.noteDirectAdds(all...)
	q.warnIfOwnID(ctx, all...)
	return resultsOf(all), err
}

func encodeJob[T any](c *Client, data T, options AddOptions) (*outgoing, error) {
	switch {
	case options.Replace != "" && options.Replace != ReplaceWaiting && options.Replace != ReplaceAfterRun:
		return nil, fmt.Errorf("tsq: Replace must be ReplaceWaiting or ReplaceAfterRun, but is %q", options.Replace)
	case options.Replace != "" && options.ID == "":
		return nil, errors.New("tsq: Replace needs an ID")
	case options.ReuseID && options.ID == "":
		return nil, errors.New("tsq: ReuseID needs an ID")
	}
	body, err := encodeData(c, data)
	if err != nil {
		return nil, err
	}
	job, err := c.newOutgoing(body, options)
	if err != nil {
		return nil, err
	}
	if job.children, err = encodeChildren(c, options); err != nil {
		return nil, err
	}
	if options.AllowFailedChildren {
		job.headers[allowFailedChildrenHeader] = "true"
	}
	if options.ReuseID {
		job.headers["##reuse"] = "true"
	}
	if job.isCall() || options.Headers["##id"] != "" {
		// With the token of a received job, nsqd would take a duplicate for a retry, and report it as added.
		delete(job.headers, "##once")
	}
	if !job.isCall() && job.hasOwnID {
		// Without this, a retry could bring back a job that was cancelled after the first request.
		job.headers["##once"] = cmp.Or(job.headers["##once"], randomID())
	}
	return job, nil
}

func (q *Queue[T]) encodeJobs(ctx context.Context, jobs []NewJob[T]) (all []*outgoing, err error) {
	all = make([]*outgoing, len(jobs))
	for i, job := range jobs {
		q.client.warnIfForwarded(ctx, q.topic, &jobs[i].Options)
		if all[i], err = encodeJob(q.client, job.Data, job.Options); err != nil {
			return nil, atIndex(err, i, 1)
		}
	}
	return all, nil
}

func resultsOf(jobs []*outgoing) []Added {
	results := make([]Added, len(jobs))
	for i, job := range jobs {
		results[i] = job.result()
	}
	return results
}

// batchLength returns how many of the first jobs go in one request. A job that is sent as a call goes alone.
func batchLength(jobs []*outgoing) int {
	size := 0
	for i, job := range jobs {
		if size += job.size(); i == batchJobs || size > batchBytes || job.isCall() {
			return max(i, 1)
		}
	}
	return len(jobs)
}

// atIndex adds to an error which jobs of a bulk it is about.
func atIndex(err error, first, count int) error {
	switch {
	case err == nil:
		return nil
	case count == 1:
		return fmt.Errorf("%w (the job at index %d)", err, first)
	default:
		return fmt.Errorf("%w (the jobs at index %d to %d)", err, first, first+count-1)
	}
}

// addSome adds the jobs of one request. first is the index at which they begin in their bulk.
func (q *Queue[T]) addSome(ctx context.Context, jobs []*outgoing, first int) error {
	if len(jobs) > 1 {
		// A proxy may not pass the route on, and it or nsqd may have a low limit for requests.
		err := q.addBatch(ctx, jobs)
		if errors.Is(err, ErrUnavailable) || !hasCode(err, "NOT_FOUND", "HTTP_404", "BODY_TOO_BIG", "HTTP_413") {
			return atIndex(err, first, len(jobs))
		}
	}
	for i, job := range jobs {
		if err := q.addOne(ctx, job); err != nil {
			return atIndex(err, first+i, 1)
		}
	}
	return nil
}

func (q *Queue[T]) addOne(ctx context.Context, job *outgoing) error {
	if job.isCall() {
		return q.addByCall(ctx, job)
	}
	return q.client.call(ctx, nil, q.whileAdding([]*outgoing{job}, func(ctx context.Context, n *node) (err error) {
		alone := func() (batchResult, error) {
			query := job.publishQuery(q.topic)
			query.Set("declared", "true")
			query.Set("existing", q.channel)
			query.Set("answer", "id")
			return resultOfPub(n.postRepeatable(ctx, "/pub", query, job.body))
		}
		var result batchResult
		// A custom transport may read each caller's context, as for tracing.
		if job.hasShared || n.custom != nil || job.size() > maxSharedJobBytes || !n.takesBatches() {
			result, err = alone()
		} else {
			result, job.hasShared, err = q.states[n].adds.attempt(ctx, job, alone)
		}
		if err == nil {
			job.confirmJob(result)
		}
		return err
	}))
}

// A jsonMessage is a message in the body of /pub/batch.
type jsonMessage struct {
	Body    string  `json:"body,omitempty"`
	Bytes   []byte  `json:"body_base64,omitempty"`
	Headers Headers `json:"headers,omitempty"`
	ID      string  `json:"id,omitempty"`
	Key     string  `json:"key,omitempty"`
	Defer   string  `json:"defer,omitempty"`
}

func (q *Queue[T]) addBatch(ctx context.Context, jobs []*outgoing) error {
	return q.client.call(ctx, nil, q.whileAdding(jobs, func(ctx context.Context, n *node) error {
		results, err := q.sendBatch(ctx, n, jobs)
		for i, result := range results {
			jobs[i].confirmJob(result)
		}
		return err
	}))
}

// sendBatch sends one request, and changes no job.
func (q *Queue[T]) sendBatch(ctx context.Context, n *node, jobs []*outgoing) ([]batchResult, error) {
	return n.publishBatch(ctx, url.Values{"topic": {q.topic}, "declared": {"true"}, "existing": {q.channel}}, jobs, true)
}

// publishBatch may send its request twice if it isRepeatable, and then does not tell.
func (n *node) publishBatch(ctx context.Context, query url.Values, jobs []*outgoing, isRepeatable bool) (results []batchResult, err error) {
	const path = "/pub/batch"
	messages := make([]jsonMessage, len(jobs))
	for i, job := range jobs {
		messages[i] = jsonMessage{Body: string(job.body), Headers: job.headers, ID: job.id, Key: job.key}
		if !utf8.Valid(job.body) {
			messages[i].Body, messages[i].Bytes = "", job.body
		}
		if delay := job.delay(); delay > 0 {
			messages[i].Defer = formatDuration(delay)
		}
	}
	body, _ := json.Marshal(map[string]any{"messages": messages}) // strings cannot fail
	body, err = n.postDirectly(ctx, path, query, body, isRepeatable)
	if hasCode(err, "NOT_FOUND", "HTTP_404") {
		n.lacksBatches.Store(n.info.Load())
		asError(err).temporary = false // if nsqd is away, the single adds wait for it
	}
	var reply struct {
		Results []batchResult `json:"results"`
	}
	if hasCode(err, CodeIDTaken) {
		reply.Results, err = asError(err).messages, nil
	} else if err == nil {
		err = n.decode(path, body, &reply)
	}
	if err != nil {
		return nil, err
	}
	if len(reply.Results) != len(jobs) {
		return nil, &Error{Code: CodeBadResponse, Detail: path + " has no result for some jobs", temporary: true}
	}
	return reply.Results, nil
}
