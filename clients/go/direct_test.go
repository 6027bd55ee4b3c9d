package tsq

import (
	"bufio"
	"bytes"
	"io"
	"math/rand/v2"
	"net/http"
	"testing"
)

// Whatever usualBody accepts of valid HTTP, net/http reads in the same way.
func TestTheUsualBodyIsWhatNetHTTPReads(t *testing.T) {
	const usual = "HTTP/1.1 200 OK\r\nContent-Type: text/plain\r\nContent-Length: 12\r\nConnection: keep-alive\r\n\r\n{\r\n\r\n\"a\":10}"
	if _, isUsual := usualBody([]byte(usual)); !isUsual {
		t.Fatal("the usual response is left to net/http")
	}
	for length := range len(usual) {
		if _, isUsual := usualBody([]byte(usual[:length])); isUsual {
			t.Fatalf("%q is accepted", usual[:length])
		}
	}
	random := rand.New(rand.NewPCG(1, 2))
	const alphabet = "\r\n: 012cC"
	for range 20000 {
		text := []byte(usual)
		for range 1 + random.IntN(2) {
			text[random.IntN(len(text))] = alphabet[random.IntN(len(alphabet))]
		}
		got, isUsual := usualBody(text)
		response, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(text)), nil)
		if !isUsual || err != nil {
			continue
		}
		if want, err := io.ReadAll(response.Body); err != nil || response.Close || !bytes.Equal(got, want) {
			t.Fatalf("%q has the body %q, want %q", text, got, want)
		}
	}
}
