package tsq

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestARequestTimesOutOnlyWithoutProgress(t *testing.T) {
	t.Parallel()
	const timeout = 2 * time.Second
	for name, c := range map[string]struct {
		connecting time.Duration
		serve      http.HandlerFunc
		want       error
	}{
		"a slow connection": {connecting: timeout + timeout/4, serve: func(http.ResponseWriter, *http.Request) {}},
		"a slow response": {serve: func(w http.ResponseWriter, _ *http.Request) {
			for range 25 {
				w.Write([]byte("x"))
				w.(http.Flusher).Flush()
				time.Sleep(timeout / 20)
			}
		}},
		"a response that stops": {want: errSilent, serve: func(w http.ResponseWriter, r *http.Request) {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := httptest.NewServer(c.serve)
			defer server.Close()
			transport := &http.Transport{DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
				time.Sleep(c.connecting)
				return dial(ctx, address, timeout)
			}}
			request, _ := http.NewRequest("GET", server.URL, nil)
			if _, _, err := exchange(transport, request, nil, timeout); err != c.want {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}
