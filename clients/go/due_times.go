package tsq

// Explanations for a Delay or an At that is far from now, which mostly comes from a wrong unit.

import (
	"fmt"
	"time"
)

const (
	year = 365 * 24 * time.Hour
	// farOff is beyond any backlog or plan, and less than the distance to 1970.
	farOff = 20 * year
)

// describeDue shows when a message is due, with the likely cause if that is decades away.
func describeDue(delay time.Duration, at time.Time) string {
	var text, cause string
	if at.IsZero() {
		text, cause = fmt.Sprint("Delay is ", delay), "a time.Duration needs no further unit, and a point in time goes in At"
	} else {
		text, delay = "At is "+at.Format(time.RFC3339), time.Until(at)
		switch {
		case delay > 0:
			cause = "time.Unix takes seconds, so use time.UnixMilli for milliseconds"
		case at.Year() <= 1:
			cause = "it has no date, as after time.Parse of a time of day, so build it with time.Date"
		default:
			cause = "use time.Unix for seconds and time.UnixMilli for milliseconds since 1970, and Delay for a duration"
		}
	}
	switch {
	case delay > farOff:
		return fmt.Sprintf("%s, more than %d years ahead; %s", text, farOff/year, cause)
	case delay < -farOff:
		return fmt.Sprintf("%s, more than %d years ago, so there is no wait; %s", text, farOff/year, cause)
	}
	return text
}

// warnIfFarOff also covers the outbox, where a job that nsqd would refuse waits without an error.
func (c *Client) warnIfFarOff(options *PublishOptions) {
	if options.Delay.Abs() <= farOff && (options.At.IsZero() || time.Until(options.At).Abs() <= farOff) {
		return
	}
	c.warnOnce("Delay or At is decades from now", "value", describeDue(options.Delay, options.At))
}

// explainDelay adds the latest due time of some messages to nsqd's refusal of a delay.
func explainDelay(err error, messages ...*outgoing) error {
	if !hasCode(err, CodeInvalidDelay) {
		return err
	}
	latest := messages[0]
	for _, m := range messages {
		if m.delay() > latest.delay() {
			latest = m
		}
	}
	asError(err).Detail += ": " + describeDue(latest.wait, latest.at)
	return err
}
