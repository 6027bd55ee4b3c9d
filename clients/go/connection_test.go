package tsq_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

// quick retries within milliseconds.
var quick = tsq.Config{Lease: time.Second, Timeout: time.Minute}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestSpellingsOfAnAddress(t *testing.T) {
	for given, want := range map[string]string{
		"mq:80": "http://mq:80", "mq:80/": "http://mq:80", " HTTP://mq:80/\n": "http://mq:80", "//mq:80": "http://mq:80",
		"mq": "http://mq:4151", "http://mq": "http://mq", "https://mq/tsq/": "https://mq/tsq", "mq:80, other:80": "http://mq:80",
		":80": "http://127.0.0.1:80", "80": "http://127.0.0.1:80", "::1": "http://[::1]:4151", "[::1]": "http://[::1]:4151",
		"[::1]:80": "http://[::1]:80", "10.0.0.1": "http://10.0.0.1:4151",
	} {
		s := tsqtest.NewServer()
		var first string
		transport := roundTripper(func(r *http.Request) (*http.Response, error) {
			if first == "" {
				first = r.URL.String()
			}
			r.URL.Path = strings.TrimPrefix(r.URL.Path, "/tsq")
			return s.RoundTrip(r)
		})
		client := must(tsq.NewClient(tsq.Config{URLs: []string{given}, Transport: transport}))
		equal(t, client.Publish(background, "t", []byte("1"), nil), nil)
		equal(t, first, want+"/info")
	}
	for given, want := range map[string]string{
		"redis://:secret@mq:6379/0": "redis://", "amqp://guest:secret@mq": "4151", "tcp://mq:4150": "4151", "http://ann:secret@mq": "Secret",
		"ann:secret://@mq": "Secret", "": "empty", "http://": "must look like", "mq:http": "must look like", "mq:80?topic=a": "must look like",
	} {
		_, err := tsq.NewClient(tsq.Config{URLs: []string{given}})
		says(t, err, want)
		equal(t, strings.Contains(err.Error(), "secret"), false)
	}
}

func TestAWrongPortIsNamedAtOnce(t *testing.T) {
	respond := func(status int, body string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			io.WriteString(w, body)
		}
	}
	for want, serve := range map[string]http.HandlerFunc{
		"nsqlookupd": respond(200, `{"version":"1.3.0"}`),
		"web UI":     respond(404, `{"message":"NOT_FOUND"}`),
		"no TLS":     respond(200, ""),
		"TCP port": func(w http.ResponseWriter, _ *http.Request) {
			conn, _, _ := w.(http.Hijacker).Hijack()
			defer conn.Close()
			io.WriteString(conn, "\x00\x00\x00\x12\x00\x00\x00\x01E_BAD_PROTOCOL")
		},
	} {
		server := httptest.NewServer(serve)
		defer server.Close()
		if want == "no TLS" {
			server.URL = strings.Replace(server.URL, "http", "https", 1)
		}
		err := must(tsq.NewClient(tsq.Config{URLs: []string{server.URL}, Logger: silent})).Publish(background, "t", []byte("1"), nil)
		says(t, err, want)
		says(t, err, "4151")
		equal(t, []bool{errors.Is(err, &tsq.Error{Code: tsq.CodeNotSupported}), errors.Is(err, tsq.ErrUnavailable)}, []bool{true, false})
	}
}

func TestAnOlderNsqdIsRefusedByName(t *testing.T) {
	for info, want := range map[string]string{
		`{"version":"1.3.0","tcp_port":4150}`:                                    "http://old:4151 is an nsqd of NSQ",
		`{"version":"1.3.0","tcp_port":4150,"features":["queues","durability"]}`: "http://old:4151 is an nsqd older than tsq 0.9.0",
	} {
		t.Run(want, func(t *testing.T) {
			s := newStage(t, nil)
			s.intercept = func(url string) (int, string) { return map[bool]int{true: 200}[strings.HasPrefix(url, "old:")], info }
			s.connect(tsq.Config{URLs: []string{"old"}}, nil)
			_, err := s.queue.Add(background, 1, nil)
			for _, err := range []error{err, s.client.Publish(background, "t", []byte("1"), nil), s.queue.Work(background, succeed, nil)} {
				says(t, err, "NOT_SUPPORTED: "+want)
				equal(t, errors.Is(err, tsq.ErrUnavailable), false)
			}
			equal(t, s.sent("/"), s.sent("/info"))
			s.connect(tsq.Config{URLs: []string{"old", "new"}}, nil)
			equal(t, must(s.queue.Add(background, 1, nil)).Status, tsq.StatusAdded)
		})
	}
}

func TestANodeThatCannotKeepTheDurabilityIsPassedOver(t *testing.T) {
	s := newStage(t, nil)
	s.intercept = func(url string) (int, string) {
		return map[bool]int{true: 503}[strings.HasPrefix(url, "a:4151/pub")], `{"message":"DURABILITY_UNAVAILABLE"}`
	}
	s.connect(tsq.Config{URLs: []string{"a", "b"}}, nil)
	must(s.queue.Add(background, 1, nil))
	s.add(2)
	equal(t, s.client.Publish(background, "q", []byte("1"), nil), nil)
	equal(t, s.count(tsq.Waiting), 4)
}

func TestANodeIsToldThatAnotherReplicatesAQueue(t *testing.T) {
	s := newStage(t, nil)
	var told []string
	level := map[byte]string{'a': `"durability":"replicated"`, 'b': `"durability":"synced","durability_gap":"it has no --replicate-to"`}
	s.intercept = func(url string) (int, string) {
		if !strings.Contains(url, "/declare") {
			return map[bool]int{true: 503}[strings.HasPrefix(url, "a:4151/pub")], `{"message":"EXITING"}`
		}
		if strings.Contains(url, "replicated=true") {
			told = append(told, url[:1])
		}
		return 200, `{"settings":{},` + level[url[0]] + `}`
	}
	s.connect(tsq.Config{URLs: []string{"a", "b"}}, nil)
	must(s.queue.Add(background, 1, nil))
	equal(t, told, []string{"b"})

	level['a'], level['b'] = `"durability":"synced"`, `"durability":"synced"` // by an operator
	equal(t, s.client.Declare(background, "q", "audit", nil), nil)
	equal(t, len(told), 2) // the first reply has ended it
}

func TestAPublishAsksForDurability(t *testing.T) {
	s := newStage(t, nil)
	s.intercept = func(url string) (int, string) {
		equal(t, strings.Contains(url, "durable=true"), strings.Contains(url, "/pub"))
		return 0, ""
	}
	equal(t, s.client.Publish(background, "t", []byte("1"), nil), nil)
}

func TestAClientWithTLSSendsNoSecretWithoutIt(t *testing.T) {
	trusting := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: x509.NewCertPool()}}
	for _, config := range []tsq.Config{
		{URLs: []string{"https://a", "b:4151"}}, {URLs: []string{"http://a,https://b"}}, {URLs: []string{"a:4152"}, Transport: trusting},
	} {
		must(tsq.NewClient(config))
		config.Secret = "app:pw"
		_, err := tsq.NewClient(config)
		says(t, err, "would get the Secret")
	}
	_, err := tsq.NewClient(tsq.Config{Secret: "app:pw", TLS: &tls.Config{}})
	says(t, err, "not an https URL")
	must(tsq.NewClient(tsq.Config{Secret: "app:pw", Transport: http.DefaultTransport.(*http.Transport).Clone()}))
}

func TestAResponseThatIsNotNsqdsIsUnavailable(t *testing.T) {
	for body, status := range map[string]int{
		"404 page not found": 404, `{"message":"no Route matched"}`: 404, "<html>Moved</html>": 302, "<html>Not Allowed</html>": 405,
		"<html>Back soon</html>": 200, `{"status":"maintenance","version":"2"}`: 200, "": 200, "null": 200,
	} {
		t.Run(body, func(t *testing.T) {
			s := newStage(t, nil)
			s.connect(quick, nil)
			// The first request for each route is intercepted.
			isSeen := map[string]bool{}
			s.intercept = func(url string) (int, string) {
				s.mu.Lock()
				defer s.mu.Unlock()
				if path, _, _ := strings.Cut(url, "?"); !isSeen[path] {
					isSeen[path] = true
					return status, body
				}
				return 0, ""
			}
			equal(t, must(s.queue.Add(background, 1, &tsq.AddOptions{ID: "a"})).Status, tsq.StatusAdded)
			equal(t, must(s.queue.Add(background, 2, &tsq.AddOptions{ID: "a", Replace: tsq.ReplaceWaiting})).Status, tsq.StatusReplaced)
			equal(t, *must(s.queue.Find(background, "a")).Data, 2)
			equal(t, must(s.queue.Cancel(background, "a")), true)
			s.add(2)
			stop := s.start(tsq.WorkOptions{}, succeed)
			s.await(2, tsq.Finished)
			stop()

			lasting := &stage{T: t, intercept: func(string) (int, string) { return status, body }}
			lasting.connect(tsq.Config{Timeout: 50 * time.Millisecond}, nil)
			equal(t, errors.Is(lasting.queue.Declare(background), tsq.ErrUnavailable), true)
		})
	}
}

func TestAProxysRefusalOfTheRequestIsNotRepeated(t *testing.T) {
	s := newStage(t, nil)
	for i, status := range []int{400, 401, 413} {
		s.intercept = func(string) (int, string) { return status, "<html>" }
		equal(t, errors.Is(s.queue.Declare(background), tsq.ErrUnavailable), false)
		equal(t, s.sent("/"), i+1)
	}
}

func TestANameThatDoesNotResolveIsRetried(t *testing.T) {
	s, failures := tsqtest.NewServer(), 2
	config := quick
	config.Logger, config.Transport = silent, roundTripper(func(r *http.Request) (*http.Response, error) {
		if failures--; failures >= 0 {
			return nil, &net.OpError{Op: "dial", Err: &net.DNSError{Name: "nsqd", IsNotFound: true}}
		}
		return s.RoundTrip(r)
	})
	equal(t, must(tsq.NewClient(config)).Publish(background, "t", []byte("1"), nil), nil)
	equal(t, len(s.Jobs("t")), 1)
}

func TestNodesThatBecomeAClusterAnswerForOneThatIsDown(t *testing.T) {
	s := newStage(t, nil)
	config := quick
	config.URLs = []string{"a", "b"}
	s.connect(config, nil)
	equal(t, s.client.Declare(background, "t", "c", nil), nil)
	s.intercept = func(url string) (int, string) {
		switch {
		case strings.HasPrefix(url, "b:"):
			return 502, ""
		case strings.HasSuffix(url, "/info"):
			return 200, `{"features":["results"],"peers":[]}`
		}
		return 0, ""
	}
	equal(t, s.client.Declare(background, "t", "c", nil), nil)
}
