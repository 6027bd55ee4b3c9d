package tsq

import (
	"context"
	"errors"
	"maps"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// A declaredTopic is what a client has declared, so that it creates no deleted topic without that.
type declaredTopic struct {
	client       *Client
	name         string
	missing      atomic.Bool
	restorations atomic.Int64 // how often it was declared again because it was missing
	mu           sync.Mutex
	channels     []declaredChannel // the latest last, since each can change the topic's settings
}

type declaredChannel struct {
	name     string
	settings Settings
}

// declaredTopic returns nil unless the client has declared the topic.
func (c *Client) declaredTopic(name string) *declaredTopic {
	value, _ := c.declared.Load(name)
	topic, _ := value.(*declaredTopic)
	return topic
}

func (c *Client) remember(topic, channel string, settings Settings) {
	c.declared.LoadOrStore(topic, &declaredTopic{client: c, name: topic})
	t := c.declaredTopic(topic)
	t.mu.Lock()
	defer t.mu.Unlock()
	merged := Settings{}
	if i := slices.IndexFunc(t.channels, func(one declaredChannel) bool { return one.name == channel }); i >= 0 {
		maps.Copy(merged, t.channels[i].settings)
		t.channels = slices.Delete(t.channels, i, i+1)
	}
	maps.Copy(merged, settings)
	t.channels = append(t.channels, declaredChannel{channel, merged})
}

// whileDeclared repeats the declarations, and then the request, if the topic or a channel is missing.
func (t *declaredTopic) whileDeclared(send attempt) attempt {
	return func(ctx context.Context, n *node) error {
		restorations := t.restorations.Load()
		if !t.missing.Load() {
			if err := send(ctx, n); !isMissing(err) {
				return err
			}
		}
		if err := n.shareStep(ctx, stepName{t, "declaration"}, func() error { return t.restore(ctx, n, restorations) }); err != nil {
			return err
		}
		err := send(ctx, n)
		if isMissing(err) {
			asError(err).temporary = true // a node behind a load balancer has yet to learn of the topic
		}
		return err
	}
}

// restore does nothing if another call has restored the topic since the count was read.
func (t *declaredTopic) restore(ctx context.Context, n *node, restorations int64) error {
	if t.restorations.Load() != restorations {
		return nil
	}
	t.missing.Store(true)
	if err := t.declareAgain(ctx, n); err != nil {
		return err
	}
	t.missing.Store(false)
	t.restorations.Add(1)
	return nil
}

func (t *declaredTopic) declareAgain(ctx context.Context, n *node) error {
	t.mu.Lock()
	channels := slices.Clone(t.channels)
	t.mu.Unlock()
	for _, channel := range channels {
		if _, err := t.client.declare(ctx, n, channelQuery(t.name, channel.name), declaration{Settings: channel.settings}); err != nil {
			return err
		}
	}
	return nil
}

// eventSource returns a channel that gets nsqd's defaults for events before its first message.
// If start is not empty, a new channel begins there.
func (c *Client) eventSource(topic, channel, start string) source {
	prepared := map[*node]bool{} // only the goroutine that polls uses it
	rules := &finishRules{}
	prepare := func(ctx context.Context, n *node) error {
		// At each address, since a declaration would create the channel there without a past.
		for _, one := range c.nodes {
			if start == "" || one != n && len(prepared) > 0 {
				continue
			}
			query := url.Values{"topic": {topic}, "channel": {channel}, "from": {start}, "with": {"declaration"}, "events": {"true"}}
			_, err := one.send(ctx, "POST", "/channel/create", query, []byte("{}"))
			// A topic that does not exist has no past.
			if err != nil && !hasCode(err, "TOPIC_NOT_FOUND", "CHANNEL_EXISTS") && (one == n || !errors.Is(err, ErrUnavailable)) {
				return err
			}
		}
		if known := c.declaredTopic(topic); known != nil {
			// A deleted topic must not come back without its settings.
			if err := known.declareAgain(ctx, n); err != nil {
				return err
			}
		}
		query := channelQuery(topic, channel)
		query.Set("events", "true")
		reply, err := c.declare(ctx, n, query, declaration{})
		rules.learn(reply)
		return err
	}
	whileDeclared := func(send attempt) attempt {
		return func(ctx context.Context, n *node) error {
			if !prepared[n] {
				if err := prepare(ctx, n); err != nil {
					return err
				}
				prepared[n] = true
			}
			err := send(ctx, n)
			if isMissing(err) {
				// It was deleted, or a node behind a load balancer has yet to learn of it.
				clear(prepared)
				asError(err).temporary = true
			}
			return err
		}
	}
	return source{topic: topic, channel: channel, whileDeclared: whileDeclared, finishRules: rules}
}

// channelsToCheck returns a consumed channel, together with those that the client has declared.
func (c *Client) channelsToCheck(topic, channel string) string {
	if known := c.declaredTopic(topic); known != nil {
		return known.channelNames() + "," + channel
	}
	return channel
}

// channelNames are for nsqd to check. Another client may be halfway through declaring them again.
func (t *declaredTopic) channelNames() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	names := make([]string, len(t.channels))
	for i, channel := range t.channels {
		names[i] = channel.name
	}
	return strings.Join(names, ",")
}

func isMissing(err error) bool {
	return hasCode(err, "TOPIC_NOT_FOUND") || hasCode(err, "CHANNEL_NOT_FOUND")
}
