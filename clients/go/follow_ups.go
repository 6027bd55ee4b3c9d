package tsq

// Checks of what a handler adds or publishes: the headers and the id of the job that it is running.

import (
	"context"
	"reflect"
	"runtime"
	"slices"
	"strings"
)

// UserHeaders returns a copy of the Headers without the job's name and tsq's own, which begin with "##".
// Pass these on to a job or message that follows from this one, so that it inherits no option.
func (m Message) UserHeaders() Headers {
	headers := Headers{}
	for name, value := range m.Headers {
		if name != "name" && !strings.HasPrefix(name, "##") {
			headers[name] = value
		}
	}
	return headers
}

// leaseKey finds a handler's job in its context.
type leaseKey struct{}

// areReceived tells the headers of a received message from those that a program has written itself.
// One without an id, as from a schedule, may have no mark, and is known only to its handler's context.
func areReceived(ctx context.Context, headers Headers) bool {
	if headers["##id"] != "" || headers["##defer"] != "" || headers["##trace_id"] != "" {
		return true
	}
	l, ok := ctx.Value(leaseKey{}).(*lease)
	return ok && reflect.ValueOf(headers).UnsafePointer() == reflect.ValueOf(l.message.Headers).UnsafePointer()
}

// isInherited reports whether a received header acts on a new message with these options.
func isInherited(header string, options *PublishOptions) bool {
	switch header {
	case "name":
		return options.Name == ""
	case "##key":
		return options.Key == ""
	case "##priority":
		return options.Priority == 0
	case "##max_attempts":
		return options.Attempts == 0
	case "##retry":
		return options.Retry == ""
	case runTimeHeader:
		return options.MaxRunTime == 0
	case allowFailedChildrenHeader:
		return !options.AllowFailedChildren
	case "##reuse":
		return !options.ReuseID
	case skipHeader:
		return !options.SkipIfTaken
	case "##id", "##once", "##due", "##due_in":
		return false
	}
	return strings.HasPrefix(header, "##")
}

// warnIfForwarded leaves the headers in effect, because a program that relays messages depends on them.
func (c *Client) warnIfForwarded(ctx context.Context, topic string, options *PublishOptions) {
	if options == nil || len(options.Headers) == 0 || !areReceived(ctx, options.Headers) {
		return
	}
	var inherited []string
	for header := range options.Headers {
		if isInherited(header, options) {
			inherited = append(inherited, header)
		}
	}
	if slices.Sort(inherited); inherited != nil {
		c.warnOnce("the Headers of a received job or message include its name and nsqd's own headers, so the new one inherits those options; "+
			"pass job.UserHeaders() or message.UserHeaders(), and give the options that it should have", "topic", topic, "inherited", strings.Join(inherited, ","))
	}
}

// warnIfOwnID is called after an add, for a handler that means to run its job again.
func (q *Queue[T]) warnIfOwnID(ctx context.Context, jobs ...*outgoing) {
	for _, job := range jobs {
		if job.hasOwnID && q.isDroppedForOwnID(ctx, job) {
			q.client.warnOnce("a handler has added a job with the ID of the running one, so nothing is added; "+
				"to run it again, give Replace: tsq.ReplaceAfterRun, or return tsq.Postpone(delay)", "topic", q.topic, "id", job.id)
			return
		}
	}
}

func (q *Queue[T]) isDroppedForOwnID(ctx context.Context, job *outgoing) bool {
	isDropped := job.status == StatusDuplicate || job.status == StatusRunning
	l, hasLease := ctx.Value(leaseKey{}).(*lease)
	if !hasLease {
		// Outside a handler, a duplicate of a running job is what an id is for.
		return isDropped && q.isRunningHere(job.id) && isInHandler()
	}
	w := workerOf(ctx)
	// A transaction is not told of a duplicate.
	isUnreported := job.status == StatusOutbox && job.replace == "" && l.hasOwnID && w.client == q.client
	return l.id == job.id && w.topic == q.topic && (isDropped || isUnreported)
}

func (q *Queue[T]) isRunningHere(id string) (isRunning bool) {
	q.client.workers.Range(func(key, _ any) bool {
		if w := key.(*worker); w.topic == q.topic {
			w.forEachRun(func(l *lease) { isRunning = isRunning || l.id == id })
		}
		return !isRunning
	})
	return isRunning
}

// isInHandler recognizes a handler that has passed another context than its own, such as context.Background().
func isInHandler() bool {
	var callers [64]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(0, callers[:])])
	for {
		frame, hasMore := frames.Next()
		if isServe := strings.HasSuffix(frame.Function, ".(*worker).serve"); isServe || !hasMore {
			return isServe && strings.HasPrefix(frame.Function, ownPackage)
		}
	}
}
