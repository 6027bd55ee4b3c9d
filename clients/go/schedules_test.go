package tsq_test

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
	"tsq.invalid/tsq.git/clients/go/tsqtest"
)

func TestSchedulesAreAddedReplacedListedAndRemoved(t *testing.T) {
	q := newStage(t, nil).queue
	weekly := tsq.Schedule{Every: 7 * 24 * time.Hour, Data: 7, Name: "digest", Attempts: 2, MaxRunTime: time.Minute}
	equal(t, must(q.Schedule(background, "d:7", weekly)), tsq.ResultAdded)
	found := must(q.FindSchedule(background, "d:7"))
	raw := weekly
	raw.Data = json.RawMessage("7")
	equal(t, found.Schedule, raw)
	equal(t, must(q.Schedule(background, "d:7", found.Schedule)), tsq.ResultUnchanged)
	equal(t, must(q.Schedule(background, "d:7", tsq.Schedule{Cron: "0 9 * * *", Data: 7})), tsq.ResultReplaced)
	must(q.Schedule(background, "d:8", weekly))
	must(q.Schedule(background, "e:1", weekly))

	first := must(q.ListSchedules(background, &tsq.ListSchedulesOptions{Prefix: "d:", Limit: 1}))
	second := must(q.ListSchedules(background, &tsq.ListSchedulesOptions{Prefix: "d:", After: first.Next}))
	equal(t, []any{len(second.Schedules), second.Schedules[0].ID, second.Next, second.Total}, []any{1, "d:8", "", 2})

	equal(t, must(q.Unschedule(background, "d:7")), tsq.ResultRemoved)
	equal(t, must(q.Unschedule(background, "d:7")), tsq.ResultNotFound)
	equal(t, must(q.FindSchedule(background, "d:7")), nil)
}

func TestAScheduleTakesNoKeyThatItsQueueIgnores(t *testing.T) {
	_, err := newStage(t, nil).queue.Schedule(background, "a", tsq.Schedule{Every: time.Hour, Data: 1, Key: "ann"})
	says(t, err, "OrderBy")
}

func TestADeclaredScheduleTakesNoKeyThatItsQueueIgnores(t *testing.T) {
	schedules := map[string]tsq.Schedule{"a": {Every: time.Hour, Data: 1, Key: "ann"}}
	s := newStage(t, &tsq.QueueOptions{Schedules: schedules})
	says(t, s.queue.Declare(background), "orders nothing")
	s.connect(tsq.Config{}, &tsq.QueueOptions{Schedules: schedules, OrderBy: "key"})
	equal(t, s.queue.Declare(background), nil)
}

func TestAQueueThatOnlyAddsRenewsItsSchedulesUntilItsClientIsClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &stage{T: t, server: tsqtest.NewServer(), refuse: func(string) string { return "" }}
		s.rewrite = strings.NewReplacer(`"durability"`, `"incarnation":"node.1","durability"`)
		s.connect(tsq.Config{}, &tsq.QueueOptions{Schedules: map[string]tsq.Schedule{"a": {Every: time.Hour, Data: 1}}})
		s.add(1)
		time.Sleep(25 * time.Second)
		equal(t, s.sent(`"schedules"`), 3)
		s.client.Close()
		time.Sleep(time.Minute)
		equal(t, s.sent(`"schedules"`), 3)
		s.add(1)
		time.Sleep(15 * time.Second)
		equal(t, s.sent(`"schedules"`), 4)
	})
}

func TestScheduleIsRepeatedWhileItsPartitionHasNoLeader(t *testing.T) {
	s := newStage(t, nil)
	s.connect(quick, nil)
	s.intercept = func(url string) (int, string) {
		reply := `{"replies":[{"outcome":"unknown","scope":"cluster","code":"INCOMPLETE","detail":"no leader"}]}`
		return map[bool]int{true: 200}[strings.HasSuffix(url, "/calls") && s.sent("/calls") <= 3], reply
	}
	equal(t, must(s.queue.Schedule(background, "a", tsq.Schedule{Every: time.Hour, Data: 7})), tsq.ResultAdded)
	equal(t, s.sent("/calls"), 4)
}
