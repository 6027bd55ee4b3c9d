package tsqtest

// What makes two messages with one id the same work.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"math/big"
	"reflect"
	"slices"
	"strconv"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// A content is what nsqd compares.
type content struct {
	Data      any
	Name, Key string
	Children  []content
}

// A number is the exact value of a JSON number.
type number string

func contentOf(m message, children []call) content {
	own := content{Data: valueOf(slices.Concat(m.Bytes, []byte(m.Body))), Name: m.Headers["name"], Key: cmp.Or(m.Key, m.Headers["##key"])}
	if children != nil {
		own.Children = []content{}
	}
	for _, c := range children {
		child := message{Body: c.Body}
		_ = json.Unmarshal([]byte(cmp.Or(c.HeadersJSON, "{}")), &child.Headers) // the library has encoded it
		own.Children = append(own.Children, contentOf(child, nil))
	}
	return own
}

// valueOf makes all spellings of a JSON value equal. Any other body stays as it is.
func valueOf(body []byte) any {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(body))
	if decoder.UseNumber(); !json.Valid(body) || decoder.Decode(&value) != nil {
		return body
	}
	return withExactNumbers(value)
}

func withExactNumbers(value any) any {
	switch value := value.(type) {
	case json.Number:
		if exact, ok := new(big.Rat).SetString(string(value)); ok {
			return number(exact.RatString())
		}
	case []any:
		for i, item := range value {
			value[i] = withExactNumbers(item)
		}
	case map[string]any:
		for name, member := range value {
			value[name] = withExactNumbers(member)
		}
	}
	return value
}

// hasOtherDueTime is false for a retry, which states either the same time again, or a time that is as far ahead.
func hasOtherDueTime(own, earlier tsq.Headers) bool {
	due, ahead, isStated := dueTimeIn(own)
	heldDue, heldAhead, isHeldStated := dueTimeIn(earlier)
	distance := func(a, b int64) int64 { return max(a-b, b-a) }
	apart := min(distance(due, heldDue), distance(ahead, max(heldAhead, 0)))
	if ahead <= 0 { // this means "at once", which also suits a holder that is due by then
		apart = min(heldAhead, heldDue-(due-ahead))
	}
	return isStated && isHeldStated && apart > time.Minute.Milliseconds()
}

func dueTimeIn(headers tsq.Headers) (due, ahead int64, isStated bool) {
	due, dueErr := strconv.ParseInt(headers["##due"], 10, 64)
	ahead, aheadErr := strconv.ParseInt(headers["##due_in"], 10, 64)
	return due, ahead, dueErr == nil && aheadErr == nil
}

// statusOfRepeat says what becomes of a message whose id the earlier one holds.
func statusOfRepeat(earlier *job, m message, own content) tsq.AddStatus {
	source, isStated := earlier.topic.settings["dedupe_by"]
	skips := m.Headers["##skip_if_taken"] == "true" || m.Headers["##reuse"] == "true" || isStated && source != "id"
	if skips || reflect.DeepEqual(earlier.content, own) && !hasOtherDueTime(m.Headers, earlier.Headers) {
		return tsq.StatusDuplicate
	}
	return tsq.StatusTaken
}
