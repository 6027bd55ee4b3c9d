package tsq

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	minRetry = 10 * time.Millisecond
	maxRetry = 3650 * 24 * time.Hour
)

var leadingDays = regexp.MustCompile(`^\d+d`)

// Settings are settings of a topic and a channel by name, such as "max_attempts".
// A duration is a [time.Duration], or a string with a unit such as "7d". A nil value restores
// the default, which omitting a setting does not.
//
// A queue's "rate" is the most jobs that start in a period, in the whole queue. With "rate_scope"
// set to "node", it applies to each nsqd instead.
type Settings map[string]any

// MarshalJSON gives each [time.Duration] a unit, since nsqd reads a number as milliseconds.
func (s Settings) MarshalJSON() ([]byte, error) {
	values := make(map[string]any, len(s))
	for name, value := range s {
		if d, ok := durationOf(value); ok && (d != 0 || name == "retry") {
			value = formatDuration(d)
		}
		if text, ok := value.(string); ok && name == "retry" {
			value = retryRange(text)
		}
		values[name] = value
	}
	return json.Marshal(values)
}

func durationOf(value any) (time.Duration, bool) {
	if pointer, ok := value.(*time.Duration); ok && pointer != nil {
		return *pointer, true // as from flag.Duration
	}
	d, ok := value.(time.Duration)
	return d, ok
}

// withUnderscores returns a copy with one spelling of each name, since nsqd also takes hyphens.
func withUnderscores(settings Settings) Settings {
	result := make(Settings, len(settings))
	for name, value := range settings {
		result[strings.ReplaceAll(name, "-", "_")] = value
	}
	return result
}

// withoutZeros removes the values that stand for omitted options.
func withoutZeros(settings Settings) Settings {
	maps.DeleteFunc(settings, func(_ string, value any) bool {
		return value == 0 || value == false || value == "" || value == time.Duration(0)
	})
	return settings
}

// formatDuration rounds up to whole milliseconds.
func formatDuration(d time.Duration) string {
	return strconv.FormatInt(wholeMilliseconds(d), 10) + "ms"
}

func wholeMilliseconds(d time.Duration) int64 {
	if d%time.Millisecond > 0 {
		return d.Milliseconds() + 1
	}
	return d.Milliseconds()
}

// parseDuration also takes days, as nsqd does.
func parseDuration(text string) (time.Duration, error) {
	return time.ParseDuration(leadingDays.ReplaceAllStringFunc(strings.TrimSpace(text), func(days string) string {
		count, _ := strconv.ParseInt(strings.TrimSuffix(days, "d"), 10, 32) // too many overflow below too
		return fmt.Sprint(24*count, "h")
	}))
}

// retryRange turns a fixed delay into the range that nsqd takes, and leaves any other text as it is.
func retryRange(text string) string {
	switch d, err := parseDuration(text); {
	case err != nil:
		return text
	case d == 0:
		return "off"
	default:
		return formatDuration(d) + ".." + formatDuration(d)
	}
}

func checkRetry(text string) error {
	first, last, _ := strings.Cut(retryRange(text), "..")
	shortest, _ := parseDuration(first) // 0 if it is invalid
	longest, _ := parseDuration(last)
	if retryRange(text) == "off" || minRetry <= shortest && shortest <= longest && longest <= maxRetry {
		return nil
	}
	return fmt.Errorf("tsq: Retry cannot be %q: from 10ms, it %s", text, retryMeaning)
}
