package tsqtest

// Jobs with children.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// refuseFamily returns nil unless the call has children, and the topic takes none.
func (t *topic) refuseFamily(c call) object {
	switch {
	case c.Children == nil:
		return nil
	case t.settings["order_by"] != "off":
		return object{"outcome": "refused", "status": 409, "code": "CHILDREN_NOT_SUPPORTED", "detail": "the queue has order_by"}
	case !t.keepsResults():
		return object{"outcome": "refused", "status": 400, "code": tsq.CodeResultsNotKept, "detail": "the queue does not keep results"}
	}
	return nil
}

func (s *Server) addWithChildren(t *topic, m message, children []call) tsq.AddStatus {
	if status := s.addAs(t, m, contentOf(m, children)); status != tsq.StatusAdded {
		return status
	}
	parent := t.latest[m.ID]
	if children != nil {
		parent.children = []string{}
	}
	for _, c := range children {
		child := message{ID: fmt.Sprintf("%016x", len(t.jobs)+1), Body: c.Body, Defer: fmt.Sprint(c.DelayMs, "ms")}
		_ = json.Unmarshal([]byte(cmp.Or(c.HeadersJSON, "{}")), &child.Headers) // the library has encoded it
		child.Key, child.Headers["##parent"] = cmp.Or(child.Headers["##key"], m.Key), m.ID
		s.add(t, child)
		parent.children = append(parent.children, child.ID)
		parent.State = tsq.Delayed
	}
	return tsq.StatusAdded
}

func (j *job) pendingChildren() (pending []*job) {
	for _, id := range j.children {
		if child := j.topic.latest[id]; child != nil && (child.hasNotStarted() || child.State == tsq.Running) {
			pending = append(pending, child)
		}
	}
	return pending
}

// waitsForChildren is false for a parent that was postponed, which has a delay of its own.
func (j *job) waitsForChildren() bool {
	return j.State == tsq.Delayed && j.children != nil && j.Delay == 0
}

// endFamily is called when a job has ended. It cancels a removed parent's children, or releases a child's parent.
func (s *Server) endFamily(j *job) {
	if j.isRemoved() {
		for _, child := range j.pendingChildren() {
			s.perform(j.topic, call{Op: "cancel", ID: child.ID, Running: true})
		}
	}
	parent := j.topic.latest[j.Headers["##parent"]]
	if parent != nil && parent.waitsForChildren() && slices.Contains(parent.children, j.ID) && len(parent.pendingChildren()) == 0 {
		parent.State = tsq.Waiting
		s.judgeChildren(parent)
	}
}

// judgeChildren reports whether a waiting job may run. Otherwise it makes a parent wait for the retries of
// its children, or makes it dead because a child has failed.
func (s *Server) judgeChildren(parent *job) bool {
	if parent.Headers["##allow_failed_children"] == "true" {
		return true
	}
	if len(parent.pendingChildren()) > 0 {
		parent.State, parent.Delay = tsq.Delayed, 0
		return false
	}
	for _, id := range parent.children {
		if problem := parent.topic.find(id, "").problem(); problem != "" {
			parent.Error = "child " + id + " " + problem
			s.end(parent, tsq.Dead)
			return false
		}
	}
	return true
}

// problem is empty for a job that has succeeded. The job must have ended.
func (j *job) problem() string {
	switch {
	case j.State == tsq.Finished && j.finish.ResultError == "":
		return ""
	case j.State == tsq.Finished:
		return "has finished, but its result was not stored: " + j.finish.ResultError
	case j.State == tsq.Dead:
		return "is dead: " + j.Error
	case j.State == tsq.Dropped:
		return "was dead, and was dropped: " + j.Error
	}
	return "was " + string(j.State)
}

func (s *Server) childrenOf(j *job) object {
	jobs := []object{}
	for _, id := range j.children {
		child := j.topic.find(id, "")
		view := s.view(child)
		if problem := child.finish.ResultError; problem != "" {
			view["state"], view["outcome"], view["error"] = tsq.Lost, nil, problem
		}
		jobs = append(jobs, view)
	}
	return object{"outcome": "unchanged", "job": s.view(j), "page": object{"jobs": jobs, "wait_ms": 1000 * min(len(j.pendingChildren()), 1)}}
}
