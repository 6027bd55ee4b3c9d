package tsqtest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

const (
	// pollTime is how long a /receive waits, so that a worker stops at once.
	pollTime        = time.Millisecond
	defaultAttempts = 5
	maxRunTime      = 7 * 24 * time.Hour
	// messageIDTime is how long the id of a message stays taken, on a topic that is no queue.
	messageIDTime = 5 * time.Minute
)

// settingFor has the setting without which nsqd refuses an event with a header.
var settingFor = map[string]string{"##priority": "priorities", "##max_attempts": "message_retries", "##retry": "message_retries"}

type object = map[string]any

// A refusal is the body of an error response.
type refusal struct {
	Message string `json:"message"`
	Detail  string `json:"detail"`
}

// takenIDs is the body of the response to a publish with an id that belongs to other content.
type takenIDs struct {
	Message  string   `json:"message"`
	Messages []object `json:"messages"`
}

type message struct {
	ID, Key, Body, Defer string
	Headers              tsq.Headers
	Bytes                []byte `json:"body_base64"`
}

// fields are those of all routes' JSON bodies.
type fields struct {
	message
	watchRequest
	Messages                             []message
	Settings, Defaults                   object
	Topic, Channel, Delay, Reason, Error string
	Calls                                []call
	Schedules                            map[string]struct{ Key string }
	Max                                  int
	Finish, Tokens                       []entry
}

// RoundTrip serves the requests that the library sends.
func (s *Server) RoundTrip(request *http.Request) (*http.Response, error) {
	if s == nil || request == nil || request.URL == nil || request.Body == nil {
		return nil, errors.New("tsqtest: RoundTrip needs a server from NewServer, and a request of the library")
	}
	defer request.Body.Close()
	body, err := io.ReadAll(request.Body)
	if err != nil {
		return nil, err
	}
	path, query := request.URL.Path, request.URL.Query()
	given := fields{ID: query.Get("id"), Key: query.Get("key"), Defer: query.Get("defer")}
	if path == "/pub" {
		given.Body = string(body)
		err = json.Unmarshal([]byte(cmp.Or(query.Get("headers_json"), "{}")), &given.Headers)
	} else if len(body) > 0 {
		err = json.Unmarshal(body, &given)
	}
	if err != nil {
		return nil, err
	}
	if path == "/receive" {
		time.Sleep(pollTime)
	}
	// The reply is encoded without the lock, so it must share no map that changes.
	var reply any
	if path == "/watch" {
		reply = s.watch(request.Context(), given.watchRequest)
	} else {
		reply = s.serve(path, query, given)
	}
	status := http.StatusOK
	switch reply.(type) {
	case refusal:
		status = http.StatusBadRequest
	case takenIDs:
		status = http.StatusConflict
	}
	body, isEncoded := reply.([]byte)
	if !isEncoded {
		body, _ = json.Marshal(reply) // it has only plain values
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(bytes.NewReader(body)), Request: request}, nil
}

func (s *Server) serve(path string, query url.Values, given fields) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.topic(cmp.Or(query.Get("topic"), given.Topic))
	hasKey := given.Key != "" || slices.ContainsFunc(given.Messages, func(m message) bool { return m.Key != "" })
	if hasKey && !query.Has("declared") && !t.statesOrder && t.settings["fair_by"] != "key" {
		return refusal{"KEY_UNUSED", "the key orders nothing, because the topic has no order_by; declare it with order_by=key"}
	}
	if query.Has("durable") && !query.Has("declared") {
		for _, m := range append([]message{given.message}, given.Messages...) {
			for header, setting := range settingFor {
				if m.Headers[header] != "" && t.settings[setting] == nil {
					return refusal{"OPTION_UNUSED", "an option has no effect, because the topic lacks the setting " + setting + "; declare it"}
				}
			}
		}
	}
	switch path {
	case "/info":
		return object{"features": []string{"calls", "results"}}
	case "/delivering":
		return []byte("OK")
	case "/channel/declare":
		takesKeys := t.statesOrder || given.Settings["order_by"] != nil || cmp.Or(given.Settings["fair_by"], t.settings["fair_by"]) == "key"
		for name, schedule := range given.Schedules {
			if schedule.Key != "" && !takesKeys {
				return refusal{tsq.CodeInvalidSchedule, "the key of schedule " + name + " orders nothing, because the topic has no order_by; omit the key, or give the queue order_by=key"}
			}
		}
		if query.Has("queue") {
			t.queueChannel = query.Get("channel")
		}
		if count, err := strconv.Atoi(fmt.Sprint(given.Settings["max_attempts"])); err == nil {
			t.maxAttempts = count
		}
		if until, isGiven := given.Settings["hold_until"]; isGiven {
			s.hold(t, until, query.Get("hold_for"))
			delete(given.Settings, "hold_until") // the library would compare it with the real clock
		}
		t.statesOrder = t.statesOrder || given.Settings["order_by"] != nil
		maps.Copy(t.settings, given.Defaults)
		maps.Copy(t.settings, given.Settings)
		return object{"settings": maps.Clone(t.settings), "durability": "memory", "limits": object{"max_own_run_time": maxRunTime.Milliseconds()}}
	case "/pub":
		switch s.add(t, given.message) {
		case tsq.StatusDuplicate:
			return []byte("OK")
		case tsq.StatusTaken:
			return takenIDs{Message: tsq.CodeIDTaken}
		}
		return []byte(t.jobs[len(t.jobs)-1].messageID)
	case "/pub/batch":
		var results []object
		hasTaken := false
		for _, m := range given.Messages {
			status := s.add(t, m)
			hasTaken = hasTaken || status == tsq.StatusTaken
			results = append(results, object{"duplicate": status == tsq.StatusDuplicate, "taken": status == tsq.StatusTaken})
		}
		if hasTaken {
			return takenIDs{tsq.CodeIDTaken, results}
		}
		return object{"results": results}
	case "/calls":
		replies := make([]object, len(given.Calls))
		for i, c := range given.Calls {
			replies[i] = s.answer(c)
		}
		return object{"replies": replies}
	case "/channel/create":
		return []byte{} // a channel always begins with the topic's first message
	case "/channel/pause", "/channel/unpause":
		t.isPaused = path == "/channel/pause"
		return []byte{}
	case "/receive":
		if t.consumed = cmp.Or(t.consumed, given.Channel); t.consumed != given.Channel {
			return refusal{"UNSUPPORTED_ARG", "tsqtest lets only one channel of a topic be consumed; use a Broker"}
		}
		results := s.respond("/finish", fields{Tokens: given.Finish})
		return object{
			"results": results, "messages": s.deliver(t, given.Max), "keeps_results": t.keepsResults(), "max_attempts": cmp.Or(t.maxAttempts, defaultAttempts),
		}
	case "/finish", "/extend", "/progress", "/requeue", "/postpone", "/reject":
		return object{"results": s.respond(path, given)}
	}
	return refusal{"NOT_FOUND", "tsqtest does not have this route"}
}

// hold lets the longest hold win. A value that is not a time ends it.
func (s *Server) hold(t *topic, until any, duration string) {
	end, err := time.Parse(time.RFC3339, fmt.Sprint(until))
	if err != nil {
		t.heldUntil = 0
		return
	}
	left, err := time.ParseDuration(duration)
	if err != nil {
		left = time.Until(end)
	}
	t.heldUntil = max(t.heldUntil, s.now+left)
}

func (s *Server) add(t *topic, m message) tsq.AddStatus { return s.addAs(t, m, contentOf(m, nil)) }

// addAs stores a message with this content, unless its id is taken.
func (s *Server) addAs(t *topic, m message, own content) tsq.AddStatus {
	if earlier := t.latest[m.ID]; earlier != nil && s.isIDTaken(earlier, m) {
		return statusOfRepeat(earlier, m, own)
	}
	headers := tsq.Headers{"##id": m.ID}
	if maps.Copy(headers, m.Headers); m.Key != "" {
		headers["##key"] = m.Key
	}
	j := &job{topic: t, content: own, added: s.now, published: time.Now(), messageID: fmt.Sprintf("%016x", len(t.jobs)+1)}
	j.Message, j.Name = tsq.Message{ID: m.ID, Key: m.Key, Headers: headers, Body: append(m.Bytes, m.Body...)}, headers["name"]
	j.priority, _ = strconv.Atoi(headers["##priority"]) // each is 0 without its header
	j.maxAttempts, _ = strconv.Atoi(headers["##max_attempts"])
	j.MaxRunTime, _ = time.ParseDuration(headers["##max_run_time"])
	s.enqueue(j, m.Defer)
	t.jobs, t.latest[m.ID] = append(t.jobs, j), j
	return tsq.StatusAdded
}

func (s *Server) isIDTaken(earlier *job, m message) bool {
	if earlier.State == tsq.Running && earlier.isStopping {
		return false // the new job waits for that run
	}
	if earlier.topic.queueChannel != "" {
		return m.Headers["##reuse"] == "" || earlier.hasNotStarted() || earlier.State == tsq.Running
	}
	source := earlier.topic.settings["dedupe_by"]
	return source != "off" && source != false && source != "body" && s.now-earlier.added < messageIDTime
}

func (s *Server) enqueue(j *job, delay string) {
	j.State = tsq.Waiting
	if d, _ := time.ParseDuration(delay); d > 0 {
		j.State, j.Delay, j.due = tsq.Delayed, d, s.now+d
	}
}

func (s *Server) end(j *job, state tsq.State) {
	s.endings++
	j.State, j.ended, j.endNumber = state, s.now, s.endings
	s.endFamily(j)
}

func (s *Server) deliver(t *topic, count int) (messages []object) {
	if t.isPaused || t.heldUntil > s.now {
		return nil
	}
	isRunning := map[string]bool{} // by id, for a replacement that waits for a run
	var waiting []*job
	for _, j := range t.jobs {
		if j.State == tsq.Running {
			isRunning[j.ID] = true
		} else if j.State == tsq.Waiting && !isRunning[j.ID] && s.judgeChildren(j) {
			waiting = append(waiting, j)
		}
	}
	slices.SortStableFunc(waiting, func(a, b *job) int { return cmp.Compare(a.priority, b.priority) })
	for _, j := range waiting[:min(count, len(waiting))] {
		s.deliveries++
		token := strconv.Itoa(s.deliveries)
		s.leases[token], j.State, j.Progress = j, tsq.Running, ""
		j.Attempts++
		messages = append(messages, object{
			"token": token, "id": j.messageID, "published_ms": j.published.UnixMilli(), "publish_id": j.ID, "key": j.Key, "attempts": j.Attempts, "headers": j.Headers, "body_base64": j.Body,
			"run_limit_ms": j.MaxRunTime.Milliseconds(),
		})
	}
	return messages
}

func (s *Server) respond(path string, given fields) (results []object) {
	for _, e := range given.Tokens {
		j := s.leases[e.Token]
		if j == nil {
			results = append(results, object{"outcome": "lost"})
			continue
		}
		result := object{"outcome": "ok"}
		switch results = append(results, result); path {
		case "/extend":
			if j.isStopping {
				result["stop"] = true
			}
		case "/progress":
			j.Progress = e.Progress
		default:
			delete(s.leases, e.Token)
			if j.finish = e; e.Result != nil {
				j.Result = *e.Result
			}
			s.endRun(j, path, given)
		}
	}
	return results
}

func (s *Server) endRun(j *job, path string, given fields) {
	j.Error = cmp.Or(given.Error, j.Error)
	isAttempt := path != "/postpone" && given.Reason != "unhandled"
	isLast := path == "/reject" || isAttempt && j.Attempts >= cmp.Or(j.maxAttempts, j.topic.maxAttempts, defaultAttempts)
	isReplaced := j.isReplaced
	j.isReplaced = false // a dead job may be retried
	switch {
	case path == "/finish":
		s.end(j, tsq.Finished)
	case j.isStopping:
		if s.end(j, tsq.Cancelled); j.topic.latest[j.ID] == j {
			delete(j.topic.latest, j.ID)
		}
	// A replaced run gets no further attempt. Only one that never started gives way without a dead letter.
	case isReplaced && !isLast && given.Reason == "unhandled" && j.topic.latest[j.ID] != j:
		s.end(j, tsq.Replaced)
	case isReplaced:
		if given.Error == "" {
			j.Error = "it was replaced while it ran, and that run did not finish"
		}
		s.end(j, tsq.Dead)
	case given.Reason == "unhandled":
		j.Attempts--
		s.enqueue(j, "1s")
	// This is how the library asks for "at once", and a real clock would pass it by itself.
	case path == "/postpone" && given.Delay == "1ms":
		j.Attempts--
		j.State = tsq.Waiting
	case path == "/postpone":
		j.Attempts--
		s.enqueue(j, given.Delay)
	case isLast:
		s.end(j, tsq.Dead)
	default:
		j.State = tsq.Waiting
	}
}
