package tsq

// The schedules that a queue stores. docs/reference/job-calls.md#schedules describes the calls.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"
	"unicode/utf8"
)

// The results of [Queue.Schedule] and [Queue.Unschedule], beside ResultAdded and ResultNotFound.
const (
	ResultReplaced  Result = "replaced"
	ResultUnchanged Result = "unchanged"
	ResultRemoved   Result = "removed"
)

const maxScheduleIDBytes = 200

// FoundSchedule is a schedule of a queue.
type FoundSchedule struct {
	ID string
	// Schedule has nsqd's defaults. Its Data is a [json.RawMessage] with the placeholders, so it can be set again as it is.
	Schedule Schedule
	// Next is the oldest due time that has not run yet, and Last the last that has made a job.
	Next, Last time.Time
	// Skipped counts the due times at which the job with the schedule's ID was pending, and the outages that have cost runs.
	Skipped int
	// Declared reports whether it comes from [QueueOptions.Schedules]. Its ID then begins with the queue's name and a dot.
	Declared bool
	// Paused reports whether an operator has paused it.
	Paused bool
}

// ListSchedulesOptions select the schedules of a page.
type ListSchedulesOptions struct {
	// Prefix selects the schedules whose ids begin with it.
	Prefix string
	// Limit is the size of the page, up to 1,000; 100 by default.
	Limit int
	// After is the Next of the previous page.
	After string
}

// SchedulePage is a page of schedules, in the order of their ids.
type SchedulePage struct {
	Schedules []*FoundSchedule
	// Next is the After of the next page. It is empty on the last one.
	Next string
	// Total is how many schedules have the prefix, on all pages together.
	Total int
}

type scheduleView struct {
	ID         string
	Next, Last int64
	Skipped    int
	Declared   bool
	Paused     bool
	Definition struct {
		Body, Cron, Zone, Every, Missed, ID, Key, Retry string
		Priority                                        int
		MaxMissed                                       int    `json:"max_missed"`
		JobName                                         string `json:"job_name"`
		MaxAttempts                                     int    `json:"max_attempts"`
		MaxRunTime                                      string `json:"max_run_time"`
	}
}

type schedulePageView struct {
	Schedules []*scheduleView
	Next      string
	Total     int
}

// Schedule adds or replaces a schedule, such as one for each user, which stays until [Queue.Unschedule].
// It returns ResultAdded, ResultReplaced or ResultUnchanged. A schedule whose times stay the same keeps its next run.
func (q *Queue[T]) Schedule(ctx context.Context, id string, schedule Schedule) (Result, error) {
	if err := q.checkScheduleID(ctx, id); err != nil {
		return "", err
	}
	definition, job, err := q.client.encodeSchedule(schedule)
	if err != nil {
		return "", err
	}
	if err := q.checkKeys(ctx, job); err != nil {
		return "", err
	}
	if needed := settingsFor(job); len(needed) > 0 {
		if err := q.declareWith(ctx, needed); err != nil {
			return "", err
		}
	}
	call := q.newChange("schedule", id)
	if call.Definition, err = definition.MarshalJSON(); err != nil {
		return "", err
	}
	reply, err := q.ask(ctx, call)
	if err != nil {
		return "", err
	}
	for _, warning := range reply.Warnings {
		q.client.warnOnce("a schedule: "+warning, "topic", q.topic, "id", id)
	}
	return reply.Result, nil
}

// Unschedule removes a schedule, but not the jobs that it has added. It returns ResultRemoved or ResultNotFound.
func (q *Queue[T]) Unschedule(ctx context.Context, id string) (Result, error) {
	if err := q.checkScheduleID(ctx, id); err != nil {
		return "", err
	}
	reply, err := q.ask(ctx, q.newChange("unschedule", id))
	if err != nil {
		return "", err
	}
	return reply.Result, nil
}

// FindSchedule returns a schedule of the queue, or nil if there is none.
func (q *Queue[T]) FindSchedule(ctx context.Context, id string) (*FoundSchedule, error) {
	if err := q.checkScheduleID(ctx, id); err != nil {
		return nil, err
	}
	reply, err := q.ask(ctx, q.newCall("find_schedule", id))
	if err != nil || reply.Schedule == nil {
		return nil, err
	}
	return foundSchedule(reply.Schedule), nil
}

// ListSchedules returns a page of the queue's schedules, including the declared ones. The options may be nil.
func (q *Queue[T]) ListSchedules(ctx context.Context, options *ListSchedulesOptions) (*SchedulePage, error) {
	given := orZero(options)
	if err := q.check(ctx); err != nil {
		return nil, err
	}
	if !utf8.ValidString(given.Prefix) {
		return nil, errors.New("tsq: Prefix must be text in UTF-8")
	}
	if err := (ListOptions{Limit: given.Limit, After: given.After}).check(); err != nil {
		return nil, err
	}
	call := q.newCall("list_schedules", "")
	call.Prefix, call.listing = given.Prefix, &listing{Limit: given.Limit, After: given.After}
	reply, err := q.ask(ctx, call)
	if err != nil {
		return nil, err
	}
	page := &SchedulePage{Next: reply.SchedulePage.Next, Total: reply.SchedulePage.Total}
	for _, view := range reply.SchedulePage.Schedules {
		page.Schedules = append(page.Schedules, foundSchedule(view))
	}
	return page, nil
}

func (q *Queue[T]) checkScheduleID(ctx context.Context, id string) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	if id == "" || len(id) > maxScheduleIDBytes || !utf8.ValidString(id) {
		return fmt.Errorf("tsq: the id of a schedule must be 1 to %d bytes of text in UTF-8", maxScheduleIDBytes)
	}
	return nil
}

func foundSchedule(view *scheduleView) *FoundSchedule {
	d := view.Definition
	schedule := Schedule{
		Cron: d.Cron, Zone: d.Zone, Every: readDuration(d.Every), Missed: d.Missed, MaxMissed: d.MaxMissed,
		Name: d.JobName, Key: d.Key, Priority: d.Priority, Attempts: d.MaxAttempts, Retry: d.Retry,
		MaxRunTime: readDuration(d.MaxRunTime), ID: d.ID,
	}
	schedule.Data = json.RawMessage(d.Body)
	return &FoundSchedule{
		ID: view.ID, Schedule: schedule, Next: timeOf(view.Next), Last: timeOf(view.Last),
		Skipped: view.Skipped, Declared: view.Declared, Paused: view.Paused,
	}
}

// readDuration reads nsqd's syntax, which is Go's with days in front.
func readDuration(text string) time.Duration {
	if duration, err := time.ParseDuration(text); err == nil {
		return duration
	}
	var days time.Duration
	var rest string
	_, _ = fmt.Sscanf(text, "%dd%s", &days, &rest) // either may be absent
	duration, _ := time.ParseDuration(rest)
	return days*24*time.Hour + duration
}
