package tsq

// Even encoding/json/v2 would cost a busy worker an eighth of its rate, so the usual response to /receive
// is read here in one pass. Anything unusual, including every error, is left to encoding/json.

import (
	"bytes"
	"encoding/json/jsontext"
	"unicode/utf8"
)

type receiveReply struct {
	tokenReply
	Messages     []receivedMessage `json:"messages"`
	Scope        string            `json:"scope"`
	MaxRunTimeMs int64             `json:"max_run_time_ms"`
	MaxAttempts  int64             `json:"max_attempts"`
	KeepsResults bool              `json:"keeps_results"`
}

type receivedMessage struct {
	Token       string  `json:"token"`
	ID          string  `json:"id"`
	PublishID   string  `json:"publish_id"`
	Key         string  `json:"key"`
	Attempts    int64   `json:"attempts"`
	PublishedMs int64   `json:"published_ms"`
	Suspect     bool    `json:"suspect"`
	RunLimitMs  int64   `json:"run_limit_ms"` // the job's own
	Headers     Headers `json:"headers"`
	Text        string  `json:"body"`
	Bytes       []byte  `json:"body_base64"`
}

// readUsual reports whether it has read the whole body. It stores a text body in Bytes.
func (r *receiveReply) readUsual(body []byte) bool {
	s := &jsonScanner{rest: body}
	s.object(func(name []byte) {
		switch string(name) {
		case "messages":
			s.list('[', ']', func() {
				r.Messages = append(r.Messages, receivedMessage{})
				r.Messages[len(r.Messages)-1].read(s)
			})
		case "results":
			s.list('[', ']', func() { r.Results = append(r.Results, readResult(s)) })
		case "scope":
			r.Scope = string(s.text())
		case "lease_ms":
			s.number()
		case "run_limit_ms":
			r.RunLimitMs = s.number()
		case "max_run_time_ms":
			r.MaxRunTimeMs = s.number()
		case "max_attempts":
			r.MaxAttempts = s.number()
		case "keeps_results":
			r.KeepsResults = s.isTrue()
		default:
			s.fail()
		}
	})
	return !s.hasFailed && len(s.rest) == 0 && utf8.Valid(body)
}

func (m *receivedMessage) read(s *jsonScanner) {
	s.object(func(name []byte) {
		switch string(name) {
		case "token":
			m.Token = string(s.text())
		case "id":
			m.ID = string(s.text())
		case "publish_id":
			m.PublishID = string(s.text())
		case "key":
			m.Key = string(s.text())
		case "attempts":
			m.Attempts = s.number()
		case "published_ms":
			m.PublishedMs = s.number()
		case "run_limit_ms":
			m.RunLimitMs = s.number()
		case "headers":
			m.Headers = Headers{}
			s.object(func(name []byte) { m.Headers[string(name)] = string(s.text()) })
		case "body":
			m.Bytes = s.text()
		default:
			s.fail()
		}
	})
}

func readResult(s *jsonScanner) (result tokenResult) {
	s.object(func(name []byte) {
		switch value := s.text(); {
		case string(name) == "outcome" && string(value) == "ok":
			result.Outcome = "ok"
		case string(name) != "token":
			s.fail()
		}
	})
	return result
}

// A jsonScanner reads JSON without spaces. After a failure it has nothing left to read.
type jsonScanner struct {
	rest      []byte
	hasFailed bool
}

func (s *jsonScanner) fail() { s.rest, s.hasFailed = nil, true }

func (s *jsonScanner) skip(b byte) bool {
	isNext := len(s.rest) > 0 && s.rest[0] == b
	if isNext {
		s.rest = s.rest[1:]
	}
	return isNext
}

func (s *jsonScanner) expect(b byte) {
	if !s.skip(b) {
		s.fail()
	}
}

func (s *jsonScanner) list(opening, closing byte, readItem func()) {
	if s.expect(opening); s.skip(closing) {
		return
	}
	for readItem(); s.skip(','); {
		readItem()
	}
	s.expect(closing)
}

func (s *jsonScanner) object(readValue func(name []byte)) {
	s.list('{', '}', func() {
		name := s.text()
		s.expect(':')
		readValue(name)
	})
}

func (s *jsonScanner) isTrue() (isTrue bool) {
	if s.rest, isTrue = bytes.CutPrefix(s.rest, []byte("true")); !isTrue {
		s.fail()
	}
	return isTrue
}

// number reads a natural number that an int64 surely holds.
func (s *jsonScanner) number() (value int64) {
	const maxDigits = 18
	digits := 0
	for ; digits < min(len(s.rest), maxDigits) && s.rest[digits] >= '0' && s.rest[digits] <= '9'; digits++ {
		value = 10*value + int64(s.rest[digits]-'0')
	}
	if s.rest = s.rest[digits:]; digits == 0 {
		s.fail()
	}
	return value
}

// text reads a string. One without escapes is a part of the input, with no room to append to.
func (s *jsonScanner) text() []byte {
	quoted := s.rest
	s.expect('"')
	end := closingQuote(s.rest)
	if end < 0 {
		s.fail()
		return nil
	}
	raw := s.rest[:end:end]
	s.rest = s.rest[end+1:]
	escape := bytes.IndexByte(raw, '\\')
	if escape < 0 {
		return raw
	}
	unescaped := make([]byte, 0, len(raw))
	for ; escape >= 0; escape = bytes.IndexByte(raw, '\\') {
		escaped := raw[escape+1]
		if escaped != '"' && escaped != '\\' {
			return s.unusualText(quoted[:end+2])
		}
		unescaped, raw = append(append(unescaped, raw[:escape]...), escaped), raw[escape+2:]
	}
	return append(unescaped, raw...)
}

func (s *jsonScanner) unusualText(quoted []byte) []byte {
	text, err := jsontext.AppendUnquote(make([]byte, 0, len(quoted)), quoted)
	if err != nil {
		s.fail()
	}
	return text
}

// closingQuote returns the index of the first quote that is not escaped, or -1.
func closingQuote(text []byte) int {
	for from := 0; ; {
		found := bytes.IndexByte(text[from:], '"')
		if found < 0 {
			return -1
		}
		end := from + found
		backslashes := 0
		for backslashes < found && text[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return end
		}
		from = end + 1
	}
}
