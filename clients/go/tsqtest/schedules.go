package tsqtest

// The calls of POST /calls that are about schedules, which are stored but not run.

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	tsq "tsq.invalid/tsq.git/clients/go"
)

func (t *topic) answerAboutSchedule(c call) object {
	earlier, exists := t.schedules[c.ID]
	switch {
	case c.Op == "schedule" && reflect.DeepEqual(earlier, c.Definition):
		return object{"outcome": "unchanged", "result": tsq.ResultUnchanged}
	case c.Op == "schedule":
		if t.schedules == nil {
			t.schedules = map[string]object{}
		}
		if t.schedules[c.ID] = c.Definition; exists {
			return done(tsq.ResultReplaced)
		}
		return done(tsq.ResultAdded)
	case !exists:
		return object{"outcome": "absent", "result": tsq.ResultNotFound}
	case c.Op == "unschedule":
		delete(t.schedules, c.ID)
		return done(tsq.ResultRemoved)
	}
	return object{"outcome": "unchanged", "result": "found", "schedule": object{"id": c.ID, "definition": earlier}}
}

func (t *topic) listSchedules(c call) object {
	var ids []string
	total := 0
	for id := range t.schedules {
		if !strings.HasPrefix(id, c.Prefix) {
			continue
		}
		if total++; id > c.After {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	page := object{"total": total}
	if limit := cmp.Or(c.Limit, 100); len(ids) > limit {
		ids, page["next"] = ids[:limit], ids[limit-1]
	}
	views := make([]object, len(ids))
	for i, id := range ids {
		views[i] = object{"id": id, "definition": t.schedules[id]}
	}
	page["schedules"] = views
	return object{"outcome": "unchanged", "schedule_page": page}
}
