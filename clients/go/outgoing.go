package tsq

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"
)

const (
	maxIDBytes  = 256 // also of a key
	maxPriority = 1 << 21
)

// optionForHeader has the headers by which other brokers take what is an option here.
var optionForHeader = map[string]string{
	"x-delay": "Delay", "##delay": "Delay", "x-priority": "Priority", "x-deduplication-header": "ID",
	"x-max-retries": "Attempts", "##attempts": "Attempts", "##timeout": "MaxRunTime",
	"x-message-ttl": `the header "##ttl", in milliseconds`,
}

// An outgoing message has had its options checked, and turned into what nsqd reads.
type outgoing struct {
	id, key    string
	hasOwnID   bool
	hasOwnKey  bool // false for a key from forwarded headers
	body       []byte
	headers    Headers
	wait       time.Duration
	at         time.Time
	replace    Replace
	maxRunTime time.Duration
	children   []*outgoing     // nil without the option
	options    *PublishOptions // of an event
	hasShared  bool            // whether an attempt has shared its request; see sharer
	status     AddStatus       // set once it is stored
}

func (c *Client) checkOptions(options *PublishOptions) error {
	switch {
	case !options.At.IsZero() && options.Delay != 0:
		return errors.New("tsq: give either Delay or At")
	case options.Attempts < 0 || options.Attempts > math.MaxUint16:
		return fmt.Errorf("tsq: Attempts must be from 1, for no retry, to %d, but is %d", math.MaxUint16, options.Attempts)
	case options.MaxRunTime != 0 && (options.MaxRunTime < minRunTime || options.MaxRunTime > maxRunTime):
		return fmt.Errorf("tsq: MaxRunTime must be from 1s to 7 days, but is %s", shown(options.MaxRunTime))
	case options.SkipIfTaken && options.ID == "":
		return errors.New("tsq: SkipIfTaken needs an ID")
	case options.SkipIfTaken && options.Replace != "":
		return errors.New("tsq: give either SkipIfTaken or Replace")
	// Its bytes would be replaced, so that different ids could become the same.
	case !utf8.ValidString(options.ID):
		return fmt.Errorf("tsq: ID must be text in UTF-8, but is %.64q; encode bytes with hex.EncodeToString", options.ID)
	case !utf8.ValidString(options.Key) || !utf8.ValidString(options.Name):
		return errors.New("tsq: Key and Name must be text in UTF-8; encode bytes with hex.EncodeToString")
	case options.Priority < -maxPriority || options.Priority > maxPriority:
		return fmt.Errorf("tsq: Priority must be from %d, which runs first, to %d, but is %d", -maxPriority, maxPriority, options.Priority)
	}
	c.warnIfBare("Delay", options.Delay)
	c.warnIfFarOff(options)
	for name, value := range options.Headers {
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			return fmt.Errorf("tsq: %.64q in Headers must be text in UTF-8; encode bytes with hex.EncodeToString", name)
		}
		if name == "##priority" || name == "##max_attempts" {
			if _, err := strconv.ParseFloat(value, 64); err != nil {
				return fmt.Errorf("tsq: %q in Headers must be an integer, but is %.64q; use Priority or Attempts", name, value)
			}
		}
		if option := optionForHeader[strings.ToLower(name)]; option != "" {
			c.warnOnce(fmt.Sprintf("nsqd does not act on %q in Headers; use %s", strings.ToLower(name), option))
		}
	}
	return nil
}

func (c *Client) newOutgoing(body []byte, options PublishOptions) (*outgoing, error) {
	if err := c.checkOptions(&options); err != nil {
		return nil, err
	}
	m := &outgoing{
		id: options.ID, key: options.Key, hasOwnID: options.ID != "", hasOwnKey: options.Key != "", body: body, headers: Headers{},
		wait: options.Delay, at: options.At, replace: options.Replace, maxRunTime: options.MaxRunTime,
	}
	if !m.hasOwnID {
		m.id = randomID()
	}
	maps.Copy(m.headers, options.Headers)
	// Headers that are copied from a received message include its id and its key.
	if m.key == "" {
		m.key = m.headers["##key"]
	}
	delete(m.headers, "##key")
	delete(m.headers, "##id")
	// A time that has passed is sent too, since nsqd compares it with that of the id's holder.
	if !m.at.IsZero() {
		m.headers["##due"] = strconv.FormatInt(m.at.UnixMilli(), 10)
		m.headers["##due_in"] = strconv.FormatInt(m.at.UnixMilli()-time.Now().UnixMilli(), 10)
	}
	if options.Name != "" {
		m.headers["name"] = options.Name
	}
	if options.SkipIfTaken {
		m.headers[skipHeader] = "true"
	}
	if options.Priority != 0 {
		m.headers["##priority"] = strconv.Itoa(options.Priority)
	}
	if options.Attempts != 0 {
		m.headers["##max_attempts"] = strconv.Itoa(options.Attempts)
	}
	if options.Retry != "" {
		// nsqd would accept the message, and ignore an invalid header.
		if err := checkRetry(options.Retry); err != nil {
			return nil, err
		}
		if m.headers["##retry"] = retryRange(options.Retry); m.headers["##retry"] == "off" {
			c.warnIfRetryIsOff(strings.TrimSpace(options.Retry), options.Attempts != 0)
		}
	}
	if options.MaxRunTime != 0 {
		m.headers[runTimeHeader] = formatDuration(options.MaxRunTime)
	}
	return m, nil
}

// newEvent is for Publish. A job's random id is how the job is found, so it has no such mark.
func (c *Client) newEvent(body []byte, options PublishOptions) (*outgoing, error) {
	m, err := c.newOutgoing(body, options)
	if err != nil {
		return nil, err
	}
	if m.options = &options; !m.hasOwnID {
		m.id = fallbackID()
	}
	return m, nil
}

// fallbackID returns a random UUID of the form that nsqd ranks below an id in the body: it has
// version 8, and ends with "tsq" and a zero byte.
func fallbackID() string {
	id := randomID()
	return id[:8] + "-" + id[8:12] + "-8" + id[12:15] + "-8" + id[15:18] + "-" + id[18:22] + "74737100"
}

// isCall reports whether it is sent as a job call, which is no part of a batch.
func (m *outgoing) isCall() bool { return m.replace != "" || m.children != nil }

func (m *outgoing) delay() time.Duration {
	if m.at.IsZero() {
		return m.wait
	}
	return time.Until(m.at)
}

// size is about the length of its JSON, without escapes.
func (m *outgoing) size() int {
	const punctuation = 8
	size := len(m.body) + len(m.id) + len(m.key)
	for name, value := range m.headers {
		size += len(name) + len(value) + punctuation
	}
	return size
}

// publishQuery returns the parameters of /pub.
func (m *outgoing) publishQuery(topic string) url.Values {
	query := url.Values{"topic": {topic}, "id": {m.id}}
	if m.key != "" {
		query.Set("key", m.key)
	}
	if delay := m.delay(); delay > 0 {
		query.Set("defer", formatDuration(delay))
	}
	if len(m.headers) > 0 {
		query.Set("headers_json", m.headers.encode())
	}
	return query
}

// confirm sets the status. With mayBeOwn, a duplicate may be of an earlier attempt of the same call.
func (m *outgoing) confirm(result batchResult, mayBeOwn bool) {
	switch {
	case result.Taken:
		m.status = StatusTaken
	case result.Duplicate && !mayBeOwn:
		m.status = StatusDuplicate
	default:
		m.status = StatusAdded
	}
}

// confirmJob is for an add. A random id can only have been stored by an earlier attempt of the same call.
func (m *outgoing) confirmJob(result batchResult) { m.confirm(result, !m.hasOwnID) }

func (m *outgoing) result() Added {
	return Added{ID: m.id, Duplicate: m.status == StatusDuplicate, Status: m.status}
}

func (h Headers) encode() string {
	text, _ := json.Marshal(h) // strings cannot fail
	return string(text)
}

// settingForHeader has the headers that nsqd reads only with a setting.
var settingForHeader = map[string]string{
	"##priority":     "priorities",
	"##max_attempts": "message_retries",
	"##retry":        "message_retries",
}

// settingsFor returns the settings without which nsqd would ignore some option of these jobs.
func settingsFor(jobs ...*outgoing) (settings []string) {
	for _, job := range withChildren(jobs) {
		settings = withSettingsFor(job.headers, settings)
	}
	return settings
}

func withSettingsFor(headers Headers, settings []string) []string {
	for header := range headers {
		if setting := settingForHeader[header]; setting != "" && !slices.Contains(settings, setting) {
			settings = append(settings, setting)
		}
	}
	return settings
}
