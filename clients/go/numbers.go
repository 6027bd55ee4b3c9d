package tsq

// encoding/json decodes every number in an "any" as a float64, which rounds a 64-bit id.

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"strconv"
	"strings"
)

const (
	maxExactInteger = 1 << 53
	// exactDigits is how many digits a float64 always holds.
	exactDigits = 15
)

var exactIntegers = jsonv2.JoinOptions(json.DefaultOptionsV1(), jsonv2.WithUnmarshalers(jsonv2.UnmarshalFromFunc(decodeNumber)))

// decodeData is like json.Unmarshal, but an integer beyond ±2^53 in an "any" becomes a json.Number.
func decodeData(body []byte, into any) error {
	if body = withoutByteOrderMark(body); !hasLongNumber(body) {
		return json.Unmarshal(body, into)
	}
	return jsonv2.Unmarshal(body, into, exactIntegers)
}

// withoutByteOrderMark skips the mark with which editors on Windows begin a file, as nsqd's filters do.
func withoutByteOrderMark(text []byte) []byte {
	return bytes.TrimPrefix(text, []byte("\ufeff"))
}

// hasLongNumber spares most jobs decodeNumber, which doubles the time. It also finds digits in a string.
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

// decodeNumber is offered a pointer to every value, since a *any would miss a type such as driver.Value.
func decodeNumber(decoder *jsontext.Decoder, into any) error {
	target := reflect.ValueOf(into).Elem()
	if target.Kind() != reflect.Interface || target.Type().NumMethod() > 0 || decoder.PeekKind() != jsontext.KindNumber {
		return errors.ErrUnsupported
	}
	text, err := decoder.ReadValue()
	if err != nil {
		return err
	}
	number := json.Number(text)
	if float, err := number.Float64(); err == nil && !isLargeInteger(number) {
		target.Set(reflect.ValueOf(float))
	} else {
		target.Set(reflect.ValueOf(number))
	}
	return nil
}

func isLargeInteger(number json.Number) bool {
	if strings.ContainsAny(string(number), ".eE") {
		return false
	}
	integer, err := strconv.ParseInt(string(number), 10, 64)
	return err != nil || integer > maxExactInteger || integer < -maxExactInteger
}
