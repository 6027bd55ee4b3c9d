package tsq

// encoding/json decodes every number in an "any" as a float64, which rounds a 64-bit id.

import (
	"bytes"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
)

const (
	maxExactInteger = 1 << 53
	// exactDigits is how many digits a float64 always holds.
	exactDigits = 15
)

var unmarshaler = reflect.TypeFor[json.Unmarshaler]()

// decodeData is like json.Unmarshal, but an integer beyond ±2^53 in an "any" becomes a json.Number.
func decodeData(body []byte, into any) error {
	body = withoutByteOrderMark(body)
	if !hasLongNumber(body) || !json.Valid(body) {
		return json.Unmarshal(body, into)
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil {
		return err
	}
	restoreFloats(reflect.ValueOf(into))
	return nil
}

// withoutByteOrderMark skips the mark with which editors on Windows begin a file, as nsqd's filters do.
func withoutByteOrderMark(text []byte) []byte {
	return bytes.TrimPrefix(text, []byte("\ufeff"))
}

// hasLongNumber spares most jobs the slower decoding. It also finds digits in a string.
func hasLongNumber(body []byte) bool {
	digits := 0
	for _, b := range body {
		if digits++; b < '0' || b > '9' {
			digits = 0
		} else if digits > exactDigits {
			return true
		}
	}
	return false
}

// restoreFloats gives the other numbers in an "any" the type that json.Unmarshal gives them.
func restoreFloats(value reflect.Value) {
	if !value.IsValid() || reflect.PointerTo(value.Type()).Implements(unmarshaler) {
		return // such a type has decoded itself
	}
	switch value.Kind() {
	case reflect.Pointer:
		restoreFloats(value.Elem())
	case reflect.Interface:
		if !value.CanSet() {
			return
		}
		if number, ok := value.Interface().(json.Number); !ok {
			restoreFloats(value.Elem())
		} else if float, err := number.Float64(); err == nil && !isLargeInteger(number) {
			value.Set(reflect.ValueOf(float))
		}
	case reflect.Slice, reflect.Array:
		for i := range value.Len() {
			restoreFloats(value.Index(i))
		}
	case reflect.Map:
		for _, key := range value.MapKeys() {
			element := reflect.New(value.Type().Elem()).Elem()
			element.Set(value.MapIndex(key))
			restoreFloats(element)
			value.SetMapIndex(key, element)
		}
	case reflect.Struct:
		for i := range value.NumField() {
			if field := value.Type().Field(i); field.IsExported() || field.Anonymous && field.Type.Kind() == reflect.Struct {
				restoreFloats(value.Field(i))
			}
		}
	}
}

func isLargeInteger(number json.Number) bool {
	if strings.ContainsAny(string(number), ".eE") {
		return false
	}
	integer, err := strconv.ParseInt(string(number), 10, 64)
	return err != nil || integer > maxExactInteger || integer < -maxExactInteger
}
