package tsq

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// QueueOptions are the options of a queue.
// An omitted setting keeps the value that another program has declared.
type QueueOptions struct {
	// Channel is the channel that workers consume; "workers" by default.
	Channel string
	// Attempts is how many times a job runs before it becomes a dead letter; 5 by default.
	// With 1 it is not retried.
	Attempts int
	// Retry is the first and the longest delay before a retry; "10s..1h" by default.
	Retry string
	// OrderBy, if it is "key", makes jobs with the same key run one at a time and in order.
	OrderBy string
	// KeepResults stores each handler's result, for [ResultOf]. It is kept for a day, or for as long as
	// the setting keep_finished says.
	KeepResults bool
	// Settings are other settings, such as "rate" and "durability". They must not contradict the fields above.
	Settings Settings
	// Schedules are the queue's schedules by name. Unless this is nil, schedules that were declared
	// earlier and are missing from it are deleted. A program that makes no other call must call [Queue.Declare].
	Schedules map[string]Schedule
	// Version is the application's version. A program changes nothing that a higher one has declared.
	Version int
	// OutboxTable is the table that [Queue.AddTx] writes to; "tsq_outbox" by default. Give it in every
	// process of a queue that uses the outbox, so that the queue refuses the calls without a Tx that
	// could miss or overtake a row there.
	OutboxTable string
}

// Job is a message whose body has been decoded from JSON. In an "any", a number is a float64, except
// that an integer beyond ±2^53, which that would round, is a [encoding/json.Number].
type Job[T any] struct {
	Message
	Name string
	Data T
}

// IsLastAttempt reports whether the handler's job becomes a dead letter if this attempt fails.
// Outside a worker it is false.
func IsLastAttempt(ctx context.Context) bool {
	l := leaseOf(ctx)
	return l != nil && l.isLastAttempt
}

// Queue is a queue of jobs whose data has the type T.
type Queue[T any] struct {
	client      *Client
	topic       string
	channel     string
	outboxTable string
	wanted      declaration
	needed      []string     // the settings that its schedules need
	invalid     error        // what is wrong with its options
	declaring   sync.Map     // see declareInBackground
	incarnation atomic.Value // a string that identifies the topic, from the last declaration
	deletions   atomic.Int64 // how often the queue was found to be missing
	isRenewing  atomic.Bool  // see keepRenewing
	finishRules finishRules
	keys        keyUse
	outboxIDs   recentIDs  // of the jobs that it has added in a transaction
	directIDs   *recentIDs // of those that it has added without one; nil unless it names an outbox
	states      map[*node]*queueState
}

// queueState is what a queue has declared at one address.
type queueState struct {
	declared       atomic.Bool
	enabled        sync.Map     // by the names of the settings that jobs have needed
	longestRunTime atomic.Int64 // the longest MaxRunTime that nsqd grants, as a Duration
	adds           *sharer[*outgoing, batchResult]
	unchecked      atomic.Pointer[Settings] // the settings in effect, until a job has been checked against them
}

// NewQueue returns a queue, which its first call declares to nsqd. The options may be nil.
func NewQueue[T any](client *Client, name string, options *QueueOptions) *Queue[T] {
	given := orZero(options)
	q := &Queue[T]{
		client:      client,
		topic:       name,
		channel:     cmp.Or(given.Channel, "workers"),
		outboxTable: cmp.Or(given.OutboxTable, "tsq_outbox"),
		wanted:      declaration{Version: given.Version},
		states:      map[*node]*queueState{},
	}
	if given.OutboxTable != "" {
		q.directIDs = &recentIDs{}
	}
	if client.check(context.Background()) != nil {
		return q // each call reports that
	}
	for _, n := range client.nodes {
		q.states[n] = &queueState{adds: newSharer(n, "/pub/batch", func(ctx context.Context, jobs []*outgoing) ([]batchResult, error) {
			return q.sendBatch(ctx, n, jobs)
		})}
	}
	if q.wanted.Settings, q.invalid = client.queueSettings(given); q.invalid == nil {
		q.wanted.Schedules, q.needed, q.invalid = client.encodeSchedules(name, given.Schedules)
	}
	if given.Schedules != nil {
		client.schedules.LoadOrStore(name, false)
	}
	return q
}

func (c *Client) queueSettings(given QueueOptions) (Settings, error) {
	if given.Attempts < 0 || given.Attempts > math.MaxUint16 {
		const unlimited = `for no limit, give Settings{"max_attempts": 0}`
		return nil, invalidSetting("Attempts must be from 1, for no retry, to %d, but is %d; %s", math.MaxUint16, given.Attempts, unlimited)
	}
	if given.Version < 0 {
		return nil, invalidSetting("Version must not be negative, but is %d", given.Version)
	}
	settings := withUnderscores(given.Settings)
	if _, hasAttempts := settings["max_attempts"]; isFalse(given.Retry) && given.Attempts == 0 && !hasAttempts {
		c.warnOnce("Retry is the delay before a retry, and this value is read as Attempts: 1; write that instead", "retry", given.Retry)
		given.Attempts = 1
	}
	for name, value := range withoutZeros(Settings{"max_attempts": given.Attempts, "retry": given.Retry, "order_by": given.OrderBy, "keep_results": given.KeepResults}) {
		if other, isGiven := settings[name]; isGiven && fmt.Sprint(other) != fmt.Sprint(value) {
			return nil, invalidSetting("%q is %v in Settings, but %v in a field of QueueOptions; give only one", name, other, value)
		}
		settings[name] = value
	}
	return settings, c.checkSettings(settings)
}

// Declare creates the queue with its settings and schedules. Calling it is optional, since any
// other call does so first. It lets a program find a wrong address or setting when it starts.
func (q *Queue[T]) Declare(ctx context.Context) error {
	if err := q.check(ctx); err != nil {
		return err
	}
	return q.declareWith(ctx, nil)
}

func (q *Queue[T]) declareWith(ctx context.Context, settings []string) error {
	return q.client.call(ctx, nil, q.whileEnabled(settings, func(context.Context, *node) error { return nil }))
}

// whileAdding is like whileDeclared, and also turns on the settings that the options of the jobs need.
func (q *Queue[T]) whileAdding(jobs []*outgoing, send attempt) attempt {
	return q.whileEnabled(settingsFor(jobs...), func(ctx context.Context, n *node) error {
		q.warnOfRunTimes(n, jobs)
		if settings := q.states[n].unchecked.Load(); settings != nil && q.states[n].unchecked.CompareAndSwap(settings, nil) {
			q.client.warnOfMissingKey(q.topic, *settings, jobs[0])
		}
		return explainDelay(send(ctx, n), jobs...)
	})
}

// whileEnabled is like whileDeclared, and also turns some settings on.
func (q *Queue[T]) whileEnabled(settings []string, send attempt) attempt {
	return q.whileDeclared(func(ctx context.Context, n *node) error {
		if err := q.enable(ctx, n, settings); err != nil {
			return err
		}
		return send(ctx, n)
	})
}

// whileDeclared declares the queue before an address is first used, and again after a deletion.
func (q *Queue[T]) whileDeclared(send attempt) attempt {
	return func(ctx context.Context, n *node) error {
		if err := q.declare(ctx, n); err != nil {
			return err
		}
		q.keepRenewing()
		deletions := q.deletions.Load()
		err := send(ctx, n)
		if hasCode(err, "IDS_NOT_TRACKED", "TOPIC_NOT_FOUND", "CHANNEL_NOT_FOUND") {
			// The topic was deleted, or a node behind a load balancer has yet to learn of it.
			if q.deletions.CompareAndSwap(deletions, deletions+1) { // or another call has noticed it first
				q.forgetDeclarations()
			}
			asError(err).temporary = true
		}
		return err
	}
}

func (q *Queue[T]) forgetDeclarations() {
	q.incarnation.Store("")
	for _, state := range q.states {
		state.declared.Store(false)
		for _, setting := range settingForHeader {
			state.enabled.Delete(setting)
		}
	}
}

func (q *Queue[T]) declare(ctx context.Context, n *node) error {
	if q.states[n].declared.Load() || q.invalid != nil {
		return q.invalid
	}
	err := n.shareStep(ctx, stepName{q, "declaration"}, func() error { return q.sendDeclaration(ctx, n) })
	return explainName(err, q.topic, q.channel)
}

func (q *Queue[T]) sendDeclaration(ctx context.Context, n *node) error {
	if q.states[n].declared.Load() {
		return nil // another call has just sent it
	}
	query := channelQuery(q.topic, q.channel)
	query.Set("queue", "true")
	if incarnation, _ := q.incarnation.Load().(string); incarnation != "" {
		query.Set("repeat", incarnation) // keeps what newer code has declared in the meantime
	}
	if err := n.refresh(ctx); err != nil {
		return err
	}
	// nsqd then refuses a queue that each node would keep by itself.
	if !q.namesItsNode() && slices.Contains(n.info.Load().Features, "several_nodes") {
		query.Set("several_nodes", "true")
	}
	if q.wanted.Schedules != nil {
		q.client.schedules.Store(q.topic, true)
	}
	reply, err := q.client.declare(ctx, n, query, q.wanted)
	if err != nil {
		return err
	}
	q.incarnation.Store(reply.Incarnation)
	q.states[n].longestRunTime.Store(reply.Limits.MaxOwnRunTimeMs * int64(time.Millisecond))
	q.finishRules.learn(reply)
	q.keys.learn(reply.Settings)
	q.states[n].unchecked.Store(&reply.Settings)
	if err := q.enable(ctx, n, q.needed); err != nil {
		return err
	}
	q.states[n].declared.Store(true)
	return nil
}

// enable turns settings on that have a cost, and so are left to the first job that needs them.
func (q *Queue[T]) enable(ctx context.Context, n *node, settings []string) error {
	for _, setting := range settings {
		if _, isEnabled := q.states[n].enabled.Load(setting); isEnabled {
			continue
		}
		err := n.shareStep(ctx, stepName{q, "declaration of " + setting}, func() error { return q.sendDefault(ctx, n, setting) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (q *Queue[T]) sendDefault(ctx context.Context, n *node, setting string) error {
	if _, isEnabled := q.states[n].enabled.Load(setting); isEnabled {
		return nil // another call has just sent it
	}
	reply, err := q.client.declare(ctx, n, channelQuery(q.topic, q.channel), declaration{Defaults: Settings{setting: "yes"}})
	if err != nil {
		return err
	}
	if reply.Settings[setting] != "yes" {
		q.client.log.Warn("tsq: an option of a job has no effect with "+setting+"=no", "topic", q.topic)
	}
	q.states[n].enabled.Store(setting, true)
	return nil
}
