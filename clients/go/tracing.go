package tsq

import (
	"context"
	"errors"
	"maps"
)

// Tracing creates spans. The module tsqotel, beside this one, implements it for OpenTelemetry.
// It has only types of the standard library, so that neither module depends on the other.
//
// Each method returns the span's context, and a function that ends the span. That takes the error,
// if there is one, and a short name for its kind.
type Tracing interface {
	// Send begins a publish of count messages. It returns the headers that carry its context.
	Send(ctx context.Context, topic string, count int) (context.Context, map[string]string, func(err error, kind string))
	// Process begins a handler's call. It gets nsqd's id and the headers of each message.
	Process(ctx context.Context, topic, channel string, ids []string, headers []map[string]string, isBatch bool) (context.Context, func(err error, kind string))
}

func (c *Client) traceSend(ctx context.Context, topic string, messages []*outgoing, send func(context.Context) error) error {
	if c.tracing == nil || len(messages) == 0 {
		return send(ctx)
	}
	ctx, headers, end := c.tracing.Send(ctx, topic, len(messages))
	for _, m := range messages {
		maps.Copy(m.headers, headers)
	}
	return endAfter(ctx, send, end)
}

func (c *Client) traceProcess(ctx context.Context, messages []*Message, isBatch bool, handle func(context.Context) error) error {
	if c.tracing == nil {
		return handle(ctx)
	}
	ids, headers := make([]string, len(messages)), make([]map[string]string, len(messages))
	for i, m := range messages {
		ids[i], headers[i] = m.MessageID, m.Headers
	}
	ctx, end := c.tracing.Process(ctx, messages[0].Topic, messages[0].Channel, ids, headers, isBatch)
	return endAfter(ctx, handle, end)
}

func (c *Client) traced(handler Handler) Handler {
	return func(ctx context.Context, message *Message) error {
		return c.traceProcess(ctx, []*Message{message}, false, func(ctx context.Context) error { return handler(ctx, message) })
	}
}

func endAfter(ctx context.Context, call func(context.Context) error, end func(error, string)) (err error) {
	err = errors.New("the handler has panicked") // unless the call returns
	kind := "panic"
	defer func() {
		if errors.As(err, new(postponement)) {
			end(nil, "")
		} else {
			end(err, kind)
		}
	}()
	err = call(ctx)
	if kind = ""; errors.As(err, &rejection{}) {
		kind = "dead_letter"
	} else if failure, _ := errors.AsType[*Error](err); failure != nil {
		kind = failure.Code
	}
	return err
}
