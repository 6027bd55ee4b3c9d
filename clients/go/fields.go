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
	"sync"
)

// A fieldSubject has what an error calls the JSON, and the remedy if that JSON is simply of another kind.
type fieldSubject struct{ name, advice string }

var (
	ofEvent  = fieldSubject{"event", "give the channel a filter for its kind of event"}
	ofJob    = fieldSubject{"job", "use WorkByName for several kinds of job"}
	ofResult = fieldSubject{"result", "ask for the type that the handler returns"}
)

var bare = strings.NewReplacer("_", "", "-", "").Replace

// fieldChecks has the *fieldCheck of each type that has been decoded.
var fieldChecks sync.Map

// A fieldCheck compares the keys of a JSON object with the fields of the type that it is decoded into.
// That takes a second decoding, so it is done only when the decoded data has an empty field.
type fieldCheck struct {
	fields      []jsonField // empty unless the type is a struct that encoding/json fills
	hasRequired bool        // whether some field is neither a pointer nor omitted when empty
}

type jsonField struct {
	name   string // as in JSON
	index  []int
	nested reflect.Type // the struct that the field has, or has a list of; otherwise nil
}

func fieldCheckOf(kind reflect.Type) *fieldCheck {
	if known, isKnown := fieldChecks.Load(kind); isKnown {
		return known.(*fieldCheck)
	}
	check := &fieldCheck{}
	if kind.Kind() == reflect.Struct && !hasOwnEncoding(kind) {
		for _, field := range reflect.VisibleFields(kind) {
			tag := field.Tag.Get("json")
			name, options, _ := strings.Cut(tag, ",")
			nested := structIn(field.Type)
			// The fields of an embedded struct are among the visible ones.
			isEmbedded := field.Anonymous && name == "" && nested != nil
			if tag == "-" || isEmbedded || !field.IsExported() && (!field.Anonymous || name == "") {
				continue
			}
			check.fields = append(check.fields, jsonField{cmp.Or(name, field.Name), field.Index, nested})
			check.hasRequired = check.hasRequired || field.Type.Kind() != reflect.Pointer && !strings.Contains(options, "omit")
		}
	}
	fieldChecks.Store(kind, check)
	return check
}

// structIn returns the struct behind pointers and lists, or nil.
func structIn(kind reflect.Type) reflect.Type {
	for range maxDepth {
		if hasOwnEncoding(kind) {
			return nil
		}
		switch kind.Kind() {
		case reflect.Struct:
			return kind
		case reflect.Pointer, reflect.Slice, reflect.Array:
			kind = kind.Elem()
		default:
			return nil
		}
	}
	return nil
}

// checkFields returns an error if the body has data that was meant for the struct, and has not reached it.
// It takes a pointer to the value that the body was decoded into.
func checkFields(subject fieldSubject, body []byte, data any) error {
	value := reflect.ValueOf(data).Elem()
	if !hasEmptyField(value, maxDepth) {
		return nil
	}
	body = withoutByteOrderMark(body)
	problem := misspelledKey(body, value, maxDepth)
	if problem == "" {
		problem = foreignKeys(body, reflect.Indirect(value).Type(), subject.advice)
	}
	if problem == "" {
		return nil
	}
	return fmt.Errorf("the %s's JSON does not fit the fields of %v: %s", subject.name, reflect.Indirect(value).Type(), problem)
}

func hasEmptyField(value reflect.Value, depth int) bool {
	if value = reflect.Indirect(value); depth == 0 {
		return false
	}
	switch value.Kind() {
	case reflect.Slice, reflect.Array:
		if structIn(value.Type()) == nil {
			return false
		}
		for i := range value.Len() {
			if hasEmptyField(value.Index(i), depth-1) {
				return true
			}
		}
	case reflect.Struct:
		for _, field := range fieldCheckOf(value.Type()).fields {
			one, err := value.FieldByIndexErr(field.index)
			if err != nil || one.IsZero() || field.nested != nil && hasEmptyField(one, depth-1) {
				return true
			}
		}
	}
	return false
}

// misspelledKey describes a key that differs from an empty field only by "_" or "-", in the value or a struct within it.
func misspelledKey(body []byte, value reflect.Value, depth int) (problem string) {
	if value = reflect.Indirect(value); !hasEmptyField(value, depth) {
		return ""
	}
	if value.Kind() != reflect.Struct {
		var items []json.RawMessage
		_ = json.Unmarshal(body, &items) // the value was decoded from it
		for i := 0; i < min(len(items), value.Len()) && problem == ""; i++ {
			problem = misspelledKey(items[i], value.Index(i), depth-1)
		}
		return problem
	}
	check := fieldCheckOf(value.Type())
	object, keys := objectIn(body)
	for _, field := range check.fields {
		at := slices.IndexFunc(keys, func(key string) bool { return strings.EqualFold(key, field.name) })
		if at == -1 {
			for _, key := range keys {
				if strings.EqualFold(bare(field.name), bare(key)) && !check.takes(key) {
					return fmt.Sprintf("%s stays empty, since the JSON has %.64s; give the field the tag json:%.64q", field.name, key, key)
				}
			}
		} else if one, err := value.FieldByIndexErr(field.index); err == nil && field.nested != nil {
			if problem = misspelledKey(object[keys[at]], one, depth-1); problem != "" {
				return problem
			}
		}
	}
	return ""
}

// foreignKeys describes an object of which a struct takes no key at all. A struct may lack every optional field.
func foreignKeys(body []byte, kind reflect.Type, advice string) string {
	_, keys := objectIn(body)
	if check := fieldCheckOf(kind); !check.hasRequired || len(keys) == 0 || slices.ContainsFunc(keys, check.takes) {
		return ""
	}
	return fmt.Sprintf("it stays empty, since it has none of the keys %.256s; add json tags, or %s", strings.Join(keys, ", "), advice)
}

func (f *fieldCheck) takes(key string) bool {
	return slices.ContainsFunc(f.fields, func(field jsonField) bool { return strings.EqualFold(field.name, key) })
}

// objectIn returns the members of a JSON object, and its sorted keys. Any other value has none.
func objectIn(body []byte) (object map[string]json.RawMessage, keys []string) {
	if json.Unmarshal(body, &object) != nil {
		return nil, nil
	}
	return object, slices.Sorted(maps.Keys(object))
}
