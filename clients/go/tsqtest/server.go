// Package tsqtest tests an application's use of tsq in memory, without nsqd.
//
// A [Server] has ids, delays, priorities, attempts, holds and dead jobs, and answers every call of a queue.
// With the setting keep_finished, it keeps every record, and with KeepResults every result.
// It has progress, watches, children and CancelRunning. It retries a failed job at once, and a
// lease never expires. A job's MaxRunTime passes in real time.
// A job or an event with a Key is refused unless its queue or topic has declared order_by or fair_by, and a message with
// the ID of one from the last 5 minutes is dropped unless dedupe_by is off. The server applies no other
// setting, runs no schedule, and lets only one channel of a topic be consumed. Test those with a [Broker].
package tsqtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// Job is a job or a message that was added.
type Job struct {
	tsq.Message
	Name  string
	State tsq.State
	// Delay is the delay with which it was added or last postponed.
	Delay time.Duration
	// Error is the last error of its handler.
	Error string
	// MaxRunTime is its own limit, or 0.
	MaxRunTime time.Duration
	// Result is its result as JSON, if its queue has KeepResults.
	Result string
	// Progress is what its current or last run has reported last, as JSON.
	Progress string
}

type job struct {
	Job
	topic             *topic
	messageID         string
	published         time.Time
	endNumber         int           // its place in the order in which jobs have ended
	added, due, ended time.Duration // on the server's clock
	maxAttempts       int           // 0 for the topic's
	priority          int
	isStopping        bool
	isReplaced        bool // during its present run
	content           content
	finish            entry
	children          []string // their ids; nil for a job that was added without any
}

func (j *job) hasNotStarted() bool { return j.State == tsq.Waiting || j.State == tsq.Delayed }

type topic struct {
	statesOrder  bool // whether order_by was declared, even as off
	jobs         []*job
	latest       map[string]*job // by id
	queueChannel string          // empty unless it is a queue
	isPaused     bool
	heldUntil    time.Duration // on the server's clock
	maxAttempts  int
	settings     object
	schedules    map[string]object
	consumed     string // the name of the channel
}

// Server stands in for nsqd. Its clock moves only by [Server.Advance]. It is safe for concurrent use.
type Server struct {
	mu         sync.Mutex
	topics     map[string]*topic
	leases     map[string]*job // by token
	deliveries int
	endings    int
	answers    map[string]object         // by the token of each change that was made
	watchers   map[string]map[int]*watch // by id, and then by key
	now        time.Duration
}

// NewServer returns an empty server, which needs no closing.
func NewServer() *Server {
	return &Server{}
}

// Client returns a client of the server. For other options, use the server as [tsq.Config.Transport].
func (s *Server) Client() *tsq.Client {
	client, _ := tsq.NewClient(tsq.Config{Transport: s}) // nil for a nil server, whose calls say so
	return client
}

// Jobs returns all that was added to a queue or a topic, in order and in any state.
func (s *Server) Jobs(name string) (jobs []Job) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, j := range s.topic(name).jobs {
		jobs = append(jobs, j.Job)
	}
	return jobs
}

// Advance moves the clock, so that delayed jobs become due and holds end.
func (s *Server) Advance(d time.Duration) {
	if s == nil || d < 0 || d < 100*time.Millisecond && d%time.Millisecond != 0 {
		slog.Warn("tsqtest: Advance needs a server from NewServer, and a duration such as 5 * time.Second", "duration", d)
	}
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now += d
	for _, t := range s.topics {
		for _, j := range t.jobs {
			if j.State == tsq.Delayed && j.due <= s.now && !j.waitsForChildren() {
				j.State = tsq.Waiting
			}
		}
	}
}

// Drain calls work, which runs a worker of the named queue. It ends that call's context once no job
// is running or can start, and returns its error. It also fails if such jobs are left.
func (s *Server) Drain(ctx context.Context, name string, work func(context.Context) error) error {
	if s == nil || ctx == nil || work == nil {
		return errors.New("tsqtest: Drain needs a server from NewServer, a context and a function, and one is nil")
	}
	if len(s.Jobs(name)) == 0 {
		slog.Warn("tsqtest: Drain has nothing to do, since no job was added under this name", "name", name)
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		defer stop()
		for ctx.Err() == nil && s.isActive(name) {
			time.Sleep(pollTime)
		}
	}()
	err := work(ctx)
	if err == nil && s.isActive(name) {
		return fmt.Errorf("tsqtest: the worker has returned, but %s still has jobs", name)
	}
	return err
}

func (s *Server) isActive(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.topic(name)
	return slices.ContainsFunc(t.jobs, func(j *job) bool {
		return j.State == tsq.Running || j.State == tsq.Waiting && t.heldUntil <= s.now
	})
}

func (s *Server) topic(name string) *topic {
	if s.topics == nil {
		s.topics, s.leases, s.answers = map[string]*topic{}, map[string]*job{}, map[string]object{}
	}
	if s.topics[name] == nil {
		s.topics[name] = &topic{latest: map[string]*job{}, settings: object{"order_by": "off", "fair_by": "off"}}
	}
	return s.topics[name]
}
