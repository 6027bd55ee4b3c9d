package tsq

import (
	"database/sql/driver"
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
)

func TestBodyMayHaveByteOrderMark(t *testing.T) {
	for body, want := range map[string]int64{"\ufeff7": 7, "\ufeff9007199254740993": 9007199254740993} {
		var got int64
		if err := decodeData([]byte(body), &got); err != nil || got != want {
			t.Errorf("%q: got %d, %v", body, got, err)
		}
	}
}

func TestALargeIntegerStaysExactInANamedInterface(t *testing.T) {
	var got []driver.Value
	err := decodeData([]byte(`[9007199254740993,1,"9007199254740993"]`), &got)
	if want := []driver.Value{json.Number("9007199254740993"), 1.0, "9007199254740993"}; err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v, %v", got, err)
	}
}

func TestALargeIntegerChangesNoOtherRule(t *testing.T) {
	type data struct {
		ID    int64
		Count int
		Label fmt.Stringer
	}
	for _, rest := range []string{`"count":1,"COUNT":2}`, `"count":"1"}`, `"label":1}`, `"count":1}x`, `"count":`} {
		body := []byte(`{"id":9007199254740993,` + rest)
		var got, want data
		err, wantErr := decodeData(body, &got), json.Unmarshal(body, &want)
		if got != want || !reflect.DeepEqual(err, wantErr) {
			t.Errorf("%s: got %v, %v; want %v, %v", body, got, err, want, wantErr)
		}
	}
}
