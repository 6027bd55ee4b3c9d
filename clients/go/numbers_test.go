package tsq

import "testing"

func TestBodyMayHaveByteOrderMark(t *testing.T) {
	for body, want := range map[string]int64{"\ufeff7": 7, "\ufeff9007199254740993": 9007199254740993} {
		var got int64
		if err := decodeData([]byte(body), &got); err != nil || got != want {
			t.Errorf("%q: got %d, %v", body, got, err)
		}
	}
}
