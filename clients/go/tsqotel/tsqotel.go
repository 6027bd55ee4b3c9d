// Package tsqotel gives tsq's publishes and handlers OpenTelemetry spans, by the conventions for messaging.
// It is a module of its own, so that the library has no dependencies.
//
//	client, err := tsq.NewClient(tsq.Config{Tracing: tsqotel.Tracing{}})
package tsqotel

import (
	"cmp"
	"context"
	"fmt"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// maxContextBytes is low because headers travel in the URL, which nginx limits to 8 KiB by default.
const maxContextBytes = 2048

// Tracing is the value of tsq's Config.Tracing. The zero value uses the global provider. The trace
// context travels in headers, in the format of the global propagator, which the program must set.
type Tracing struct {
	// Parent makes a handler's span a child of its message's send span. By default it starts a new
	// trace that links to that span. The span of a batch always uses links.
	Parent bool
	// Provider replaces the global one.
	Provider trace.TracerProvider
}

// Send is for the library to call.
func (t Tracing) Send(ctx context.Context, topic string, count int) (context.Context, map[string]string, func(error, string)) {
	ctx, end := t.start(ctx, "send", topic, count, count > 1, trace.WithSpanKind(trace.SpanKindProducer))
	headers := propagation.MapCarrier{}
	otel.GetTextMapPropagator().Inject(ctx, headers)
	if isTooLong(headers) {
		delete(headers, "baggage")
	}
	if isTooLong(headers) {
		clear(headers)
	}
	return ctx, headers, end
}

// Process is for the library to call.
func (t Tracing) Process(ctx context.Context, topic, channel string, ids []string, headers []map[string]string, isBatch bool) (context.Context, func(error, string)) {
	options := []trace.SpanStartOption{
		trace.WithSpanKind(trace.SpanKindConsumer),
		trace.WithAttributes(attribute.String("messaging.consumer.group.name", channel)),
	}
	// The span that was active when the consumer started is no parent: its trace never ends.
	ambient := trace.ContextWithSpanContext(ctx, trace.SpanContext{})
	parent := ambient
	for i := range ids {
		id := attribute.String("messaging.message.id", ids[i])
		sent := otel.GetTextMapPropagator().Extract(ambient, propagation.MapCarrier(headers[i]))
		if link := trace.LinkFromContext(sent, id); link.SpanContext.IsValid() {
			options = append(options, trace.WithLinks(link))
		}
		if !isBatch {
			parent, options = sent, append(options, trace.WithAttributes(id))
		}
	}
	if !t.Parent {
		options = append(options, trace.WithNewRoot())
	}
	return t.start(parent, "process", topic, len(ids), isBatch, options...)
}

func (t Tracing) start(ctx context.Context, operation, topic string, count int, isBatch bool, options ...trace.SpanStartOption) (context.Context, func(error, string)) {
	attributes := []attribute.KeyValue{
		attribute.String("messaging.system", "nsq"),
		attribute.String("messaging.operation.name", operation),
		attribute.String("messaging.operation.type", operation),
		attribute.String("messaging.destination.name", topic),
	}
	if isBatch {
		attributes = append(attributes, attribute.Int("messaging.batch.message_count", count))
	}
	provider := t.Provider
	if provider == nil {
		provider = otel.GetTracerProvider()
	}
	ctx, span := provider.Tracer("tsq").Start(ctx, operation+" "+topic, append(options, trace.WithAttributes(attributes...))...)
	return ctx, func(err error, kind string) {
		if err != nil {
			span.SetAttributes(attribute.String("error.type", cmp.Or(kind, fmt.Sprintf("%T", err))))
			span.RecordError(err)
			span.SetStatus(codes.Error, err.Error())
		}
		span.End()
	}
}

func isTooLong(headers map[string]string) bool {
	size := 0
	for _, value := range headers {
		size += len(value)
	}
	return size > maxContextBytes
}
