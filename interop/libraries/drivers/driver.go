// Uses the Go library as the scenarios ask. ../driver.ts describes the protocol.
package main

import (
	"context"
	"crypto/tls"
	"database/sql"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

type object = map[string]any

var config struct {
	tsq.QueueOptions
	URLs                         []string
	Topic, Secret, CA, Cert, Key string
	Names                        []string
	Schedules                    map[string]struct {
		Cron, Every, Name, ID string
		MaxRunTimeMs          time.Duration
		Data                  any
	}
	ShutdownMs         time.Duration
	LeaseMs, TimeoutMs time.Duration
	Concurrency        int
}

type testJob struct {
	To, Error, Reject, Panic string
	Partial                  string
	Crash, PostponeOnce      bool
	Progress, Result         any
	ResultBytes              int
	HoldsQueue               bool
	Ms, BlockMs              time.Duration
	PostponeMs               *time.Duration
}

// postponed has the To of the jobs that this process has postponed.
var postponed sync.Map

type command struct {
	tsq.AddOptions
	// Its IDs serve the other calls too. A second field of that name would hide them from a measurement.
	measurement
	Call, Hex, Channel  string
	Data                json.RawMessage
	Priority            *int
	State               tsq.State
	Where, After        string
	Limit               int
	Settings            tsq.Settings
	DelayMs             *time.Duration
	MaxRunTimeMs        time.Duration
	Replace             any
	Jobs, Children      []command
	AllowFailedChildren bool
	Cron                string
	AtMs                int64
	WaitMs              time.Duration
	Cancels             bool
}

func say(event, subject string, details object) {
	details["atMs"] = time.Now().UnixMilli()
	text, err := json.Marshal(details)
	check(err)
	fmt.Println(event, "go", subject, string(text))
}

var runJob = tsq.Returning(func(ctx context.Context, job *tsq.Job[testJob]) (any, error) {
	if job.Data.Result == nil {
		job.Data.Result = strings.Repeat("x", job.Data.ResultBytes)
	}
	return job.Data.Result, doJob(ctx, job)
})

func doJob(ctx context.Context, job *tsq.Job[testJob]) error {
	data := job.Data
	say("begin", data.To, object{"id": job.ID, "key": job.Key, "name": job.Name, "attempts": job.Attempts})
	if data.Progress != nil {
		check(tsq.UpdateProgress(ctx, data.Progress))
	}
	time.Sleep(data.BlockMs * time.Millisecond)
	if data.Crash {
		check(syscall.Kill(os.Getpid(), syscall.SIGKILL))
		select {}
	}
	if data.Ms > 0 && !workUnlessStopped(ctx, data) {
		if context.Cause(ctx) == tsq.ErrCancelled && data.Partial == "" {
			return ctx.Err()
		}
		return nil
	}
	say("end", data.To, object{})
	switch {
	case data.Error != "":
		return errors.New(data.Error)
	case data.Reject != "":
		return fmt.Errorf("wrapped: %w", tsq.Reject(errors.New(data.Reject)))
	case data.Panic != "":
		panic(data.Panic)
	case data.PostponeMs != nil:
		if _, isRepeat := postponed.Swap(data.To, true); !isRepeat || !data.PostponeOnce {
			if data.HoldsQueue {
				return tsq.HoldQueue(*data.PostponeMs * time.Millisecond)
			}
			return tsq.Postpone(*data.PostponeMs * time.Millisecond)
		}
	}
	return nil
}

func workUnlessStopped(ctx context.Context, data testJob) bool {
	done, stopping := time.After(data.Ms*time.Millisecond), tsq.Stopping(ctx)
	for {
		select {
		case <-done:
			return true
		case <-stopping:
			say("stopping", data.To, object{})
			stopping = nil
		case <-ctx.Done():
			if cause := context.Cause(ctx); cause == tsq.ErrLeaseLost || cause == tsq.ErrShutdown || cause == tsq.ErrCancelled {
				say("lost", data.To, object{})
			}
			return false
		}
	}
}

func show(_ context.Context, m *tsq.Message) error {
	say("message", hex.EncodeToString(m.Body), object{"id": m.ID, "key": m.Key, "headers": m.Headers})
	return nil
}

func (c command) options() *tsq.AddOptions {
	options := c.AddOptions
	if c.DelayMs != nil {
		options.Delay = *c.DelayMs * time.Millisecond
	}
	if c.Priority != nil {
		options.Priority = *c.Priority
	}
	options.MaxRunTime = c.MaxRunTimeMs * time.Millisecond
	if c.AtMs != 0 {
		options.At = time.UnixMilli(c.AtMs)
	}
	options.AllowFailedChildren = c.AllowFailedChildren
	for _, child := range c.Children {
		options.Children = append(options.Children, tsq.Child{Data: child.data(), Options: *child.options()})
	}
	options.Replace = map[any]tsq.Replace{true: tsq.ReplaceWaiting, "after": tsq.ReplaceAfterRun}[c.Replace]
	return &options
}

func (c command) data() (data any) {
	if c.Data != nil {
		check(json.Unmarshal(c.Data, &data))
	}
	if data == "NaN" {
		return math.NaN()
	}
	return data
}

func (c command) changes() tsq.Changes[any] {
	options := c.options()
	changes := tsq.Changes[any]{
		Delay: options.Delay, At: options.At, Priority: c.Priority, Attempts: options.Attempts, Retry: options.Retry, MaxRunTime: options.MaxRunTime,
	}
	if data := c.data(); c.Data != nil {
		changes.Data = &data
	}
	if c.DelayMs != nil && *c.DelayMs == 0 {
		changes.At = time.Now()
	}
	return changes
}

func (c command) result(added tsq.Added) object {
	result := object{"id": added.ID, "duplicate": added.Duplicate}
	if c.Replace != nil || c.ReuseID {
		result["status"] = added.Status
	}
	return result
}

// statements stands for a transaction. The test runs them, so that the driver needs no dependency.
type statements []object

func (s *statements) ExecContext(_ context.Context, text string, values ...any) (sql.Result, error) {
	*s = append(*s, object{"text": text, "values": values})
	return nil, nil
}

func perform(ctx context.Context, client *tsq.Client, queue *tsq.Queue[any], c command) (any, error) {
	switch c.Call {
	case "add":
		added, err := queue.Add(ctx, c.data(), c.options())
		return c.result(added), err
	case "addBulk":
		jobs := make([]tsq.NewJob[any], len(c.Jobs))
		for i, job := range c.Jobs {
			jobs[i] = tsq.NewJob[any]{Data: job.data(), Options: *job.options()}
		}
		all, err := queue.AddBulk(ctx, jobs)
		results := make([]object, len(all))
		for i, added := range all {
			results[i] = c.Jobs[i].result(added)
		}
		return results, err
	case "addInTransaction":
		var tx statements
		// A queue that uses the outbox needs a connection for its other calls, and there is none.
		options := queueOptions()
		options.OutboxTable = config.OutboxTable
		_, err := tsq.NewQueue[any](client, config.Topic, options).AddTx(ctx, &tx, c.data(), c.options())
		return tx, err
	case "cancel":
		return queue.Cancel(ctx, c.ID)
	case "cancelRunning":
		return queue.CancelRunning(ctx, c.ID)
	case "result":
		return waitFor(ctx, queue, c.ID, c.WaitMs*time.Millisecond)
	case "results":
		return waitForAll(ctx, queue, c.IDs)
	case "watch":
		return watch(ctx, queue, c)
	case "promote":
		return queue.Promote(ctx, c.ID)
	case "retry":
		return queue.Retry(ctx, c.ID)
	case "rerun":
		return queue.Rerun(ctx, c.ID)
	case "drop":
		return queue.Drop(ctx, c.ID)
	case "update":
		return queue.Update(ctx, c.ID, c.changes())
	case "children":
		children, err := queue.Children(ctx, c.ID)
		return describeAll(children), err
	case "schedule":
		return queue.Schedule(ctx, c.ID, tsq.Schedule{Cron: c.Cron, Data: c.data(), Missed: "all"})
	case "unschedule":
		return queue.Unschedule(ctx, c.ID)
	case "listSchedules":
		return scheduleIDs(ctx, queue)
	case "counts":
		n, err := queue.Counts(ctx)
		return object{"waiting": n.Waiting, "delayed": n.Delayed, "running": n.Running, "dead": n.Dead, "finished": n.Finished}, err
	case "list":
		return list(ctx, queue, &tsq.ListOptions{State: c.State, Where: c.Where, Name: c.Name, Limit: c.Limit, After: c.After})
	case "pause":
		return nil, queue.Pause(ctx)
	case "resume":
		return nil, queue.Resume(ctx)
	case "isPaused":
		return queue.IsPaused(ctx)
	case "recordsSince":
		since, err := queue.RecordsSince(ctx)
		if since.IsZero() {
			return nil, err
		}
		return since.UnixMilli(), err
	case "hold":
		return nil, hold(ctx, queue, c)
	case "measure":
		return c.measurement.run(ctx, queue)
	case "declare":
		return nil, client.Declare(ctx, config.Topic, c.Channel, c.Settings)
	case "publish":
		body, err := hex.DecodeString(c.Hex)
		check(err)
		return nil, client.Publish(ctx, config.Topic, body, c.options())
	}
	job, err := queue.Find(ctx, c.ID)
	if errors.Is(err, tsq.ErrNotFound) {
		return nil, nil
	}
	return describe(job), err
}

func hold(ctx context.Context, queue *tsq.Queue[any], c command) error {
	switch options := c.options(); {
	case c.DelayMs != nil:
		return queue.Hold(ctx, options.Delay)
	case c.AtMs != 0:
		return queue.HoldUntil(ctx, options.At)
	}
	return queue.EndHold(ctx)
}

func list(ctx context.Context, queue *tsq.Queue[any], options *tsq.ListOptions) (any, error) {
	page, err := queue.List(ctx, options)
	if err != nil {
		return nil, err
	}
	result := object{"jobs": describeAll(page.Jobs), "next": nil, "complete": page.Complete}
	if page.Next != "" {
		result["next"] = page.Next
	}
	return result, nil
}

func scheduleIDs(ctx context.Context, queue *tsq.Queue[any]) ([]string, error) {
	page, err := queue.ListSchedules(ctx, nil)
	if err != nil {
		return nil, err
	}
	ids := make([]string, len(page.Schedules))
	for i, schedule := range page.Schedules {
		ids[i] = schedule.ID
	}
	return ids, nil
}

func describeAll[T any](jobs []*tsq.FoundJob[T]) []object {
	all := make([]object, len(jobs))
	for i, job := range jobs {
		all[i] = describe(job)
	}
	return all
}

func describe[T any](job *tsq.FoundJob[T]) object {
	if job == nil {
		return nil
	}
	var children object
	if job.Children != nil {
		children = object{"total": job.Children.Total, "ended": job.Children.Ended}
	}
	return object{
		"id": job.ID, "state": job.State, "completed": job.Completed, "data": job.Data, "name": job.Name, "key": job.Key,
		"priority": job.Priority, "attempts": job.Attempts, "due": job.Due.UnixMilli(), "error": job.Error, "running": describe(job.Running),
		"result": job.Result, "progress": job.Progress, "stopping": job.Stopping, "children": children, "parent": job.Parent,
	}
}

func serve(ctx context.Context, client *tsq.Client) {
	queue := tsq.NewQueue[any](client, config.Topic, queueOptions())
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var c command
		check(input.Decode(&c))
		value, err := perform(ctx, client, queue, c)
		reply := object{"value": value}
		if e, ok := errors.AsType[*tsq.Error](err); ok {
			reply = object{"code": e.Code, "isUnavailable": errors.Is(err, tsq.ErrUnavailable), "message": e.Error()}
		} else if err != nil {
			reply = object{"message": err.Error()}
		}
		check(json.NewEncoder(os.Stdout).Encode(reply))
	}
}

func work(ctx context.Context, queue *tsq.Queue[testJob]) error {
	options := &tsq.WorkOptions{Concurrency: config.Concurrency, ShutdownTimeout: config.ShutdownMs * time.Millisecond}
	if config.Names == nil {
		return queue.Work(ctx, runJob, options)
	}
	handlers := tsq.Handlers{}
	for _, name := range config.Names {
		handlers[name] = tsq.Handle(runJob)
	}
	return queue.WorkByName(ctx, handlers, options)
}

func queueOptions() *tsq.QueueOptions {
	options := config.QueueOptions
	options.OutboxTable = ""
	if config.Schedules != nil {
		options.Schedules = map[string]tsq.Schedule{}
	}
	for name, s := range config.Schedules {
		every, _ := time.ParseDuration(s.Every) // 0 if there is none
		options.Schedules[name] = tsq.Schedule{
			Cron: s.Cron, Every: every, Name: s.Name, Data: s.Data, ID: s.ID, MaxRunTime: s.MaxRunTimeMs * time.Millisecond,
		}
	}
	return &options
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	check(json.Unmarshal([]byte(os.Args[1]), &config))
	connection := tsq.Config{
		URLs: config.URLs, Secret: config.Secret, CAFile: config.CA,
		Lease: config.LeaseMs * time.Millisecond, Timeout: config.TimeoutMs * time.Millisecond,
	}
	if config.Cert != "" {
		certificate, err := tls.LoadX509KeyPair(config.Cert, config.Key)
		check(err)
		connection.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	}
	client, err := tsq.NewClient(connection)
	check(err)
	defer client.Close()
	switch {
	case config.Channel != "":
		check(client.Consume(ctx, config.Topic, config.Channel, show, nil))
	case config.Concurrency != 0:
		check(work(ctx, tsq.NewQueue[testJob](client, config.Topic, queueOptions())))
	default:
		serve(ctx, client)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
