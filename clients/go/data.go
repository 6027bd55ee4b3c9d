package tsq

// A job's data as JSON. encoding/json reports no error for several values that it cannot carry.

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"
)

// maxDepth limits the search for hidden fields, since data may point to itself through a field that
// JSON omits.
const maxDepth = 8

const exportFields = "export the fields, pass an error as err.Error(), or give the type a method MarshalJSON"

var (
	ownPackage   = reflect.TypeFor[Client]().PkgPath()
	ownEncodings = []reflect.Type{
		reflect.TypeFor[json.Marshaler](), reflect.TypeFor[encoding.TextMarshaler](),
		reflect.TypeFor[json.Unmarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
	}
)

func encodeData[T any](c *Client, data T) ([]byte, error) {
	body, err := json.Marshal(data)
	if err != nil {
		return nil, fmt.Errorf("tsq: a job's data must be a value that JSON can carry, and its function goes to Work: %w", err)
	}
	isUntyped := reflect.TypeFor[T]().Kind() == reflect.Interface
	switch value := any(data).(type) {
	case []byte:
		if isUntyped || isJSONDocument(value) {
			c.warnOnce("data of type []byte is stored as a string in base64, which only a Job[[]byte] decodes; " +
				"pass the value itself, or json.RawMessage(payload) if it is JSON already")
		}
		return body, nil
	case string:
		if isUntyped && isJSONDocument([]byte(value)) {
			c.warnOnce("data that is JSON in a string is stored as a string, which only a Job[string] decodes; " +
				"pass the value itself, or json.RawMessage(text)")
		}
	}
	if bytes.Contains(body, []byte("\ufffd")) && hasInvalidText(reflect.ValueOf(data), map[visit]bool{}) {
		return nil, errors.New("tsq: a string in a job's data is not UTF-8, and JSON would replace such bytes; use a field of type []byte")
	}
	return body, c.checkData(reflect.ValueOf(data), body)
}

// visit identifies a pointer, map or slice, since data may point to itself behind its own MarshalJSON.
type visit struct {
	kind    reflect.Type
	address uintptr
	length  int
}

// hasInvalidText tells a replaced byte from a replacement character that the data has had before.
func hasInvalidText(value reflect.Value, seen map[visit]bool) (found bool) {
	if kind := value.Kind(); kind == reflect.Pointer || kind == reflect.Map || kind == reflect.Slice {
		this := visit{kind: value.Type(), address: value.Pointer()}
		if kind == reflect.Slice {
			this.length = value.Len()
		}
		if seen[this] {
			return false
		}
		seen[this] = true
	}
	switch value.Kind() {
	case reflect.String:
		return !utf8.ValidString(value.String())
	case reflect.Pointer, reflect.Interface:
		return hasInvalidText(value.Elem(), seen)
	case reflect.Slice, reflect.Array:
		for i := 0; i < value.Len() && !found; i++ {
			found = hasInvalidText(value.Index(i), seen)
		}
	case reflect.Map:
		for entries := value.MapRange(); !found && entries.Next(); {
			found = hasInvalidText(entries.Key(), seen) || hasInvalidText(entries.Value(), seen)
		}
	case reflect.Struct:
		for i := 0; i < value.NumField() && !found; i++ {
			field := value.Type().Field(i)
			isWritten := (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-"
			found = isWritten && hasInvalidText(value.Field(i), seen)
		}
	}
	return found
}

func isJSONDocument(text []byte) bool {
	text = bytes.TrimSpace(text)
	return len(text) > 0 && (text[0] == '{' || text[0] == '[') && json.Valid(text)
}

func (c *Client) checkData(data reflect.Value, body []byte) error {
	if data = reflect.Indirect(data); !data.IsValid() {
		return nil
	}
	element := data.Type()
	if element.Kind() == reflect.Slice {
		element = element.Elem()
	}
	if element.PkgPath() == ownPackage && element.Kind() == reflect.Struct {
		switch name, _, _ := strings.Cut(element.Name(), "["); name {
		case "PublishOptions", "NewJob":
			return fmt.Errorf("tsq: the data is a %v, whose options would be ignored; call Add(ctx, data, options), or AddBulk", data.Type())
		case "Job", "Message":
			return errors.New("tsq: the data is a whole job or message; to add one again, pass job.Data, or json.RawMessage(message.Body)")
		}
	}
	if !bytes.Contains(body, []byte("{}")) {
		return nil
	}
	if hidden := findHidden(data, maxDepth); hidden != nil {
		return fmt.Errorf("tsq: the job's data would be lost: JSON stores a %v as {}, since it has no exported field; %s", hidden, exportFields)
	}
	return nil
}

// checkDataType refuses a handler whose jobs would all be finished without their data.
func checkDataType(kind reflect.Type) error {
	if !hidesAllFields(kind) {
		return nil
	}
	return fmt.Errorf("tsq: the Data of a Job[%v] stays empty, since JSON sets only exported fields; export them", kind)
}

// findHidden returns the type of a value that JSON turns into {} although its fields hold something, or nil.
func findHidden(value reflect.Value, depth int) (hidden reflect.Type) {
	if !value.IsValid() || depth == 0 || hasOwnEncoding(value.Type()) {
		return nil
	}
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		return findHidden(value.Elem(), depth-1)
	case reflect.Slice, reflect.Array:
		for i := 0; i < value.Len() && hidden == nil; i++ {
			hidden = findHidden(value.Index(i), depth-1)
		}
	case reflect.Map:
		for entries := value.MapRange(); hidden == nil && entries.Next(); {
			hidden = findHidden(entries.Value(), depth-1)
		}
	case reflect.Struct:
		if hidesAllFields(value.Type()) && !value.IsZero() {
			return value.Type()
		}
		for i := 0; i < value.NumField() && hidden == nil; i++ {
			if field := value.Type().Field(i); field.IsExported() && !field.Anonymous && field.Tag.Get("json") != "-" {
				hidden = findHidden(value.Field(i), depth-1)
			}
		}
	}
	return hidden
}

// hidesAllFields reports whether a type is a struct, or a pointer to one, with only unexported fields.
func hidesAllFields(t reflect.Type) (hides bool) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct || hasOwnEncoding(t) {
		return false
	}
	for _, field := range reflect.VisibleFields(t) {
		if field.IsExported() && !(field.Anonymous && field.Type.Kind() == reflect.Struct) {
			return false
		}
		hides = hides || field.Type.Size() > 0
	}
	return hides
}

func hasOwnEncoding(t reflect.Type) bool {
	for _, method := range ownEncodings {
		if reflect.PointerTo(t).Implements(method) {
			return true
		}
	}
	return false
}

// decodingAdvice names the likely cause of a body that does not fit a handler's type.
func decodingAdvice(body []byte, into any) string {
	var text string
	var decoded []byte
	if _, wantsBytes := into.(*[]byte); wantsBytes {
		return "; for the JSON itself, use Job[json.RawMessage] or job.Body"
	}
	if json.Unmarshal(body, &text) == nil && (isJSONDocument([]byte(text)) || json.Unmarshal(body, &decoded) == nil && isJSONDocument(decoded)) {
		return "; it was encoded twice, so add it as json.RawMessage(payload)"
	}
	return ""
}
