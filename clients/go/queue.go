package tsq

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"sync/atomic"
)

// QueueOptions are the options of a queue.
// An omitted setting keeps the value that another program has declared.
type QueueOptions struct {
	// Channel is the channel that workers consume; "workers" by default.
	Channel string
	// Attempts is how many times a job runs before it becomes a dead letter; 5 by default.
	Attempts int
	// Retry is the first and the longest delay before a retry; "10s..1h" by default.
	Retry string
	// OrderBy, if it is "key", makes jobs with the same key run one at a time and in order.
	OrderBy string
	// Settings are other settings, such as "rate". The fields above take precedence.
	Settings Settings
}

// AddOptions are the options of a job.
type AddOptions = PublishOptions

// Added is the result of adding a job.
type Added struct {
	ID string
	// Duplicate reports that nsqd already had this id from another call.
	Duplicate bool
}

// Job is a message whose body has been decoded from JSON.
type Job[T any] struct {
	Message
	Name string
	Data T
}

// Queue is a queue of jobs whose data has the type T.
type Queue[T any] struct {
	client      *Client
	topic       string
	channel     string
	settings    Settings
	incarnation atomic.Value // a string that identifies the topic, from the last declaration
	states      map[*node]*queueState
}

// queueState is what a queue has declared at one address.
type queueState struct{ declared, prioritized atomic.Bool }

// NewQueue returns a queue, which its first call declares to nsqd. The options may be nil.
func NewQueue[T any](client *Client, name string, options *QueueOptions) *Queue[T] {
	given := orZero(options)
	q := &Queue[T]{
		client:   client,
		topic:    name,
		channel:  cmp.Or(given.Channel, "workers"),
		settings: Settings{},
		states:   map[*node]*queueState{},
	}
	maps.Copy(q.settings, given.Settings)
	named := Settings{"max_attempts": given.Attempts, "retry": given.Retry, "order_by": given.OrderBy}
	for setting, value := range named {
		if value != 0 && value != "" {
			q.settings[setting] = value
		}
	}
	for _, n := range client.nodes {
		q.states[n] = &queueState{}
	}
	return q
}

// Add adds a job, and returns once nsqd has stored it. The options may be nil.
//
// A job is not added if one with its id is pending, or was added in the last hour. After
// [ErrUnavailable] the job may be stored, and it is safe to add it again with the returned id.
func (q *Queue[T]) Add(ctx context.Context, data T, options *AddOptions) (Added, error) {
	body, err := json.Marshal(data)
	if err != nil {
		return Added{}, fmt.Errorf("tsq: %w", err)
	}
	given, headers := orZero(options), Headers{}
	if given.ID != "" {
		// Without this, a retry could bring back a job that was cancelled after the first request.
		headers["##once"] = randomID()
	}
	query, err := publishQuery(q.topic, given, headers)
	if err != nil {
		return Added{}, err
	}
	query.Set("declared", "true")
	query.Set("existing", q.channel)
	query.Set("answer", "id")
	added := Added{ID: query.Get("id")}
	err = q.client.call(ctx, nil, q.whileDeclared(func(ctx context.Context, n *node) error {
		if given.Priority != 0 {
			if err := q.prioritize(ctx, n); err != nil {
				return err
			}
		}
		reply, err := n.send(ctx, "POST", "/pub", query, body)
		added.Duplicate = given.ID != "" && string(reply) == "OK"
		return err
	}))
	return added, err
}

// Work runs jobs until ctx ends, and returns nil when the running ones have ended too.
// The options may be nil.
//
// A job is finished if its handler returns nil. It is retried after a panic, and after an error
// that is not from [Reject] or [Postpone]. The handler's context has the values of ctx, but is
// cancelled only if the job's lease is lost.
//
// Work returns an error if nsqd refuses its first request. Later failures are logged and retried.
func (q *Queue[T]) Work(ctx context.Context, handler func(context.Context, *Job[T]) error, options *WorkOptions) error {
	if handler == nil {
		return errNoHandler
	}
	handle := func(ctx context.Context, message *Message) error {
		job := &Job[T]{Message: *message, Name: message.Headers["name"]}
		// This is retried like any failure, since a newer worker may accept the data.
		if err := json.Unmarshal(message.Body, &job.Data); err != nil {
			return fmt.Errorf("cannot decode the job's JSON: %w", err)
		}
		return handler(ctx, job)
	}
	return q.client.work(ctx, source{q.topic, q.channel, q.whileDeclared}, handle, orZero(options))
}

// whileDeclared declares the queue before an address is first used, and again after a deletion.
func (q *Queue[T]) whileDeclared(send attempt) attempt {
	return func(ctx context.Context, n *node) error {
		if err := q.declare(ctx, n); err != nil {
			return err
		}
		err := send(ctx, n)
		if hasCode(err, "IDS_NOT_TRACKED", "INVALID_ARG_PUBLISH_ID", "TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND") {
			// The topic was deleted, or a node behind a load balancer has yet to learn of it.
			q.incarnation.Store("")
			for _, state := range q.states {
				state.declared.Store(false)
				state.prioritized.Store(false)
			}
			asError(err).temporary = true
		}
		return err
	}
}

func (q *Queue[T]) declare(ctx context.Context, n *node) error {
	if q.states[n].declared.Load() {
		return nil
	}
	query := channelQuery(q.topic, q.channel)
	query.Set("queue", "true")
	if incarnation, _ := q.incarnation.Load().(string); incarnation != "" {
		query.Set("repeat", incarnation) // keeps what newer code has declared in the meantime
	}
	reply, err := n.declare(ctx, query, declaration{Settings: q.settings})
	if err != nil {
		return err
	}
	q.incarnation.Store(reply.Incarnation)
	q.states[n].declared.Store(true)
	return nil
}

// prioritize turns priorities on. They have a cost, so that is left to the first job that has one.
func (q *Queue[T]) prioritize(ctx context.Context, n *node) error {
	if q.states[n].prioritized.Load() {
		return nil
	}
	wanted := declaration{Defaults: Settings{"priorities": "yes"}}
	reply, err := n.declare(ctx, channelQuery(q.topic, q.channel), wanted)
	if err != nil {
		return err
	}
	if reply.Settings["priorities"] != "yes" {
		q.client.log.Warn("tsq: Priority has no effect with priorities=no", "topic", q.topic)
	}
	q.states[n].prioritized.Store(true)
	return nil
}
