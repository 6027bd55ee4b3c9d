package tsqtest

// POST /watch, and what workers report of a job.

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

// An entry is a token, which may come with a result or a progress.
type entry struct {
	Token       string
	Result      *string `json:"result_json"`
	ResultError string  `json:"result_error"`
	Progress    string  `json:"progress_json"`
}

// UnmarshalJSON also takes a token alone.
func (e *entry) UnmarshalJSON(text []byte) error {
	type plain entry
	if text[0] == '"' {
		return json.Unmarshal(text, &e.Token)
	}
	return json.Unmarshal(text, (*plain)(e))
}

type watchRequest struct {
	Watcher string
	Watch   []watch
	Forget  []int
	WaitMs  *time.Duration `json:"wait_ms"`
}

type watch struct {
	Key            int
	Topic, ID, For string
	MessageID      string `json:"message_id"`
	Identify       bool
	job            *job // nil if there is none
	told           string
}

func (t *topic) keepsResults() bool {
	return slices.Contains([]string{"true", "yes"}, fmt.Sprint(t.settings["keep_results"]))
}

func (s *Server) watch(ctx context.Context, request watchRequest) object {
	id := s.editWatcher(request)
	if request.WaitMs == nil {
		return object{"watcher": id, "updates": []object{}}
	}
	for began := time.Now(); ; time.Sleep(pollTime) {
		updates, isEmpty := s.takeUpdates(id)
		if len(updates) > 0 || isEmpty || time.Since(began) >= *request.WaitMs*time.Millisecond || ctx.Err() != nil {
			return object{"watcher": id, "updates": updates}
		}
	}
}

func (s *Server) editWatcher(request watchRequest) (id string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if id = request.Watcher; s.watchers[id] == nil {
		if s.watchers == nil {
			s.watchers = map[string]map[int]*watch{}
		}
		id = strconv.Itoa(len(s.watchers) + 1)
		s.watchers[id] = map[int]*watch{}
	}
	for _, key := range request.Forget {
		delete(s.watchers[id], key)
	}
	for _, w := range request.Watch {
		if w.MessageID != "" {
			w.ID = ""
		}
		w.job = s.topic(w.Topic).find(w.ID, w.MessageID)
		s.watchers[id][w.Key] = &w
	}
	return id
}

func (s *Server) takeUpdates(id string) (updates []object, isEmpty bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, w := range s.watchers[id] {
		if update := s.updateOf(w); update != nil {
			update["key"] = key
			if updates = append(updates, update); update["outcome"] != "changed" {
				delete(s.watchers[id], key)
			}
		}
	}
	return updates, len(s.watchers[id]) == 0
}

// updateOf returns nil if there is nothing new to tell.
func (s *Server) updateOf(w *watch) object {
	j := w.job
	if w.For == "result" && !s.topic(w.Topic).keepsResults() {
		return object{"outcome": "refused", "status": 400, "code": tsq.CodeResultsNotKept, "detail": "the queue does not keep results"}
	}
	if j == nil {
		return object{"outcome": "ended", "failure": object{"reason": tsq.ReasonNotFound, "detail": "there is no such job"}}
	}
	update := object{"outcome": "ended"}
	switch {
	case j.hasNotStarted() || j.State == tsq.Running:
		told := w.told
		w.told = fmt.Sprint(j.State, j.Attempts, j.Progress, j.isStopping, len(j.pendingChildren()))
		if w.told == told || w.For == "result" && (told != "" || !w.Identify) {
			return nil
		}
		update["outcome"] = "changed"
	case j.State != tsq.Finished:
		update["failure"] = object{"reason": j.State, "detail": fmt.Sprintf("the job is %s: %s", j.State, j.Error)}
	case j.finish.ResultError != "":
		update["failure"] = object{"reason": tsq.ReasonInvalidResult, "detail": j.finish.ResultError}
	case j.finish.Result == nil:
		update["failure"] = object{"reason": tsq.ReasonNoResult, "detail": "the job has finished without a result"}
	}
	view := s.view(j)
	delete(view, "body_base64")
	update["job"] = view
	return update
}
