package tsqtest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	tsq "tsq.invalid/tsq.git/clients/go"
)

const patience = time.Minute

var brokerURL = regexp.MustCompile(`(?m)^ +nsqd-1 .* (http://\S+)\n`)

// Broker is a real nsqd with an empty data directory, for tests of channels, filters, order and retries.
type Broker struct {
	// URL is its HTTP address.
	URL string
	t   testing.TB

	hasTopology bool
}

// StartBroker runs "tsq up" until the test ends. topology is the path of a file for "tsq apply", or empty.
// It needs the command tsq on the path, or another command in the variable TSQ_COMMAND, such as "/app/node_modules/.bin/tsq".
func StartBroker(t testing.TB, topology string) *Broker {
	t.Helper()
	folder := t.TempDir()
	words := strings.Fields(cmp.Or(strings.TrimSpace(os.Getenv("TSQ_COMMAND")), "tsq"))
	words = append(words, "up", "--base-port=0", "--nsqadmin=false", "--stop-with-stdin", "--data="+filepath.Join(folder, "data"))
	if topology != "" {
		words = append(words, "--topology="+topology)
	}
	log, err := os.Create(filepath.Join(folder, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	command := exec.Command(words[0], words[1:]...)
	command.Stdout, command.Stderr = log, log
	// A test that times out runs no cleanup, but its end closes this pipe.
	stdin, err := command.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := command.Start(); err != nil {
		t.Fatalf("tsqtest: %v; install tsq, or set TSQ_COMMAND", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- command.Wait() }()
	t.Cleanup(func() {
		_ = stdin.Close() // it fails only if the process has ended
		<-ended
	})
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		hasFailed := len(ended) > 0 || time.Since(began) > patience
		output, _ := os.ReadFile(log.Name()) // the failure below covers this too
		if hasFailed {
			t.Fatalf("tsqtest: tsq up has not started:\n%s", output)
		}
		if found := brokerURL.FindSubmatch(output); found != nil {
			return &Broker{URL: string(found[1]), t: t, hasTopology: topology != ""}
		}
	}
}

// Client returns a client of the broker. Its lease is short, so that its consumers stop soon.
func (b *Broker) Client() *tsq.Client {
	b.t.Helper()
	client, err := tsq.NewClient(tsq.Config{URLs: []string{b.URL}, Lease: 2 * time.Second})
	if err != nil {
		b.t.Fatal(err)
	}
	return client
}

// Drain calls consume, which runs a consumer of the channel, such as [tsq.Consumer.Run]. It ends that
// call's context once no message is waiting or running, and returns its error. Messages that are delayed
// or wait for a retry stay, with those behind them in their key. It fails if others are left after a minute. It refuses a missing channel, which
// would get no message, except for the first channel of a topic in a broker without a topology.
func (b *Broker) Drain(ctx context.Context, topic, channel string, consume func(context.Context) error) error {
	if stats, err := b.stats(topic); err != nil {
		return err
	} else if stats.channel(channel) == nil && (b.hasTopology || len(stats.Channels) > 0) {
		return errors.New("tsqtest: " + topic + " has no channel " + channel + "; put it in the topology, or declare it before publishing")
	}
	ctx, stop := context.WithTimeout(ctx, patience)
	defer stop()
	outcome := make(chan error, 1)
	go func() {
		defer stop()
		for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
			if isDrained, err := b.isDrained(topic, channel); isDrained || err != nil {
				outcome <- err
				return
			}
		}
		outcome <- errors.New("tsqtest: " + topic + "/" + channel + " still has messages")
	}()
	err := consume(ctx)
	stop()
	return cmp.Or(err, <-outcome)
}

type topicStats struct {
	Depth    int
	Channels []channelStats
}

type channelStats struct {
	Name     string `json:"channel_name"`
	Depth    int
	Held     int `json:"held_count"`
	InFlight int `json:"in_flight_count"`
}

func (t topicStats) channel(name string) *channelStats {
	for i := range t.Channels {
		if t.Channels[i].Name == name {
			return &t.Channels[i]
		}
	}
	return nil
}

func (b *Broker) isDrained(topic, channel string) (bool, error) {
	stats, err := b.stats(topic)
	own := stats.channel(channel)
	return own != nil && stats.Depth+own.Depth-own.Held+own.InFlight == 0, err
}

// stats has no channels for a missing topic.
func (b *Broker) stats(topic string) (topicStats, error) {
	query := url.Values{"format": {"json"}, "topic": {topic}}
	response, err := (&http.Client{Timeout: patience}).Get(b.URL + "/stats?" + query.Encode())
	if err != nil {
		return topicStats{}, err
	}
	defer response.Body.Close()
	var stats struct{ Topics []topicStats }
	if err := json.NewDecoder(response.Body).Decode(&stats); err != nil || len(stats.Topics) == 0 {
		return topicStats{}, err
	}
	return stats.Topics[0], nil
}
