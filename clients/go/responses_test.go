package tsq

import (
	"testing"
	"time"
)

func TestFinishesGatherOnlyWhileNothingWaitsForThem(t *testing.T) {
	declare := func(w *worker, orderBy, fairBy string) {
		w.learn(declared{Durability: "written", Settings: Settings{"order_by": orderBy, "fair_by": fairBy}})
	}
	for name, c := range map[string]struct {
		change    func(*worker)
		mayGather bool
	}{
		"a backlog":       {func(*worker) {}, true},
		"below the limit": {func(w *worker) { w.finished = make([]*lease, maxGathered-1) }, true},
		"at the limit":    {func(w *worker) { w.finished = make([]*lease, maxGathered) }, false},
		"after the time":  {func(w *worker) { w.finishedAt = time.Now().Add(-gatherTime) }, false},
		"no backlog":      {func(w *worker) { w.hasBacklog = false }, false},
		"no free slot":    {func(w *worker) { w.busy = 1 }, false},
		"order_by":        {func(w *worker) { declare(w, "key", "off") }, false},
		"fair_by":         {func(w *worker) { declare(w, "off", "json:/a") }, false},
	} {
		w := &worker{concurrency: 1, hasBacklog: true, finished: make([]*lease, 1), finishedAt: time.Now().Add(time.Hour)}
		w.finishRules = &finishRules{}
		declare(w, "off", "off")
		if c.change(w); w.mayGather() != c.mayGather {
			t.Errorf("%s: mayGather is %v", name, !c.mayGather)
		}
	}
}

func TestANodeThatLacksSomethingIsStillNsqd(t *testing.T) {
	for body, want := range map[string]bool{"OK": true, "OK - no quorum": true, "OK - shards out of reach: 1, 5": true, "OKAY": false} {
		if got := isReplyOfNsqd("/delivering", []byte(body)); got != want {
			t.Errorf("%q: got %t", body, got)
		}
	}
}
