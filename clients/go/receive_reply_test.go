package tsq

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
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

// unquoted gets a body from encoding/json/v2 without the copy that a string would need.
type unquoted []byte

func (u *unquoted) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	quoted, err := decoder.ReadValue()
	if err == nil {
		*u, err = jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted)
	}
	return err
}

// BenchmarkReceiveReply compares the quick reader with the fastest use of encoding/json/v2.
func BenchmarkReceiveReply(b *testing.B) {
	type message struct {
		receivedMessage
		Headers map[string]string `json:"headers"`
		Body    unquoted          `json:"body"`
	}
	small := `{"text":"` + strings.Repeat("x", 189) + `"}`
	large := "[" + strings.Repeat(`{"sku":"A-1234567","name":"a thing","count":12,"price":1999},`, 1000) + "{}]"
	for _, batch := range []struct {
		count int
		data  string
	}{{1, small}, {100, small}, {10, large}} {
		one := fmt.Sprintf(`{"token":"%040[1]d","id":"%016[1]d","attempts":1,"published_ms":1700000000000,`+
			`"publish_id":"%032[1]d","headers":{"##id":"%032[1]d"},"body":%[2]q}`, 1, batch.data)
		body := []byte(`{"messages":[` + strings.Repeat(one+",", batch.count-1) + one + `],"lease_ms":15000}`)
		name := fmt.Sprintf("%dx%dB/", batch.count, len(batch.data))
		b.Run(name+"quick", func(b *testing.B) {
			for b.Loop() {
				if reply := (receiveReply{Messages: make([]receivedMessage, 0, batch.count)}); !reply.readUsual(body) {
					b.Fatal("the response is left to encoding/json")
				}
			}
		})
		b.Run(name+"v2", func(b *testing.B) {
			for b.Loop() {
				reply := struct {
					Messages []message `json:"messages"`
				}{make([]message, 0, batch.count)}
				if err := jsonv2.Unmarshal(body, &reply, jsontext.AllowDuplicateNames(true)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
