package tsq

// Whether a queue has a use for a job's key, and whether a job lacks the key that its queue uses.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// keyUse is what the latest declaration has shown. Before the first, no field is set.
type keyUse struct {
	isUsed, isIgnored atomic.Bool
	hasAsked          atomic.Bool  // whether a transaction has tried to find out
	orderBy           atomic.Value // that setting, as a string
}

func (k *keyUse) learn(settings Settings) {
	isIgnored := areOff(settings, "order_by", "fair_by")
	k.isIgnored.Store(isIgnored)
	k.isUsed.Store(!isIgnored)
	orderBy, _ := settings["order_by"].(string)
	k.orderBy.Store(orderBy)
}

func hasOwnKey(jobs []*outgoing) bool {
	return slices.ContainsFunc(jobs, func(job *outgoing) bool { return job.hasOwnKey })
}

// checkKeys refuses jobs with a key that the queue has no use for.
func (q *Queue[T]) checkKeys(ctx context.Context, jobs ...*outgoing) error {
	if q.keys.isUsed.Load() || !hasOwnKey(withChildren(jobs)) {
		return nil
	}
	if err := q.readKeyUse(ctx); err != nil {
		return err
	}
	return q.uselessKey()
}

// checkKeysInTx is the same for a call that must also work while nsqd is down, and then not wait each time.
func (q *Queue[T]) checkKeysInTx(ctx context.Context, jobs []*outgoing) error {
	if q.keys.isUsed.Load() || !hasOwnKey(withChildren(jobs)) {
		return nil
	}
	isStated := func(name string) bool { return q.wanted.Settings[name] != nil && !areOff(q.wanted.Settings, name) }
	if !q.keys.isIgnored.Load() && (isStated("order_by") || isStated("fair_by") || q.keys.hasAsked.Load()) {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, q.client.requestTimeout)
	defer cancel()
	_ = q.readKeyUse(limited) // the declaration in the background reports a failure
	q.keys.hasAsked.Store(true)
	return q.uselessKey()
}

func (q *Queue[T]) readKeyUse(ctx context.Context) error {
	return q.client.call(ctx, nil, q.whileDeclared(func(ctx context.Context, n *node) error {
		if !q.keys.isIgnored.Load() {
			return nil
		}
		// An operator may have changed the settings since.
		reply, err := q.client.declare(ctx, n, channelQuery(q.topic, q.channel), declaration{})
		if err == nil {
			q.keys.learn(reply.Settings)
		}
		return err
	}))
}

func (q *Queue[T]) uselessKey() error {
	if !q.keys.isIgnored.Load() {
		return nil
	}
	return fmt.Errorf(`tsq: Key orders nothing, since the queue %s has no order_by or fair_by; `+
		`give it OrderBy: "key" in QueueOptions. To store a job once, give it an ID`, q.topic)
}

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

// fieldSeparators marks the commas between a setting's fields, since a path may have commas too.
var fieldSeparators = strings.NewReplacer(",json:", "\x00json:", ",header:", "\x00header:")

// warnOfMissingKey reports a job that lacks the value by which its queue orders or shares out jobs.
// It is called for one job after each declaration, so that later adds cost nothing. A mistyped path
// misses that job too, and nsqd reports a path that stops matching later.
func (c *Client) warnOfMissingKey(topic string, settings Settings, job *outgoing) {
	if job.key != "" {
		return
	}
	for _, name := range []string{"order_by", "fair_by"} {
		source, _ := settings[name].(string)
		if source == "key" && (hasKeyAt("key", job.body) || hasKeyAt("Key", job.body)) {
			c.warnOnce(name+` "key" reads Key in AddOptions, and not the data; give that, or a path such as "json:/key"`, "topic", topic)
		}
		for field := range strings.SplitSeq(fieldSeparators.Replace(source), "\x00") {
			if path, isPointer := strings.CutPrefix(field, "json:/"); isPointer && !hasKeyAt(path, job.body) {
				c.warnOnce("a job's data has no string or number at the path of "+name+", which therefore does not apply to that job; "+
					"the path starts at the data, and has the names of the fields in JSON", "topic", topic, "path", field)
			}
		}
	}
}

// hasKeyAt takes a JSON pointer without its first slash.
func hasKeyAt(path string, body []byte) bool {
	var value any
	if json.Unmarshal(withoutByteOrderMark(body), &value) != nil {
		return false
	}
	for token := range strings.SplitSeq(path, "/") {
		switch parent := value.(type) {
		case map[string]any:
			value = parent[pointerEscapes.Replace(token)]
		case []any:
			index, err := strconv.Atoi(token)
			if err != nil || index < 0 || index >= len(parent) {
				return false
			}
			value = parent[index]
		default:
			return false
		}
	}
	switch value.(type) {
	case string, float64:
		return true
	}
	return false
}
