package tsq

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"time"
	"weak"
)

// Schedule adds a job at regular times. nsqd runs it, so no scheduler process is needed.
type Schedule struct {
	// Cron is a cron expression, such as "0 2 * * *". Give either Cron or Every.
	Cron string
	// Zone is the time zone of Cron, such as "Europe/Berlin"; UTC by default.
	Zone string
	// Every is an interval in whole seconds.
	Every time.Duration
	// Data is the data of each job. In its strings, {{due}} becomes the due time in ISO 8601.
	Data any
	// Missed says which runs are made up for after an outage: "skip", "once" or "all".
	Missed string
	// MaxMissed limits their number.
	MaxMissed int

	// The following are as in [AddOptions].
	Name, Key          string
	Priority, Attempts int
	Retry              string
	MaxRunTime         time.Duration

	// ID is the id of each job. With one, a run is skipped while a job with that id is pending.
	ID string
}

// encodeSchedules returns the definitions that nsqd takes, and the settings that they need.
func (c *Client) encodeSchedules(topic string, schedules map[string]Schedule) (json.RawMessage, []string, error) {
	if schedules == nil {
		return nil, nil, nil
	}
	definitions := map[string]Settings{}
	var jobs []*outgoing
	for name, s := range schedules {
		definition, job, err := c.encodeSchedule(s)
		if err != nil {
			return nil, nil, fmt.Errorf("%w (schedule %q)", err, name)
		}
		definitions[topic+"."+name], jobs = definition, append(jobs, job)
	}
	encoded, err := json.Marshal(definitions)
	return encoded, settingsFor(jobs...), err
}

// encodeSchedule returns a definition, and a job like those that it adds.
func (c *Client) encodeSchedule(s Schedule) (Settings, *outgoing, error) {
	job, err := encodeJob(c, s.Data, AddOptions{
		ID: s.ID, Name: s.Name, Key: s.Key, Priority: s.Priority, Attempts: s.Attempts, Retry: s.Retry, MaxRunTime: s.MaxRunTime,
	})
	if err = cmp.Or(err, s.checkTiming()); err != nil {
		return nil, nil, err
	}
	return withoutZeros(Settings{
		"cron": s.Cron, "zone": s.Zone, "every": s.Every, "missed": s.Missed, "max_missed": s.MaxMissed,
		"body": string(job.body), "job_name": s.Name, "key": s.Key,
		"priority": s.Priority, "max_attempts": s.Attempts, "retry": s.Retry, "max_run_time": s.MaxRunTime, "id": s.ID,
	}), job, nil
}

// scheduleRenewal is how often a queue tells nsqd that it still lists its schedules.
const scheduleRenewal = 10 * time.Second

// keepRenewing makes the declared schedules outlast the start of an older release.
func (q *Queue[T]) keepRenewing() {
	if q.wanted.Schedules == nil {
		return
	}
	q.client.isClosed.Store(false)
	if q.isRenewing.CompareAndSwap(false, true) {
		renewLater(weak.Make(q))
	}
}

// renewLater goes on until the queue is garbage-collected, or its client is closed and has no worker.
// It leaves no goroutine waiting, because closing a client is optional.
func renewLater[T any](queue weak.Pointer[Queue[T]]) {
	time.AfterFunc(scheduleRenewal, func() {
		q := queue.Value()
		if q == nil {
			return
		}
		isInUse := !q.client.isClosed.Load()
		for range q.client.workers.Range {
			isInUse = true
		}
		if !isInUse {
			q.isRenewing.Store(false)
			return
		}
		ctx, cancel := context.WithTimeout(context.Background(), scheduleRenewal)
		defer cancel()
		_ = q.client.call(ctx, nil, q.renewSchedules) // calls and workers report an nsqd that they cannot reach
		renewLater(queue)
	})
}

func (q *Queue[T]) renewSchedules(ctx context.Context, n *node) error {
	incarnation, _ := q.incarnation.Load().(string)
	if incarnation == "" {
		return nil
	}
	query := channelQuery(q.topic, q.channel)
	query.Set("repeat", incarnation)
	query.Set("renew", "true")
	renewal := declaration{Schedules: q.wanted.Schedules, Version: q.wanted.Version}
	return n.sendJSON(ctx, "PUT", "/channel/declare", query, renewal, &struct{}{})
}

// checkTiming names the fields for what nsqd would refuse in its own terms, and for robfig/cron's syntax.
func (s Schedule) checkTiming() error {
	var problem string
	switch cron := strings.TrimSpace(s.Cron); {
	case s.Every < 0 || s.Every%time.Second != 0:
		problem = "Every must be whole seconds, but is " + shown(s.Every)
	case strings.HasPrefix(cron, "@every"):
		problem = "Cron does not take @every; give the interval as Every"
	case strings.HasPrefix(cron, "CRON_TZ=") || strings.HasPrefix(cron, "TZ="):
		problem = "Cron does not take a time zone; give it as Zone"
	case s.MaxMissed < 0:
		problem = fmt.Sprint("MaxMissed must not be negative, but is ", s.MaxMissed)
	default:
		return nil
	}
	return &Error{Code: CodeInvalidSchedule, Detail: problem}
}

// warnOfUnsentSchedules is for a program that only makes a queue, and expects that to store its schedules.
func (c *Client) warnOfUnsentSchedules() {
	c.schedules.Range(func(topic, isSent any) bool {
		if !isSent.(bool) {
			c.warnOnce("this client has not sent a queue's Schedules to nsqd, since NewQueue sends nothing; unless a worker declares them, call Declare", "topic", topic)
		}
		return true
	})
}
