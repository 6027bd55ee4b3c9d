package tsq

// nsqd validates settings. These checks add what it cannot know: Go's types, and the library's names.

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
)

// maxCheckedTopics limits the memory and the requests that checkEffects costs a client.
const maxCheckedTopics = 1000

const retryMeaning = `is the delay before a retry, such as "30s" or "1s..10m", and "0s" retries at once. ` +
	`For no retry give Attempts: 1, which is the setting max_attempts`

// otherNames has what to write for the names of other tools, and for options that are no settings.
// A key lists names in lower case and without separators.
var otherNames = map[string]string{
	"timeout timelimit softtimelimit jobtimeout tasktimeout deadline":        `the limit on a job's run time is "max_run_time", or MaxRunTime in AddOptions`,
	"attempts retries maxretry maxretries retrycount xdeliverylimit":         `write "max_attempts", which also counts the first run`,
	"backoff retrydelay retrytimeout retrybackoff defaultrequeuedelay":       `write "retry", such as "1s..10m"`,
	"concurrency workers maxworkers maxinflight prefetch prefetchcount qos":  "give Concurrency in WorkOptions",
	"msgtimeout visibilitytimeout lease":                                     "give Lease in Config; the library renews it while a handler runs",
	"ratelimit limiter limit":                                                `write "rate", such as "10/s"`,
	"unique uniquefor uniquettl uniqueopts dedupe deduplication":             `give each job an ID in AddOptions; "dedupe_for" is how long it stays taken`,
	"retention resultsexpirein removeoncomplete completedjobretentionperiod": `write "keep_finished" for records of jobs, or "retain_for" for a topic's history`,
	"resultbackend storeresults keepresult ignoreresult":                     "give KeepResults in QueueOptions",
	"priority strictpriority xmaxpriority":                                   `give Priority in AddOptions; a topic also needs "priorities"`,
	"delay processin processat scheduledat eta":                              "give Delay or At in AddOptions",
	"xmessagettl expiration expires":                                         `write "ttl", such as "1h"`,
	"xmaxlength maxlength":                                                   `write "max_depth"`,
	"xdeadletterexchange deadletter deadletterqueue dlq":                     `with "max_attempts", a channel keeps its own dead letters`,
	"durable persistent":                                                     `every topic is stored on disk; for more, write "durability", such as "synced"`,
	"ordered fifo":                                                           `write "order_by": "key", and give each job a Key`,
	"cron every periodic periodicjobs":                                       "give Schedules in QueueOptions",
}

func invalidSetting(format string, args ...any) error {
	return &Error{Code: CodeInvalidSetting, Detail: fmt.Sprintf(format, args...)}
}

// checkSettings takes settings whose names have underscores.
func (c *Client) checkSettings(settings Settings) error {
	for name, value := range settings {
		plain := " " + strings.ToLower(strings.ReplaceAll(name, "_", "")) + " "
		for names, advice := range otherNames {
			if strings.Contains(" "+names+" ", plain) {
				return invalidSetting("Settings has no %q: %s", name, advice)
			}
		}
		if _, err := json.Marshal(value); err != nil {
			return invalidSetting("%q in Settings must be a string, a number, a bool or a time.Duration, but is a %T", name, value)
		}
		if d, ok := durationOf(value); ok && isBare(d) {
			return invalidSetting("%q in Settings is %s", name, shown(d))
		}
	}
	if settings["max_attempts"] == any(false) {
		return invalidSetting(`"max_attempts" in Settings must be a number: 1 for no retry, or 0 for no limit`)
	}
	return c.checkRetrySetting(settings["retry"], settings["max_attempts"] != nil)
}

// checkRetrySetting catches a value that is meant to turn retries off, or to count them. nsqd reads
// false as "no delay", so a failing job would use all its attempts at once.
func (c *Client) checkRetrySetting(value any, hasAttempts bool) error {
	if _, isDuration := durationOf(value); isDuration || isNil(value) {
		return nil
	}
	encoded, _ := json.Marshal(value) // checkSettings has tried that
	text := strings.ToLower(strings.Trim(string(encoded), `" `))
	switch {
	case text == "off" || text == "0" || isFalse(text):
		c.warnIfRetryIsOff(text, hasAttempts)
	case !strings.ContainsFunc(text, unicode.IsDigit) || !strings.ContainsFunc(text, unicode.IsLetter):
		return invalidSetting("Retry cannot be %s: it %s", encoded, retryMeaning)
	}
	return nil
}

// isFalse has nsqd's words for false, apart from those that are also names for no delay.
func isFalse(text string) bool {
	return slices.Contains([]string{"false", "no", "f", "n"}, strings.ToLower(strings.TrimSpace(text)))
}

// warnIfRetryIsOff trusts a program that states its attempts to know that there will be retries.
func (c *Client) warnIfRetryIsOff(text string, hasAttempts bool) {
	if _, err := time.ParseDuration(text); !hasAttempts && (err != nil || text == "0") {
		c.warnOnce("a failed job or message is retried at once, since Retry "+retryMeaning, "retry", text)
	}
}

// checkEffects warns of an ID on a topic that has turned deduplication off. It asks nsqd after the
// first publish with one, since an operator or another program may have given the setting. The message
// is stored by then, so a failure here is no failure of the call.
func (c *Client) checkEffects(ctx context.Context, n *node, topic string, options *PublishOptions) {
	if options.ID == "" || c.checkCount.Load() >= maxCheckedTopics {
		return
	}
	if _, isChecked := c.checked.LoadOrStore(topic, true); isChecked {
		return
	}
	c.checkCount.Add(1)
	var view struct {
		Settings Settings `json:"settings"`
	}
	err := n.sendJSON(ctx, "GET", "/topic/settings", url.Values{"topic": {topic}}, nil, &view)
	if err == nil && areOff(view.Settings, "dedupe_by") {
		c.warnOnce("an ID drops no duplicate, because the topic has dedupe_by=off", "topic", topic)
	}
}

// areOff is false for a setting whose value is unknown.
func areOff(settings Settings, names ...string) bool {
	for _, name := range names {
		if text, _ := settings[name].(string); text != "off" && text != "no" {
			return false
		}
	}
	return true
}
