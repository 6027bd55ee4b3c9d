package tsq

// The names of topics and channels, and what those that other brokers take are here.

import (
	"fmt"
	"regexp"
	"strings"
)

const nameRule = `a name has 1 to 64 letters, digits, ".", "_" or "-"`

var validName = regexp.MustCompile(`^[.\w-]+(#ephemeral)?$`)

// explainName adds the name to nsqd's refusal of it, and what to write instead.
func explainName(err error, topic, channel string) error {
	switch {
	case hasCode(err, "INVALID_TOPIC", "INVALID_ARG_TOPIC", "MISSING_ARG_TOPIC"):
		asError(err).Detail += fmt.Sprintf(": the topic or queue is named %.80q%s", topic, topicAdvice(topic))
	case hasCode(err, "INVALID_CHANNEL", "INVALID_ARG_CHANNEL", "MISSING_ARG_CHANNEL"):
		asError(err).Detail += fmt.Sprintf(": the channel is named %.80q%s", channel, channelAdvice(channel))
	}
	return err
}

const filterAdvice = `publish to one topic with a Name, and declare a channel with Settings{"filter": "name in orders.*"}`

func isPattern(name string) bool {
	return strings.ContainsAny(strings.TrimSuffix(name, "#ephemeral"), "*#>+^")
}

func topicAdvice(name string) string {
	switch {
	case name == "":
		return `; there is no default, so give a name such as "mail"`
	case isPattern(name):
		return "; there are no wildcards, so " + filterAdvice
	case strings.Contains(name, ","):
		return "; a worker has one, so run a Work or Consume for each, in its own goroutine"
	case strings.Contains(name, ":"):
		return `; write "." for ":", or give the kind of job as its Name, which may be any text`
	}
	return ""
}

func channelAdvice(name string) string {
	switch {
	case name == "":
		return `; name it after the service that consumes it, such as "billing", since each channel gets every message. ` +
			`A topic alone needs no Declare: Publish creates it, and "tsq topic set" gives it settings`
	case isPattern(name):
		return "; a channel's name selects no messages, so " + filterAdvice
	}
	return ""
}
