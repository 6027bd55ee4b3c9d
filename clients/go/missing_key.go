package tsq

import (
	"encoding/json"
	"strconv"
	"strings"
)

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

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
		if path, isPointer := strings.CutPrefix(source, "json:/"); isPointer && !hasKeyAt(path, job.body) {
			c.warnOnce("a job's data has no string or number at the path of "+name+", which therefore does not apply to that job; "+
				"the path starts at the data, and has the names of the fields in JSON", "topic", topic, "path", source)
		}
	}
}

// hasKeyAt takes a JSON pointer without its first slash.
func hasKeyAt(path string, body []byte) bool {
	var value any
	if json.Unmarshal(body, &value) != nil {
		return false
	}
	for _, token := range strings.Split(path, "/") {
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
