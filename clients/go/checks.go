package tsq

// Checks for the mistakes that the compiler lets through. What has done harm is refused. What may
// be intended, or has been harmless, gets one warning.

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"
	"unicode/utf8"
)

// check is the first step of every call.
func (c *Client) check(ctx context.Context) error {
	if c == nil || c.nodes == nil {
		return errors.New("tsq: the client is nil or empty; make it with NewClient, and check that call's error")
	}
	if ctx == nil {
		return errors.New("tsq: the context is nil; pass context.Background() if there is no other")
	}
	return nil
}

func (q *Queue[T]) check(ctx context.Context) error {
	if q == nil || q.states == nil {
		return errors.New("tsq: the queue is nil or empty; make it with NewQueue")
	}
	return q.client.check(ctx)
}

func (q *Queue[T]) checkByID(ctx context.Context, id string) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	if id == "" {
		return errors.New("tsq: the id is empty; pass the ID that Add has returned")
	}
	// Its bytes would be replaced, so that it could name another job.
	if !utf8.ValidString(id) {
		return fmt.Errorf("tsq: the id must be text in UTF-8, but is %.64q", id)
	}
	return checkLength("the id", id)
}

func checkLength(name, text string) error {
	if len(text) > maxIDBytes {
		return fmt.Errorf("tsq: %s has %d bytes, and the limit is %d", name, len(text), maxIDBytes)
	}
	return nil
}

// warnOnce logs each text once. Values belong in args, so that the texts stay few.
func (c *Client) warnOnce(text string, args ...any) {
	if _, hasWarned := c.warned.LoadOrStore(text, true); !hasWarned {
		c.log.Warn("tsq: "+text, args...)
	}
}

// isBare reports whether a duration looks like a count of seconds or milliseconds: one below the
// millisecond in which nsqd counts, or a round number such as 3600000.
func isBare(d time.Duration) bool {
	isRound := d < 100*time.Millisecond && d%time.Millisecond != 0 && d%(100*time.Microsecond) == 0
	return d > 0 && (d < time.Millisecond || isRound)
}

// shown is a duration for an error, with its likely spelling.
func shown(d time.Duration) string {
	switch {
	case !isBare(d):
		return d.String()
	case d < 1000:
		return fmt.Sprintf("%v; a bare number counts nanoseconds, so write %d * time.Second", d, int64(d))
	}
	return fmt.Sprintf("%v; a bare number counts nanoseconds, so multiply %d by time.Second or time.Millisecond", d, int64(d))
}

// warnIfBare is for durations that may be computed, as by time.Until, and so can be tiny on purpose.
func (c *Client) warnIfBare(name string, d time.Duration) {
	if isBare(d) {
		c.warnOnce(name+" is tiny", "value", shown(d))
	}
}

// isNil also sees a nil pointer inside an interface.
func isNil(value any) bool {
	v := reflect.ValueOf(value)
	return value == nil || (v.Kind() == reflect.Pointer || v.Kind() == reflect.Func) && v.IsNil()
}
