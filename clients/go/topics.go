package tsq

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"strconv"
	"time"
)

// Settings are settings of a topic and a channel by name, such as "max_attempts".
type Settings map[string]any

// Headers travel beside a body. Names that begin with "##" are tsq's own.
type Headers map[string]string

// UnmarshalJSON keeps the JSON text of a value that is not a string, which other clients may publish.
func (h *Headers) UnmarshalJSON(data []byte) error {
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
	// ID is the id that the publisher gave it, or else nsqd's. It is the same in every attempt.
	ID  string
	Key string
	// Attempts says which attempt this is, from 1.
	Attempts int
	Headers  Headers
	Body     []byte
}

// PublishOptions are the options of a message or a job.
type PublishOptions struct {
	// ID lets nsqd recognize a repeat; it is random by default. It must be unique in the topic,
	// not only within a key, and a repeat must have the same key.
	ID string
	// Key is the key for the settings order_by and fair_by.
	Key string
	// Delay is how long the message waits. A negative one counts as none.
	Delay time.Duration
	// At is when the message is due. It cannot be combined with Delay.
	At time.Time
	// Priority orders the waiting messages: the lowest is delivered first.
	Priority int
	// Name is the kind of job, by which a worker in Node chooses its handler.
	Name    string
	Headers Headers
}

// WorkOptions are the options of a worker.
type WorkOptions struct {
	// Concurrency is how many handlers run at a time: 1 by default, and up to 1,000.
	Concurrency int
}

// Declare creates a topic and a channel, with settings that may be nil.
// A channel gets only what is published after it exists, so call this before publishing.
// The client repeats its declarations if it finds the topic deleted.
func (c *Client) Declare(ctx context.Context, topic, channel string, settings Settings) error {
	scopes, err := c.scopes(ctx)
	if err != nil {
		return err
	}
	for _, scope := range scopes {
		err := c.call(ctx, scope, func(ctx context.Context, n *node) error {
			_, err := n.declare(ctx, channelQuery(topic, channel), declaration{Settings: settings})
			return err
		})
		if err != nil {
			return err
		}
	}
	c.remember(topic, channel, settings)
	return nil
}

// Publish returns once nsqd has stored the message. The options may be nil.
// A repeated request is stored once only if the topic has dedupe_by=id.
func (c *Client) Publish(ctx context.Context, topic string, body []byte, options *PublishOptions) error {
	query, err := publishQuery(topic, orZero(options), Headers{})
	if err != nil {
		return err
	}
	send := func(ctx context.Context, n *node) error {
		_, err := n.send(ctx, "POST", "/pub", query, body)
		return err
	}
	if known := c.declaredTopic(topic); known != nil {
		query.Set("existing", known.channelNames())
		send = known.whileDeclared(send)
	}
	return c.call(ctx, nil, send)
}

// Consume handles a channel's messages as [Queue.Work] does jobs. It creates a missing channel.
func (c *Client) Consume(ctx context.Context, topic, channel string, handler func(context.Context, *Message) error, options *WorkOptions) error {
	if handler == nil {
		return errNoHandler
	}
	return c.work(ctx, source{topic: topic, channel: channel}, handler, orZero(options))
}

// publishQuery returns the parameters of /pub. It adds the options' headers to the given ones.
func publishQuery(topic string, options PublishOptions, headers Headers) (url.Values, error) {
	if options.ID == "" {
		options.ID = randomID()
	}
	query := url.Values{"topic": {topic}, "id": {options.ID}}
	maps.Copy(headers, options.Headers)
	if !options.At.IsZero() {
		if options.Delay != 0 {
			return nil, errors.New("tsq: give either Delay or At")
		}
		if options.Delay = time.Until(options.At); options.Delay > 0 {
			headers["##due"] = strconv.FormatInt(options.At.UnixMilli(), 10)
		}
	}
	if options.Delay > 0 {
		query.Set("defer", formatDuration(options.Delay))
	}
	if options.Key != "" {
		query.Set("key", options.Key)
	}
	if options.Priority != 0 {
		query.Set("priority", strconv.Itoa(options.Priority))
	}
	if options.Name != "" {
		headers["name"] = options.Name
	}
	if len(headers) > 0 {
		text, _ := json.Marshal(headers) // strings cannot fail
		query.Set("headers_json", string(text))
	}
	return query, nil
}

type declaration struct {
	Settings Settings `json:"settings,omitempty"`
	Defaults Settings `json:"defaults,omitempty"`
}

type declared struct {
	Incarnation string   `json:"incarnation"`
	Settings    Settings `json:"settings"`
	Warnings    []string `json:"warnings"`
}

func (n *node) declare(ctx context.Context, query url.Values, wanted declaration) (declared, error) {
	var reply declared
	query.Set("cluster", "true")
	err := n.sendJSON(ctx, "PUT", "/channel/declare", query, wanted, &reply)
	for _, warning := range reply.Warnings {
		n.log.Warn("tsq: "+warning, "topic", query.Get("topic"))
	}
	return reply, err
}

func channelQuery(topic, channel string) url.Values {
	return url.Values{"topic": {topic}, "channel": {channel}}
}

func formatDuration(d time.Duration) string {
	return fmt.Sprint((d + time.Millisecond - 1).Milliseconds(), "ms")
}

func randomID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err) // as rand.Read itself does from Go 1.24
	}
	return hex.EncodeToString(id[:])
}

func orZero[T any](options *T) (value T) {
	if options != nil {
		value = *options
	}
	return value
}
