package tsq

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"strings"
)

// Handler handles a job whose data has not been decoded. Middleware is a function that wraps one.
type Handler = func(context.Context, *Message) error

// Handlers are handlers by job name. The name "" is for jobs without one.
type Handlers map[string]Handler

// Handle makes a [Handler] that decodes the job's data, so that each name can have its own type.
func Handle[T any](handler func(context.Context, *Job[T]) error) Handler {
	if handler == nil {
		return nil
	}
	invalid := checkDataType(reflect.TypeFor[T]())
	return func(ctx context.Context, message *Message) error {
		if message == nil {
			return errors.New("tsq: the message is nil")
		}
		if invalid != nil {
			return invalid
		}
		job := &Job[T]{Message: *message, Name: message.Headers["name"]}
		// This is retried like any failure, since a newer worker may accept the data.
		if err := decodeData(message.Body, &job.Data); err != nil {
			return fmt.Errorf("cannot decode the job's JSON: %w%s", err, decodingAdvice(message.Body, &job.Data))
		}
		if err := checkFields(ofJob, message.Body, &job.Data); err != nil {
			return err
		}
		return handler(ctx, job)
	}
}

// Work runs jobs until ctx ends, and returns nil when the running ones have ended too.
// The options may be nil.
//
// A job is finished if its handler returns nil. It is retried after a panic, and after an error
// that is not from [Reject], [Postpone] or [HoldQueue]. The handler's context has the values of ctx, but is
// cancelled only with [ErrLeaseLost], [ErrCancelled] or [ErrShutdown]; see also [Stopping]. For a
// handler with a result, see [Returning]. A handler that outlasts
// its job's MaxRunTime, or else the setting max_run_time, has failed, and is no longer waited for.
// Nor is one that outlasts ShutdownTimeout.
//
// Work returns an error if nsqd refuses its first request. Later failures are logged and retried.
func (q *Queue[T]) Work(ctx context.Context, handler func(context.Context, *Job[T]) error, options *WorkOptions) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	if handler == nil {
		return errNoHandler
	}
	if err := checkDataType(reflect.TypeFor[T]()); err != nil {
		return err
	}
	return q.client.work(ctx, q.source(reflect.TypeFor[T]()), Handle(handler), orZero(options))
}

// WorkByName is like [Queue.Work], with a handler for each job name. A job with another name is
// passed on to other workers without using an attempt, and becomes a dead letter after a day.
func (q *Queue[T]) WorkByName(ctx context.Context, handlers Handlers, options *WorkOptions) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	if len(handlers) == 0 {
		return errors.New("tsq: there are no handlers")
	}
	handlers = maps.Clone(handlers)
	for name, handler := range handlers {
		if handler == nil {
			return fmt.Errorf("%w for the name %q", errNoHandler, name)
		}
		if strings.HasSuffix(name, "*") || strings.HasSuffix(name, ":") {
			q.client.warnOnce("a name in Handlers is matched exactly, not as a prefix or a pattern; Work runs the jobs of every name", "name", name)
		}
	}
	route := func(ctx context.Context, message *Message) error {
		name := message.Headers["name"]
		if handler := handlers[name]; handler != nil {
			return handler(ctx, message)
		}
		return unknownName(name)
	}
	return q.client.work(ctx, q.source(nil), route, orZero(options))
}

func (q *Queue[T]) source(dataType reflect.Type) source {
	return source{topic: q.topic, channel: q.channel, isQueue: true, whileDeclared: q.whileDeclared, finishRules: &q.finishRules, dataType: dataType}
}

// warnOfOtherTypes is for a program that starts one Work for each kind of job in a queue.
func (w *worker) warnOfOtherTypes() {
	w.client.workers.Range(func(key, _ any) bool {
		other := key.(*worker)
		isShared := other.topic == w.topic && other.channel == w.channel && !other.isStopping()
		if isShared && other.dataType != w.dataType && other.dataType != nil && w.dataType != nil {
			w.client.warnOnce("two calls of Work take different types from one queue, and either may get any job; "+
				"give each job a Name and call WorkByName, or use a queue for each type", "topic", w.topic, "types", fmt.Sprint(other.dataType, ", ", w.dataType))
		}
		return true
	})
}

type unknownName string

func (name unknownName) Error() string {
	if name == "" {
		return "this worker has no handler for a job without a name"
	}
	return fmt.Sprintf("this worker has no handler for a job named %.256q", string(name))
}

func (name unknownName) advice() string {
	if name == "" {
		return "; a job gets a name only from AddOptions.Name, and a schedule's jobs only from Schedule.Name, not from the key in Schedules"
	}
	return "; a name must be in Handlers, with the same spelling, before WorkByName is called"
}

// workerKey finds the worker in the context of its handler.
type workerKey struct{}

// workerOf returns nil outside a worker, as in a test that calls a handler itself.
func workerOf(ctx context.Context) *worker {
	if ctx == nil {
		return nil
	}
	w, _ := ctx.Value(workerKey{}).(*worker)
	return w
}

// Stopping returns a channel that is closed when the handler's worker begins to shut down. A long
// handler can then save its progress and return [Postpone]. Outside a worker it is never closed.
func Stopping(ctx context.Context) <-chan struct{} {
	if w := workerOf(ctx); w != nil {
		return w.running.Done()
	}
	return nil
}
