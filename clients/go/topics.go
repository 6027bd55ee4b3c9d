package tsq

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"net/url"
	"time"
)

// Headers travel beside a body. Names that begin with "##" are tsq's own.
type Headers map[string]string

// UnmarshalJSON keeps the JSON text of a value that is not a string, which other clients may publish.
func (h *Headers) UnmarshalJSON(data []byte) error {
	if h == nil {
		return errors.New("tsq: cannot decode into nil Headers")
	}
	if json.Unmarshal(data, (*map[string]string)(h)) == nil {
		return nil
	}
	var values map[string]json.RawMessage
	if err := json.Unmarshal(data, &values); err != nil {
		return err
	}
	for name, value := range values {
		if value[0] != '"' {
			(*h)[name] = string(value)
		}
	}
	return nil
}

// Message is a message of a topic.
type Message struct {
	// ID is the option of the publish, or else an id that the library or nsqd has made up. It is
	// the same in every attempt. An id that the topic takes from the body is only in Body.
	ID string
	// Key is the option of the publish. A key that the topic takes from the body is only in Body.
	Key string
	// Attempts says which attempt this is, from 1.
	Attempts int
	Headers  Headers
	Body     []byte
	// Topic and Channel say where it was received.
	Topic, Channel string
	// Published is when nsqd has stored it.
	Published time.Time
	// MessageID is nsqd's own id for it.
	MessageID string
}

// PublishOptions are the options of a message or a job.
type PublishOptions struct {
	// ID lets nsqd recognize a repeat; it is random by default. Other content under an ID that
	// is taken is refused with [ErrIDTaken].
	ID string
	// SkipIfTaken makes the message a duplicate if its ID is taken, even by other content.
	SkipIfTaken bool
	// Key is the key for the settings order_by and fair_by. A queue or a topic that has neither refuses it.
	Key string
	// Delay is how long the message waits. A negative one counts as none.
	Delay time.Duration
	// At is when the message is due. It cannot be combined with Delay.
	At time.Time
	// Priority orders the waiting messages: the lowest is delivered first.
	// A topic that is not a queue refuses it without the setting priorities.
	Priority int
	// Name is the kind of job, by which a worker chooses its handler.
	Name string
	// Headers travel beside the body. To pass on those of a received job, give its [Message.UserHeaders].
	Headers Headers
	// Attempts and Retry override those of [QueueOptions] for this job.
	// A topic that is not a queue refuses them without the setting message_retries.
	Attempts int
	Retry    string
	// Replace lets a job take the place of the pending one with its ID. Only a queue takes it.
	Replace Replace
	// ReuseID makes the ID taken only while an earlier job with it is waiting, delayed or running,
	// and not for the rest of the hour. Only a queue takes it.
	ReuseID bool
	// MaxRunTime overrides the setting max_run_time for this job, from 1 s to 7 days. When an attempt
	// reaches it, the handler's context ends, and the attempt has failed.
	MaxRunTime time.Duration
	// Children are up to 10,000 jobs that are added atomically with this one. This job runs once every
	// child has finished, and reads them with [Queue.Children]. If a child fails, this job becomes dead
	// without running. Only a queue with KeepResults and without OrderBy takes them.
	Children []Child
	// AllowFailedChildren runs the job even if some of its Children are dead, cancelled, expired or lost.
	AllowFailedChildren bool
}

// Declare creates a topic and a channel, with settings that may be nil.
// A channel gets only what is published after it exists, so call this before publishing.
// The client repeats its declarations if it finds the topic deleted.
func (c *Client) Declare(ctx context.Context, topic, channel string, settings Settings) error {
	if err := c.check(ctx); err != nil {
		return err
	}
	settings = withUnderscores(settings)
	if err := c.checkSettings(settings); err != nil {
		return err
	}
	scopes, err := c.scopes(ctx)
	if err != nil {
		return err
	}
	for _, scope := range scopes {
		err := c.call(ctx, scope, func(ctx context.Context, n *node) error {
			_, err := c.declare(ctx, n, channelQuery(topic, channel), declaration{Settings: settings})
			return err
		})
		if err != nil {
			return explainName(err, topic, channel)
		}
	}
	c.remember(topic, channel, settings)
	return nil
}

// Publish returns once nsqd has stored the message. The options may be nil.
// Within the topic's dedupe_for, a repeat with the same ID is stored once, and another message with
// that ID is refused with [ErrIDTaken]. A [Topic] also takes typed data, bulks and transactions.
func (c *Client) Publish(ctx context.Context, topic string, body []byte, options *PublishOptions) error {
	_, err := NewTopic[[]byte](c, topic).Publish(ctx, body, options)
	return err
}

// Consume handles a channel's messages as [Queue.Work] does jobs. It creates a missing channel.
// Unless the channel has other settings, a failed message is retried after 10 s to 1 h, and becomes
// a dead letter after 5 attempts.
func (c *Client) Consume(ctx context.Context, topic, channel string, handler func(context.Context, *Message) error, options *WorkOptions) error {
	if err := c.check(ctx); err != nil {
		return err
	}
	if handler == nil {
		return errNoHandler
	}
	return explainName(c.work(ctx, c.eventSource(topic, channel, ""), handler, orZero(options)), topic, channel)
}

type declaration struct {
	Settings  Settings        `json:"settings,omitempty"`
	Defaults  Settings        `json:"defaults,omitempty"`
	Schedules json.RawMessage `json:"schedules,omitempty"`
	Version   int             `json:"version,omitempty"`
}

type declared struct {
	Incarnation   string   `json:"incarnation"`
	Settings      Settings `json:"settings"`
	Warnings      []string `json:"warnings"`
	Durability    string   `json:"durability"`
	DurabilityGap string   `json:"durability_gap"`
	Limits        struct {
		MaxOwnRunTimeMs int64 `json:"max_own_run_time"`
	} `json:"limits"`
}

// declare also tells a node if another replicates the topic, so that it does not keep that on one disk.
func (c *Client) declare(ctx context.Context, n *node, query url.Values, wanted declaration) (declared, error) {
	var reply declared
	query.Set("cluster", "true")
	topic := query.Get("topic")
	_, wasReplicated := c.replicated.Load(topic)
	if wasReplicated {
		query.Set("replicated", "true")
	}
	err := n.sendJSON(ctx, "PUT", "/channel/declare", query, wanted, &reply)
	if reply.Durability == "replicated" {
		c.replicated.Store(topic, true)
	} else if err == nil && wasReplicated && reply.DurabilityGap == "" {
		c.replicated.Delete(topic) // an operator has lowered the level
	}
	for _, warning := range reply.Warnings {
		n.log.Warn("tsq: "+warning, "topic", topic)
	}
	return reply, err
}

func channelQuery(topic, channel string) url.Values {
	return url.Values{"topic": {topic}, "channel": {channel}}
}

func randomID() string {
	var id [16]byte
	rand.Read(id[:]) // never returns an error
	return hex.EncodeToString(id[:])
}

func orZero[T any](options *T) (value T) {
	if options != nil {
		value = *options
	}
	return value
}
