package tsq

import (
	"context"
	"fmt"
	"net/url"
)

const (
	defaultMaxMessageBytes = 1 << 20
	// outboxHeaderBytes is room for the headers that the outbox and its relay add, such as a token.
	outboxHeaderBytes = 128
)

// checkRowSizes refuses a message that nsqd would refuse only after its transaction has committed. It
// asks nsqd for its --max-msg-size only if a message exceeds the default.
func (c *Client) checkRowSizes(ctx context.Context, messages []*outgoing) error {
	var size int64
	for _, m := range messages {
		size = max(size, int64(len(m.body)+len(m.id)+len(m.key)+len(m.headers.encode())+outboxHeaderBytes))
	}
	limit := c.maxMessageBytes.Load()
	if limit == 0 {
		limit = defaultMaxMessageBytes
	}
	if size <= limit {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, c.requestTimeout)
	defer cancel()
	var info struct {
		MaxMessageBytes int64 `json:"max_msg_size"`
	}
	err := c.call(limited, nil, func(ctx context.Context, n *node) error {
		return n.sendJSON(ctx, "GET", "/info", url.Values{"limits": {"true"}}, nil, &info)
	})
	source := "unless nsqd says otherwise, which it has not"
	if err == nil && info.MaxMessageBytes > 0 {
		limit, source = info.MaxMessageBytes, "in nsqd"
		c.maxMessageBytes.Store(limit)
	}
	if size <= limit {
		return nil
	}
	detail := fmt.Sprintf("a message has about %d bytes with its headers, and --max-msg-size is %d %s", size, limit, source)
	return &Error{Code: CodeMessageTooBig, Detail: detail}
}
