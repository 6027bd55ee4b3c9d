package tsqtest

// The calls of POST /calls that are about one job.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

type call struct {
	Op, Topic, ID, Token, Key, Body string
	MessageID                       string `json:"message_id"`
	DryRun                          bool   `json:"dry_run"`
	BodyBase64                      []byte `json:"body_base64"`
	HeadersJSON                     string `json:"headers_json"`
	DelayMs                         int64  `json:"delay_ms"`
	IfID                            string `json:"if_id"`
	Running                         bool
	State                           tsq.State
	Where, Name, After              string
	Limit                           int
	Prefix                          string
	Definition                      object
	Children                        []call
}

func (s *Server) answer(c call) object {
	if earlier := s.answers[c.Token]; earlier != nil {
		return earlier
	}
	reply := s.perform(s.topic(c.Topic), c)
	if reply["scope"] = "cluster"; reply["outcome"] == "done" && c.Token != "" {
		s.answers[c.Token] = reply
	}
	return reply
}

func done[Word ~string](result Word) object { return object{"outcome": "done", "result": result} }

func invalidCall(detail string) object {
	return object{"outcome": "refused", "status": 400, "code": "INVALID_CALL", "detail": detail}
}

func (s *Server) perform(t *topic, c call) object {
	switch c.Op {
	case "counts":
		return s.counts(t)
	case "list":
		return s.list(t, c)
	case "schedule", "unschedule", "find_schedule":
		return t.answerAboutSchedule(c)
	case "list_schedules":
		return t.listSchedules(c)
	case "add", "replace":
		return s.replace(t, c)
	}
	j := t.find(c.ID, c.MessageID)
	switch {
	case j == nil:
		return object{"outcome": "absent", "result": tsq.ResultNotFound}
	case c.Op == "children":
		return s.childrenOf(j)
	case c.Op == "promote" && j.waitsForChildren():
		return object{"outcome": "refused", "status": 409, "code": "WAITS_FOR_CHILDREN", "detail": "the job runs when its children have ended"}
	case c.Op == "cancel" && j.hasNotStarted():
		if run := j.runBefore(); run != nil && c.Running {
			s.cancel(j, false)
			return s.perform(t, c)
		}
		return s.cancel(j, c.DryRun)
	case c.Op == "cancel" && j.State == tsq.Running && c.Running:
		j.isStopping = true
		return done(tsq.ResultStopping)
	case c.Op == "promote" && j.State == tsq.Delayed:
		j.State = tsq.Waiting
		return done(tsq.ResultPromoted)
	case c.Op == "retry" && j.State == tsq.Dead:
		j.State, j.Attempts, j.Error, j.added = tsq.Waiting, 0, "", s.now
		t.latest[j.ID] = j
		return done(tsq.ResultRetried)
	case c.Op == "rerun" && j.hasRecord() && len(j.children) > 0 && (j.State == tsq.Cancelled || j.State == tsq.Replaced):
		return object{"outcome": "refused", "status": 409, "code": "CHILDREN_CANCELLED", "detail": "its children were cancelled with the job"}
	case c.Op == "rerun" && j.hasRecord():
		delete(t.latest, j.ID)
		s.addAs(t, message{ID: j.ID, Key: j.Key, Body: string(j.Body), Headers: j.Headers}, j.content)
		t.latest[j.ID].children = j.children
		return done(tsq.ResultAdded)
	case c.Op == "drop" && s.drop(t, j.ID):
		return done(tsq.ResultDropped)
	}
	result := tsq.Result(j.State)
	if j.isRemoved() {
		result = tsq.ResultNotFound
	}
	return object{"outcome": "unchanged", "result": result, "job": s.view(j)}
}

// find returns a pending job with the id, or else the latest that nsqd would still know.
func (t *topic) find(id, messageID string) *job {
	if messageID == "" && t.latest[id] != nil {
		return t.latest[id]
	}
	for _, j := range slices.Backward(t.jobs) {
		isKnown := j.State == tsq.Dead || j.hasRecord() || messageID != "" && (j.hasNotStarted() || j.State == tsq.Running)
		if (j.ID == id || j.messageID == cmp.Or(messageID, id)) && isKnown {
			return j
		}
	}
	return nil
}

// runBefore returns the running job that a replacement waits for, or nil.
func (j *job) runBefore() *job {
	i := slices.IndexFunc(j.topic.jobs, func(other *job) bool { return other.ID == j.ID && other.State == tsq.Running })
	if i < 0 || !j.hasNotStarted() {
		return nil
	}
	return j.topic.jobs[i]
}

func (j *job) isRemoved() bool {
	return j.State == tsq.Cancelled || j.State == tsq.Replaced || j.State == tsq.Dropped
}

func (j *job) hasRecord() bool {
	return j.topic.keepsFinished() && (j.State == tsq.Finished || j.isRemoved())
}

func (t *topic) keepsFinished() bool {
	return t.keepsResults() || !slices.Contains([]string{"<nil>", "off", "no", "false", "0"}, fmt.Sprint(t.settings["keep_finished"]))
}

func (s *Server) cancel(j *job, isDryRun bool) object {
	run := j.runBefore()
	if !isDryRun {
		s.end(j, tsq.Cancelled)
		if delete(j.topic.latest, j.ID); run != nil {
			j.topic.latest[j.ID] = run
		}
	}
	if run != nil {
		return object{"outcome": "done", "result": tsq.ResultRunning, "job": s.view(run)}
	}
	return done(tsq.ResultCancelled)
}

// drop reports whether the id had dead jobs.
func (s *Server) drop(t *topic, id string) (hasDropped bool) {
	for _, j := range t.jobs {
		if j.ID == id && j.State == tsq.Dead {
			s.end(j, tsq.Dropped)
			if hasDropped = true; t.latest[id] == j {
				delete(t.latest, id)
			}
		}
	}
	return hasDropped
}

func (s *Server) replace(t *topic, c call) object {
	m := message{ID: c.ID, Key: c.Key, Body: c.Body + string(c.BodyBase64), Defer: fmt.Sprint(c.DelayMs, "ms")}
	if json.Unmarshal([]byte(cmp.Or(c.HeadersJSON, "{}")), &m.Headers) != nil {
		return invalidCall("headers_json is not a JSON object")
	}
	if refusal := t.refuseFamily(c); refusal != nil {
		return refusal
	}
	if c.Op == "add" {
		switch s.addWithChildren(t, m, c.Children) {
		case tsq.StatusDuplicate:
			return object{"outcome": "unchanged", "result": tsq.StatusDuplicate}
		case tsq.StatusTaken:
			return object{"outcome": "refused", "status": 409, "code": tsq.CodeIDTaken, "detail": "the id is taken by a job with other content"}
		}
		return done(tsq.StatusAdded)
	}
	status := tsq.StatusAdded
	switch earlier := t.latest[c.ID]; {
	case c.IfID != "" && (earlier == nil || earlier.messageID != c.IfID || !earlier.hasNotStarted()):
		return object{"outcome": "unchanged", "result": "changed"}
	case earlier == nil:
	case earlier.State == tsq.Running:
		status, earlier.isReplaced = tsq.StatusReplaced, true
	case earlier.hasNotStarted():
		s.end(earlier, tsq.Replaced)
		status = tsq.StatusReplaced
	}
	delete(t.latest, c.ID)
	s.addWithChildren(t, m, c.Children)
	return done(status)
}

// realTime turns a time on the server's clock into Unix milliseconds.
func (s *Server) realTime(at time.Duration) int64 { return time.Now().Add(at - s.now).UnixMilli() }

func (s *Server) view(j *job) object {
	headers, _ := json.Marshal(j.Headers) // strings cannot fail
	view := object{
		"id": j.ID, "message_id": j.messageID, "state": j.State, "attempts": j.Attempts, "error": j.Error, "added": s.realTime(j.added),
		"name": j.Name, "key": j.Key, "priority": j.priority, "body_base64": j.Body, "headers_json": string(headers),
	}
	switch j.State {
	case tsq.Delayed:
		if !j.waitsForChildren() {
			view["due"] = s.realTime(j.due)
		}
	case tsq.Finished:
		view["outcome"], view["result_json"], view["result_error"] = "completed", j.Result, j.finish.ResultError
	case tsq.Running:
		view["progress_json"], view["stopping"] = j.Progress, j.isStopping
	case tsq.Dead:
		view["died"] = s.realTime(j.ended)
	}
	if view["parent"] = j.Headers["##parent"]; j.children != nil {
		view["children"] = object{"total": len(j.children), "ended": len(j.children) - len(j.pendingChildren())}
	}
	if j.hasRecord() {
		view["finished"] = s.realTime(j.ended)
	}
	if run := j.runBefore(); run != nil {
		view["running"] = s.view(run)
	}
	return view
}
