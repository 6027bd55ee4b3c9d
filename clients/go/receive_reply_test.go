package tsq

import (
	"encoding/json"
	"math/rand/v2"
	"reflect"
	"testing"
)

const usualReply = `{"messages":[{"token":"t1","id":"a","attempts":2,"published_ms":1700000000000,"run_limit_ms":5,"publish_id":"p","key":"k",` +
	`"headers":{"##id":"p","a\"b":"\u00e9\n"},"body":"{\"a\":\"\\\\\"}é"},{"token":"t2","id":"b","attempts":1,"headers":{},"body":"x"}],` +
	`"lease_ms":15000,"max_run_time_ms":7,"run_limit_ms":9,"max_attempts":5,"keeps_results":true,"scope":"node","results":[{"token":"t0","outcome":"ok"}]}`

// Whatever the quick reader accepts of valid JSON, it reads as encoding/json does.
func TestTheQuickReaderAgreesWithEncodingJSON(t *testing.T) {
	if !new(receiveReply).readUsual([]byte(usualReply)) {
		t.Fatal("the usual response is left to encoding/json")
	}
	random := rand.New(rand.NewPCG(1, 2))
	const alphabet = "\"\\{}[],:0u9nx- \xff"
	for round := range 20000 {
		body := []byte(usualReply)
		for range min(round, 1+round%3) {
			body[random.IntN(len(body))] = alphabet[random.IntN(len(alphabet))]
		}
		var got, want receiveReply
		if got.readUsual(body[:random.IntN(len(body))]) && len(got.Results) == 0 {
			t.Fatalf("a part of %s is accepted", body)
		}
		if got = (receiveReply{}); !got.readUsual(body) || json.Unmarshal(body, &want) != nil {
			continue
		}
		for i := range want.Messages {
			want.Messages[i].Bytes, want.Messages[i].Text = []byte(want.Messages[i].Text), ""
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("%s is read as %+v, want %+v", body, got, want)
		}
	}
}
