package tsq

// The client of POST /watch at one address. docs/reference/job-calls.md describes the route.

import (
	"context"
	"maps"
	"sync"
	"time"
)

const (
	watchPath            = "/watch"
	maxWatchesPerRequest = 1000
	// watchWait is how long a request waits for an update. A node that has fallen silent is noticed that much later.
	watchWait = 5 * time.Second
)

type watchFields struct {
	Key     int    `json:"key"`
	Topic   string `json:"topic"`
	Channel string `json:"channel"`
	ID      string `json:"id"`
	// MessageID lets a watch that is sent again follow the same job. It needs the watcher's lock.
	MessageID string `json:"message_id,omitempty"`
	For       string `json:"for"`
	Identify  bool   `json:"identify"`
	EachNode  bool   `json:"each_node,omitempty"`
}

type watchRequest struct {
	Watcher string        `json:"watcher,omitempty"`
	Watch   []watchFields `json:"watch,omitempty"`
	Forget  []int         `json:"forget,omitempty"`
	WaitMs  *int64        `json:"wait_ms,omitempty"` // nil if the request takes no updates
}

type watchResponse struct {
	Watcher string   `json:"watcher"`
	Updates []update `json:"updates"`
}

type update struct {
	Key     int      `json:"key"`
	Outcome string   `json:"outcome"`
	Job     *jobView `json:"job"`
	Failure *struct {
		Reason Reason `json:"reason"`
		Detail string `json:"detail"`
	} `json:"failure"`
	Status int    `json:"status"`
	Code   string `json:"code"`
	Detail string `json:"detail"`
	err    error  // of a request, which ends all watches
}

type watch struct {
	watchFields
	latest chan update // has room for one
}

// tell replaces an update that the caller has not taken. It needs the watcher's lock.
func (w *watch) tell(u update) {
	select {
	case <-w.latest:
	default:
	}
	w.latest <- u
}

// A watchSession is what is known of one watcher in nsqd. The responses for an earlier one are ignored.
type watchSession struct {
	id                   string
	isWaiting, isEditing bool
}

// A watcher lets all watches of a client share one waiting request. While that waits, a second
// request brings nsqd the watches that begin or end.
type watcher struct {
	node    *node
	timeout time.Duration

	mu            sync.Mutex
	lastKey       int
	watches       map[int]*watch
	unsent        map[int]*watch
	forgotten     []int
	session       *watchSession
	isReplacement bool // whether the session replaces a lost one, and nsqd has not recognized it yet
}

func newWatcher(n *node, timeout time.Duration) *watcher {
	return &watcher{node: n, timeout: timeout, watches: map[int]*watch{}, unsent: map[int]*watch{}, session: &watchSession{}}
}

func (w *watcher) begin(fields watchFields) *watch {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isReplacement = w.isReplacement && len(w.watches) > 0
	w.lastKey++
	fields.Key = w.lastKey
	one := &watch{fields, make(chan update, 1)}
	w.watches[one.Key], w.unsent[one.Key] = one, one
	w.sendNext()
	return one
}

// end returns the job's message id, if nsqd has told it.
func (w *watcher) end(one *watch) (messageID string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watches[one.Key] != nil && w.unsent[one.Key] == nil {
		w.forgotten = append(w.forgotten, one.Key)
	}
	delete(w.watches, one.Key)
	delete(w.unsent, one.Key)
	w.sendNext()
	return one.MessageID
}

// sendNext needs the lock.
func (w *watcher) sendNext() {
	s := w.session
	hasChanges := len(w.unsent)+len(w.forgotten) > 0
	if s.isEditing || s.isWaiting && s.id == "" || !hasChanges && (s.isWaiting || len(w.watches) == 0) {
		return
	}
	count := min(len(w.forgotten), maxWatchesPerRequest)
	request := watchRequest{Watcher: s.id, Forget: w.forgotten[:count:count]}
	w.forgotten = w.forgotten[count:]
	for key, one := range w.unsent {
		if len(request.Watch) == maxWatchesPerRequest {
			break
		}
		request.Watch = append(request.Watch, one.watchFields)
		delete(w.unsent, key)
	}
	if s.isWaiting {
		s.isEditing = true
	} else {
		s.isWaiting, request.WaitMs = true, new(int64)
		if s.id != "" && len(w.unsent)+len(w.forgotten) == 0 {
			*request.WaitMs = watchWait.Milliseconds()
		}
	}
	go w.send(s, request)
}

func (w *watcher) send(s *watchSession, request watchRequest) {
	var response watchResponse
	timeout := w.timeout + time.Duration(orZero(request.WaitMs))*time.Millisecond
	err := w.node.try(context.Background(), timeout, func(ctx context.Context, n *node) error {
		return n.sendJSON(ctx, "POST", watchPath, nil, request, &response)
	})
	w.mu.Lock()
	defer w.mu.Unlock()
	if s != w.session {
		return
	}
	if err != nil {
		w.fail(err)
	} else {
		w.receive(request, response)
	}
	w.sendNext()
}

func (w *watcher) receive(request watchRequest, response watchResponse) {
	w.isReplacement = w.isReplacement && request.Watcher == ""
	if request.WaitMs == nil {
		w.session.isEditing = false
		return
	}
	w.session.isWaiting, w.session.id = false, response.Watcher
	for _, u := range response.Updates {
		one := w.watches[u.Key]
		if u.Outcome != "changed" {
			delete(w.watches, u.Key)
		} else if one == nil {
			w.forgotten = append(w.forgotten, u.Key) // the request that ended it has overtaken the one that began it
		} else {
			one.MessageID = u.Job.MessageID
		}
		if one != nil {
			one.tell(u)
		}
	}
}

func (w *watcher) fail(err error) {
	w.session, w.forgotten = &watchSession{}, nil
	if hasCode(err, "WATCHER_NOT_FOUND") && !w.isReplacement {
		w.isReplacement = true
		maps.Copy(w.unsent, w.watches)
		return
	}
	for _, one := range w.watches {
		one.tell(update{err: err})
	}
	clear(w.watches)
	clear(w.unsent)
}
