package tsq

import (
	"encoding/json"
	"fmt"
	"time"
)

// Schedule adds a job at regular times. nsqd runs it, so no scheduler process is needed.
type Schedule struct {
	// Cron is a cron expression, such as "0 2 * * *". Give either Cron or Every.
	Cron string
	// Zone is the time zone of Cron, such as "Europe/Berlin"; UTC by default.
	Zone string
	// Every is an interval in whole seconds.
	Every time.Duration
	// Data is the data of each job. In its strings, {{due}} becomes the due time in ISO 8601.
	Data any
	// Missed says which runs are made up for after an outage: "skip", "once" or "all".
	Missed string
	// MaxMissed limits their number.
	MaxMissed int

	// The following are as in [AddOptions].
	Name, Key          string
	Priority, Attempts int
	Retry              string
}

// encodeSchedules returns the definitions that nsqd takes, and the settings that they need.
func encodeSchedules(topic string, schedules map[string]Schedule) (json.RawMessage, []string, error) {
	if schedules == nil {
		return nil, nil, nil
	}
	definitions := map[string]Settings{}
	var jobs []*outgoing
	for name, s := range schedules {
		job, err := encodeJob(s.Data, AddOptions{Priority: s.Priority, Attempts: s.Attempts, Retry: s.Retry})
		if err != nil {
			return nil, nil, fmt.Errorf("%w (schedule %q)", err, name)
		}
		jobs = append(jobs, job)
		definitions[topic+"."+name] = withoutZeros(Settings{
			"cron": s.Cron, "zone": s.Zone, "every": s.Every, "missed": s.Missed, "max_missed": s.MaxMissed,
			"body": string(job.body), "job_name": s.Name, "key": s.Key,
			"priority": s.Priority, "max_attempts": s.Attempts, "retry": s.Retry,
		})
	}
	encoded, err := json.Marshal(definitions)
	return encoded, settingsFor(jobs...), err
}

// keepsSchedules reports whether schedules are declared at an address. Nodes without replication
// would each run them, so every program chooses the same one, whatever the order of its addresses.
func (c *Client) keepsSchedules(n *node) bool {
	for _, other := range c.nodes {
		if other.url < n.url && !n.isReplicated() {
			return false
		}
	}
	return true
}
