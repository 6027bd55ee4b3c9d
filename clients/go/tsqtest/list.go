package tsqtest

// The calls of POST /calls that are about all jobs of a queue.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	tsq "tsq.invalid/tsq.git/clients/go"
)

const defaultLimit = 100

var pointerEscapes = strings.NewReplacer("~1", "/", "~0", "~")

func (s *Server) counts(t *topic) object {
	counts := object{"paused": t.isPaused}
	for _, state := range []tsq.State{tsq.Waiting, tsq.Delayed, tsq.Running, tsq.Dead, tsq.Finished} {
		counts[string(state)] = len(t.inState(state))
	}
	counts["waiting_for_children"] = len(slices.DeleteFunc(t.inState(tsq.Delayed), func(j *job) bool { return !j.waitsForChildren() }))
	reply := object{"outcome": "unchanged", "counts": counts}
	if records := t.inState(tsq.Finished); len(records) > 0 {
		oldest := slices.MinFunc(records, func(a, b *job) int { return cmp.Compare(a.ended, b.ended) })
		reply["records_since"] = s.realTime(oldest.ended)
	}
	return reply
}

// inState returns the jobs of a list. No state stands for the pending jobs.
func (t *topic) inState(state tsq.State) []*job {
	return slices.DeleteFunc(slices.Clone(t.jobs), func(j *job) bool {
		switch state {
		case "":
			return !j.hasNotStarted() && j.State != tsq.Running
		case tsq.Finished:
			return !j.hasRecord()
		}
		return j.State != state
	})
}

// position orders the jobs of a list, and is the cursor after each.
func (j *job) position() int {
	switch {
	case j.State == tsq.Dead:
		return j.endNumber
	case j.hasRecord():
		return -j.endNumber
	}
	number, _ := strconv.ParseInt(j.messageID, 16, 0) // the server has made it
	return int(number)
}

func (s *Server) list(t *topic, c call) object {
	pointer, value, hasValue := strings.Cut(c.Where, "=")
	path, isPointer := strings.CutPrefix(pointer, "json:/")
	if c.Where != "" && !(hasValue && isPointer) {
		return invalidCall("where must look like json:/customer/id=c7")
	}
	after, err := strconv.Atoi(cmp.Or(c.After, "0"))
	if err != nil {
		return invalidCall("after must be the next of a page")
	}
	jobs := slices.DeleteFunc(t.inState(c.State), func(j *job) bool {
		return c.After != "" && j.position() <= after || c.Name != "" && j.Name != c.Name || c.Where != "" && !hasValueAt(j.Body, path, value)
	})
	slices.SortFunc(jobs, func(a, b *job) int { return cmp.Compare(a.position(), b.position()) })
	page := object{"complete": true}
	if c.State == tsq.Finished && !t.keepsFinished() {
		page = object{"complete": false, "warnings": []string{"the channel keeps no finished records; see the setting keep_finished"}}
	}
	if limit := cmp.Or(c.Limit, defaultLimit); len(jobs) > limit {
		jobs, page["next"] = jobs[:limit], strconv.Itoa(jobs[limit-1].position())
	}
	views := make([]object, len(jobs))
	for i, j := range jobs {
		views[i] = s.view(j)
	}
	page["jobs"] = views
	return object{"outcome": "unchanged", "page": page}
}

// hasValueAt takes a JSON pointer without its first slash.
func hasValueAt(body []byte, path, wanted string) bool {
	var value any
	decoder := json.NewDecoder(bytes.NewReader(bytes.TrimPrefix(body, []byte("\ufeff"))))
	if decoder.UseNumber(); decoder.Decode(&value) != nil {
		return false
	}
	for token := range strings.SplitSeq(path, "/") {
		switch parent := value.(type) {
		case object:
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
	case string, json.Number, bool:
		return fmt.Sprint(value) == wanted
	}
	return false
}
