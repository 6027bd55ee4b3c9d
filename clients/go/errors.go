package tsq

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

var (
	// ErrNotFound means that nsqd is sure that it has no such job.
	ErrNotFound = errors.New("tsq: job not found")
	// ErrUnavailable matches an [Error] of a request that no node has confirmed in time.
	// The request may have taken effect.
	ErrUnavailable = errors.New("tsq: nsqd is unavailable")
	// ErrIDTaken matches the [Error] of a job or event whose ID belongs to one with other data, or another
	// name, key or children. The refused ones have [StatusTaken], and all others of a bulk are stored.
	ErrIDTaken = errors.New("tsq: the ID is taken by other content")
	// ErrLeaseLost is the [context.Cause] of a handler's context once another worker may get its job.
	ErrLeaseLost = errors.New("tsq: lease lost")
	// ErrShutdown is the [context.Cause] of a handler's context at its worker's ShutdownTimeout.
	ErrShutdown = errors.New("tsq: the worker is shutting down")
	// ErrCancelled is the [context.Cause] of a handler's context after [Queue.CancelRunning].
	ErrCancelled = errors.New("tsq: the job is cancelled")
)

// The library's values of [Error.Code], and the most common of nsqd's.
const (
	CodeUnreachable     = "UNREACHABLE"      // no connection could be made
	CodeDisconnected    = "DISCONNECTED"     // the connection broke
	CodeTimeout         = "TIMEOUT"          // no response came in time
	CodeBadResponse     = "BAD_RESPONSE"     // the response is not nsqd's
	CodeBadCertificate  = "BAD_CERTIFICATE"  // the server's certificate is not trusted
	CodeNotSupported    = "NOT_SUPPORTED"    // the address is not nsqd's, or that nsqd is too old for the library
	CodeKeepsChanging   = "KEEPS_CHANGING"   // other calls have changed the job each time that Update has read it
	CodeHeldByOperator  = "HELD_BY_OPERATOR" // EndHold cannot end a hold that an operator has set
	CodeAuthFailed      = "AUTH_FAILED"      // the secret is wrong
	CodeUnauthorized    = "UNAUTHORIZED"     // the user lacks a permission
	CodeMessageTooBig   = "MSG_TOO_BIG"      // see nsqd's --max-msg-size
	CodeTopicFull       = "TOPIC_FULL"       // see the setting max_depth
	CodeIDTaken         = "ID_TAKEN"         // see ErrIDTaken
	CodeInvalidDelay    = "INVALID_DEFER"    // see the setting max_delay
	CodeInvalidSetting  = "INVALID_SETTING"  // a declared setting was refused
	CodeResultsNotKept  = "RESULTS_NOT_KEPT" // see QueueOptions.KeepResults
	CodeInvalidSchedule = "INVALID_SCHEDULE" // a declared schedule was refused
	CodeSeveralNodes    = "SEVERAL_NODES"    // Config.URLs has several nodes that do not replicate the queue

	// CodeDurabilityUnavailable means that no node could keep the topic's setting durability.
	CodeDurabilityUnavailable = "DURABILITY_UNAVAILABLE"
)

// Error is the failure of a request. Unless it matches [ErrUnavailable], the request was refused,
// and repeating it at once would not help.
type Error struct {
	// Code is nsqd's error code, such as TOPIC_FULL, or the library's, such as TIMEOUT.
	Code string
	// Detail explains the error to people.
	Detail string

	temporary   bool
	mayNeedTime bool          // nsqd may have given up at the call's timeout_ms
	isOfAddress bool          // another address may work, although this one will not
	results     []tokenResult // if nsqd has applied only some of the request's tokens
	messages    []batchResult // if nsqd has refused only some messages of a batch
	cause       error
}

func (e *Error) Error() string {
	if e == nil {
		return "tsq: a nil *tsq.Error"
	}
	return "tsq: " + e.Code + ": " + e.Detail
}

// Unwrap returns the underlying network error, if any.
func (e *Error) Unwrap() error { return orZero(e).cause }

// Is lets [errors.Is] match [ErrUnavailable], [ErrIDTaken], and an Error that has only the same Code.
func (e *Error) Is(target error) bool {
	if other, ok := target.(*Error); ok && e != nil && other != nil {
		return other.Code == e.Code && other.Detail == ""
	}
	return e != nil && (e.temporary && target == ErrUnavailable || e.Code == CodeIDTaken && target == ErrIDTaken)
}

// asError returns the Error in err, or an empty one.
func asError(err error) *Error {
	e := &Error{}
	errors.As(err, &e)
	return e
}

func hasCode(err error, codes ...string) bool {
	return err != nil && slices.Contains(codes, asError(err).Code)
}

// Reject wraps a handler's error so that the job becomes a dead letter, without further attempts.
func Reject(err error) error {
	if isNil(err) {
		err = errors.New("rejected")
	}
	return rejection{err}
}

// Postpone returns an error with which a handler has its job run again after the delay,
// without using an attempt. With a delay of 0 or less, the job runs again at once.
func Postpone(delay time.Duration) error { return postponement(max(delay, 0)) }

// HoldQueue is like [Postpone], and also lets no worker start any job of the queue during the delay.
// Return it when a service asks you to slow down. See [Queue.Hold].
func HoldQueue(delay time.Duration) error { return holding{Postpone(delay)} }

type holding struct{ error }

func (h holding) Unwrap() error { return h.error }

type rejection struct{ error }

func (r rejection) Unwrap() error { return r.error }

type postponement time.Duration

const postponedBy = "postponed by "

func (p postponement) Error() string { return fmt.Sprint(postponedBy, time.Duration(p)) }
