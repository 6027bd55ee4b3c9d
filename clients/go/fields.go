package tsq

// encoding/json skips a key for which a struct has no field, so a handler would get empty data.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
)

// A fieldCheck compares the keys of a job with the fields of a handler's type. That takes a second
// decoding, so it looks only at the first job, and at those that have left the struct empty.
type fieldCheck struct {
	kind                 reflect.Type
	names                []string // as in JSON
	hasLooked, hasWarned atomic.Bool
}

func newFieldCheck(kind reflect.Type) *fieldCheck {
	if kind.Kind() == reflect.Pointer {
		kind = kind.Elem()
	}
	check := &fieldCheck{kind: kind}
	if kind.Kind() != reflect.Struct || hasOwnEncoding(kind) {
		return check
	}
	for _, field := range reflect.VisibleFields(kind) {
		tag := field.Tag.Get("json")
		if name, _, _ := strings.Cut(tag, ","); tag != "-" && (field.IsExported() || field.Anonymous && name != "") {
			check.names = append(check.names, cmp.Or(name, field.Name))
		}
	}
	return check
}

// run takes a pointer to the data that the body was decoded into.
func (f *fieldCheck) run(w *worker, body []byte, data any) {
	if f.names == nil || f.hasWarned.Load() {
		return
	}
	value := reflect.Indirect(reflect.ValueOf(data).Elem())
	if !value.IsValid() || f.hasLooked.Swap(true) && !value.IsZero() {
		return
	}
	var object map[string]json.RawMessage
	if json.Unmarshal(body, &object) != nil {
		return
	}
	var keys []string
	for key := range object {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	if problem := f.problemWith(keys); problem != "" && !f.hasWarned.Swap(true) {
		w.client.warnOnce(fmt.Sprintf("a job's JSON does not fit the fields of %v", f.kind), "topic", w.topic, "problem", problem)
	}
}

func (f *fieldCheck) problemWith(keys []string) string {
	has := func(names []string, wanted string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) })
	}
	bare := strings.NewReplacer("_", "", "-", "").Replace
	isShared := len(keys) == 0
	for _, key := range keys {
		if has(f.names, key) {
			isShared = true
			continue
		}
		for _, name := range f.names {
			if strings.EqualFold(bare(name), bare(key)) && !has(keys, name) {
				return fmt.Sprintf("%s stays empty, since the job has %.64s; give the field the tag json:%.64q", name, key, key)
			}
		}
	}
	if isShared {
		return ""
	}
	return fmt.Sprintf("Data stays empty, since it has none of the keys %.256s; add json tags, or use WorkByName for several kinds of job", strings.Join(keys, ", "))
}
