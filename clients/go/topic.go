package tsq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"reflect"
)

// Topic publishes and consumes the events of one topic, whose data has the type T. The data is
// JSON, except that a Topic[[]byte] sends and receives bytes as they are. It is safe for concurrent use.
type Topic[T any] struct {
	client *Client
	name   string
}

// Event is a message of a topic, with its data.
type Event[T any] struct {
	Message
	Data T
}

// NewEvent is one event of a bulk.
type NewEvent[T any] struct {
	Data    T
	Options PublishOptions
}

// NewTopic sends no request. nsqd creates the topic at its first use.
func NewTopic[T any](client *Client, name string) *Topic[T] {
	return &Topic[T]{client, name}
}

func (t *Topic[T]) check(ctx context.Context) error {
	if t == nil {
		return errors.New("tsq: the topic is nil; make it with NewTopic")
	}
	return t.client.check(ctx)
}

// Publish returns once nsqd has stored the event, and says whether it was a duplicate. The options may be nil.
// After [ErrUnavailable] the event may be stored, and it is safe to publish it again with the returned id.
func (t *Topic[T]) Publish(ctx context.Context, data T, options *PublishOptions) (Added, error) {
	return first(t.PublishBulk(ctx, []NewEvent[T]{{data, orZero(options)}}))
}

// PublishBulk publishes events in order, with up to 1,000 in a request.
//
// If a request fails, some events may have been stored. The results then still have every id.
// [ErrIDTaken] comes once all other events are stored.
func (t *Topic[T]) PublishBulk(ctx context.Context, events []NewEvent[T]) ([]Added, error) {
	all, err := t.encode(ctx, events)
	if err != nil {
		return nil, err
	}
	err = t.client.traceSend(ctx, t.name, all, func(ctx context.Context) error {
		return orTakenIDs(t.client.publishAll(ctx, t.name, all), "event", all...)
	})
	return resultsOf(all), err
}

// PublishTx publishes an event if a PostgreSQL transaction commits. The options may be nil.
// It inserts a row into the outbox, which "tsq outbox relay" publishes, and does not ask nsqd.
func (t *Topic[T]) PublishTx(ctx context.Context, tx Tx, data T, options *PublishOptions) (Added, error) {
	return first(t.PublishBulkTx(ctx, tx, []NewEvent[T]{{data, orZero(options)}}))
}

// PublishBulkTx is like [Topic.PublishTx], for many events.
func (t *Topic[T]) PublishBulkTx(ctx context.Context, tx Tx, events []NewEvent[T]) ([]Added, error) {
	all, err := t.encode(ctx, events)
	if err != nil {
		return nil, err
	}
	err = t.client.traceSend(ctx, t.name, all, func(ctx context.Context) error { return t.client.insertEvents(ctx, tx, t.name, all) })
	return resultsOf(all), err
}

func first(results []Added, err error) (Added, error) {
	if len(results) == 0 {
		return Added{}, err
	}
	return results[0], err
}

func (t *Topic[T]) encode(ctx context.Context, events []NewEvent[T]) ([]*outgoing, error) {
	if err := t.check(ctx); err != nil {
		return nil, err
	}
	all := make([]*outgoing, len(events))
	for i := range events {
		var err error
		if all[i], err = t.encodeOne(ctx, &events[i]); err != nil && len(events) > 1 {
			return nil, fmt.Errorf("%w (the event at index %d)", err, i)
		} else if err != nil {
			return nil, err
		}
	}
	return all, nil
}

func (t *Topic[T]) encodeOne(ctx context.Context, event *NewEvent[T]) (m *outgoing, err error) {
	switch {
	case event.Options.Replace != "":
		return nil, errors.New("tsq: Replace needs a Queue")
	case event.Options.Children != nil:
		return nil, errors.New("tsq: Children need a Queue")
	case event.Options.AllowFailedChildren:
		return nil, errors.New("tsq: AllowFailedChildren needs a Queue")
	case event.Options.ReuseID:
		return nil, errors.New("tsq: ReuseID needs a Queue")
	}
	var body []byte
	if raw, isRaw := any(&event.Data).(*[]byte); isRaw {
		body = *raw
	} else if body, err = encodeData(t.client, event.Data); err != nil {
		return nil, err
	}
	t.client.warnIfForwarded(ctx, t.name, &event.Options)
	return t.client.newEvent(body, event.Options)
}

// decodeEvent fails like a handler, since a newer consumer may accept the data.
func decodeEvent[T any](message *Message) (*Event[T], error) {
	event := &Event[T]{Message: *message}
	if raw, isRaw := any(&event.Data).(*[]byte); isRaw {
		*raw = message.Body
	} else if err := decodeData(message.Body, &event.Data); err != nil {
		return nil, fmt.Errorf("cannot decode the event's JSON: %w%s", err, decodingAdvice(message.Body, &event.Data))
	}
	if err := checkFields(ofEvent, message.Body, &event.Data); err != nil {
		return nil, err
	}
	return event, nil
}

// Consumer returns a consumer of a channel, which [Consumer.Run] starts. The options may be nil.
// The handler is treated like that of [Client.Consume].
func (t *Topic[T]) Consumer(channel string, handler func(context.Context, *Event[T]) error, options *ConsumeOptions) *Consumer {
	c := t.newConsumer(channel, handler == nil, orZero(options), 1)
	c.handler = func(ctx context.Context, message *Message) error {
		event, err := decodeEvent[T](message)
		if err != nil {
			return err
		}
		return handler(ctx, event)
	}
	return c
}

func (t *Topic[T]) newConsumer(channel string, lacksHandler bool, options ConsumeOptions, size int) *Consumer {
	c := &Consumer{channel: channel, options: options, size: size}
	if c.invalid = t.check(context.Background()); c.invalid != nil {
		return c
	}
	c.client, c.topic, c.invalid = t.client, t.name, cmp.Or(checkDataType(reflect.TypeFor[T]()), c.checkConcurrency(cmp.Or(options.Concurrency, 1)))
	if lacksHandler {
		c.invalid = errNoHandler
	}
	return c
}

// publishAll sends messages in order.
func (c *Client) publishAll(ctx context.Context, topic string, all []*outgoing) error {
	for rest := all; len(rest) > 0; {
		batch := rest[:batchLength(rest)]
		rest = rest[len(batch):]
		if len(batch) > 1 {
			err := c.publish(ctx, topic, batch)
			if err == nil {
				continue
			}
			// A proxy may not pass the route on, and it or nsqd may have a low limit for requests.
			if errors.Is(err, ErrUnavailable) || !hasCode(err, "NOT_FOUND", "HTTP_404", "BODY_TOO_BIG", "HTTP_413") {
				return err
			}
		}
		for i, m := range batch {
			if err := c.publish(ctx, topic, batch[i:i+1]); err != nil {
				return explainDelay(err, m)
			}
		}
	}
	return nil
}

// publish makes one call.
func (c *Client) publish(ctx context.Context, topic string, messages []*outgoing) error {
	query := url.Values{"topic": {topic}}
	if len(messages) == 1 {
		query = messages[0].publishQuery(topic)
		query.Set("answer", "id")
	}
	query.Set("durable", "true")
	var mayBeStored bool // nsqd may then report a duplicate of this very call
	send := func(ctx context.Context, n *node) (err error) {
		results := make([]batchResult, 1)
		if len(messages) == 1 {
			results[0], err = resultOfPub(n.postDirectly(ctx, "/pub", query, messages[0].body, false))
		} else {
			results, err = n.publishBatch(ctx, query, messages, false)
		}
		if err != nil {
			mayBeStored = mayBeStored || errors.Is(err, ErrUnavailable) && !hasCode(err, CodeUnreachable)
			return err
		}
		for i, m := range messages {
			m.confirm(results[i], mayBeStored)
			c.checkEffects(ctx, n, topic, m.options)
		}
		return nil
	}
	if known := c.declaredTopic(topic); known != nil {
		query.Set("existing", known.channelNames())
		send = known.whileDeclared(send)
	}
	return explainName(c.call(ctx, nil, send), topic, "")
}
