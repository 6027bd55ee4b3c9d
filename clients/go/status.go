package tsq

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// messageStatus is the response to GET /message for one channel. A cluster's has an entry in
// Channels for each node that knows the id, the latest job first.
type messageStatus struct {
	Stored    bool            `json:"stored"`
	Published int64           `json:"published"`
	Body      []byte          `json:"body_base64"`
	Headers   Headers         `json:"headers"`
	Channels  []channelStatus `json:"channels"`
}

type channelStatus struct {
	State     State  `json:"state"`
	Completed bool   `json:"completed"`
	Attempts  int    `json:"attempts"`
	Due       int64  `json:"due"`
	Error     string `json:"error"`
	Record    struct {
		Outcome  string `json:"outcome"`
		Finished string `json:"finished"`
	} `json:"record"`
}

func (s *messageStatus) isPending() bool {
	return len(s.Channels) == 0 || s.Channels[0].State != Finished && s.Channels[0].State != Dead
}

// recency orders ended jobs. One without any known time may be the latest. In a tie, a dead job
// counts as earlier.
func (s *messageStatus) recency() []int64 {
	end, rank := s.Channels[0].Record.Finished, int64(1)
	if s.Channels[0].State == Dead {
		end, rank = s.Headers["##dead_at"], 0
	}
	if at, err := time.Parse(time.RFC3339, end); err == nil {
		return []int64{at.UnixMilli(), rank}
	}
	return []int64{cmp.Or(s.Published, math.MaxInt64), rank}
}

// mergeEnded merges what several nodes know of ended jobs with one id, as nsqd does for a cluster.
func mergeEnded(all []*messageStatus) *messageStatus {
	slices.SortStableFunc(all, func(a, b *messageStatus) int { return slices.Compare(b.recency(), a.recency()) })
	latest := all[0]
	for _, earlier := range all[1:] {
		latest.Channels = append(latest.Channels, earlier.Channels...)
	}
	return latest
}

func foundJob[T any](id string, status *messageStatus) *FoundJob[T] {
	job := &FoundJob[T]{ID: id, State: Waiting, Name: status.Headers["name"], Key: status.Headers["##key"]}
	if data := new(T); decodeData(status.Body, data) == nil {
		job.Data = data
	}
	if len(status.Channels) == 0 {
		return job // it waits in its topic, which may be paused
	}
	own := status.Channels[0]
	job.Attempts, job.Error = own.Attempts, own.Error
	job.Completed = own.Record.Outcome == "completed"
	if own.Record.Outcome == "" {
		// Several nodes may have had a job with this id. Without a record, all must agree.
		job.Completed = !slices.ContainsFunc(status.Channels, func(c channelStatus) bool { return !c.Completed })
	}
	switch {
	case !slices.Contains([]string{"", "completed", "unknown"}, own.Record.Outcome):
		job.State = State(own.Record.Outcome)
	case own.State == "deferred":
		job.State, job.Due = Delayed, time.UnixMilli(own.Due)
	case own.State == "in_flight":
		job.State = Running
	default:
		job.State = own.State
	}
	return job
}
