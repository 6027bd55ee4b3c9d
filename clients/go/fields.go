package tsq

// encoding/json skips a key for which a struct has no field, so a handler would get empty data.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
)

const eventAdvice = "give the channel a filter for its kind of event"

var bare = strings.NewReplacer("_", "", "-", "").Replace

// A fieldCheck compares the keys of a job or an event with the fields of a handler's type.
// That takes a second decoding, so it is done only when the decoded data looks incomplete.
type fieldCheck struct {
	kind                 reflect.Type
	names                []string // as in JSON
	required             [][]int  // the indexes of the fields that are neither pointers nor omitted when empty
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
		name, options, _ := strings.Cut(tag, ",")
		if tag == "-" || !field.IsExported() && (!field.Anonymous || name == "") {
			continue
		}
		check.names = append(check.names, cmp.Or(name, field.Name))
		if field.Type.Kind() != reflect.Pointer && !field.Anonymous && !strings.Contains(options, "omit") {
			check.required = append(check.required, field.Index)
		}
	}
	return check
}

// refuse returns an error for an event that has left a required field empty, and whose keys show a misfit.
// It takes a pointer to the data that the body was decoded into.
func (f *fieldCheck) refuse(body []byte, data any) error {
	if f.required == nil {
		return nil
	}
	value := reflect.Indirect(reflect.ValueOf(data).Elem())
	isEmpty := func(index []int) bool {
		field, err := value.FieldByIndexErr(index)
		return err == nil && field.IsZero()
	}
	if !value.IsValid() || !slices.ContainsFunc(f.required, isEmpty) {
		return nil
	}
	if problem := f.problemWith(body, eventAdvice); problem != "" {
		return fmt.Errorf("the event's JSON does not fit the fields of %v: %s", f.kind, problem)
	}
	return nil
}

// warn looks at the first job or event, and at those that have left the struct empty.
func (f *fieldCheck) warn(w *worker, body []byte, data any) {
	if f.names == nil || f.hasWarned.Load() {
		return
	}
	value := reflect.Indirect(reflect.ValueOf(data).Elem())
	if !value.IsValid() || f.hasLooked.Swap(true) && !value.IsZero() {
		return
	}
	subject, advice := "an event", eventAdvice
	if w.isQueue {
		subject, advice = "a job", "use WorkByName for several kinds of job"
	}
	if problem := f.problemWith(body, advice); problem != "" && !f.hasWarned.Swap(true) {
		w.client.warnOnce(fmt.Sprintf("%s's JSON does not fit the fields of %v", subject, f.kind), "topic", w.topic, "problem", problem)
	}
}

func (f *fieldCheck) problemWith(body []byte, advice string) string {
	var object map[string]json.RawMessage
	if json.Unmarshal(withoutByteOrderMark(body), &object) != nil {
		return ""
	}
	keys := slices.Sorted(maps.Keys(object))
	has := func(names []string, wanted string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, wanted) })
	}
	isShared := len(keys) == 0
	for _, key := range keys {
		if has(f.names, key) {
			isShared = true
			continue
		}
		for _, name := range f.names {
			if strings.EqualFold(bare(name), bare(key)) && !has(keys, name) {
				return fmt.Sprintf("%s stays empty, since the JSON has %.64s; give the field the tag json:%.64q", name, key, key)
			}
		}
	}
	if isShared {
		return ""
	}
	return fmt.Sprintf("Data stays empty, since it has none of the keys %.256s; add json tags, or %s", strings.Join(keys, ", "), advice)
}
