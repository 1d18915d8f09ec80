// Package fromkafka posts the records of a Kafka topic to a webhook of Orbit.
//
// An offset is committed only when all earlier records are finished, so a crash repeats requests and loses none. A
// record's delivery id is its place in Kafka, which makes the repeat harmless. A record is sent only when the previous
// one with its key is finished. That order also holds while two relays believe that they own a partition, because
// neither sends a record before Orbit has accepted its predecessor.
//
//	command.go      flags
//	consumer.go     the consumer group, and the loop that fetches
//	offsets.go      the first commit of a partition
//	partition.go    the senders of one partition, and its stop
//	window.go       its records: their order, and the offset to commit
//	delivery.go     one attempt to finish a record
//	webhook.go      one request to Orbit, and what its answer means
//	headers.go      a record's place, key and headers in that request
//	dead_letter.go  the copy of a refused record
//	status.go       readiness, metrics and the log
package fromkafka

import (
	"context"
	"time"

	"orbit-relay/internal/cli"
	"orbit-relay/internal/health"
	"orbit-relay/internal/kafka"
	"orbit-relay/internal/web"
)

const synopsis = `Usage: orbit-relay from-kafka --topic TOPIC --group GROUP --webhook URL --secret-file FILE [FLAGS]

Posts each record of a Kafka topic to a webhook with the scheme standard.`

const maxConcurrency = 1000

type options struct {
	kafka          kafka.Connection
	webhook        web.WebhookOptions
	topic          string
	group          string
	deadLetter     string
	healthAddress  string
	concurrency    int
	notFoundFor    time.Duration
	sessionTimeout time.Duration
}

// Main runs the subcommand until ctx is done.
func Main(ctx context.Context, arguments []string) error {
	o, err := parseOptions(arguments)
	if err != nil {
		return err
	}
	hook, err := newWebhook(o.webhook, o.concurrency)
	if err != nil {
		return err
	}
	c := newConsumer(o, hook)
	server, err := health.Serve(o.healthAddress, c)
	if err != nil {
		return err
	}
	defer server.Close()
	return c.run(ctx)
}

func parseOptions(arguments []string) (*options, error) {
	o := &options{}
	flags := cli.NewFlags(synopsis)
	o.kafka.AddFlags(flags)
	addWebhookFlags(flags, &o.webhook)
	health.AddFlag(flags, &o.healthAddress)
	flags.StringVar(&o.topic, "topic", "", "`TOPIC` to read")
	flags.StringVar(&o.group, "group", "", "Consumer `GROUP`, whose relays share the partitions and the offsets")
	flags.StringVar(&o.deadLetter, "dead-letter", "", "`TOPIC` for refused records; without it, their partition stops")
	flags.IntVar(&o.concurrency, "concurrency", 64, "Maximum `NUMBER` of requests in flight")
	flags.DurationVar(&o.notFoundFor, "not-found-for", time.Minute, "`TIME` for which a signal awaits its execution")
	flags.DurationVar(&o.sessionTimeout, "session-timeout", 45*time.Second,
		"`TIME` after which Kafka gives the partitions of a silent relay to others")
	if err := flags.Parse(arguments); err != nil {
		return nil, err
	}
	for _, name := range []string{"topic", "group", "webhook", "secret-file"} {
		if flags.Lookup(name).Value.String() == "" {
			return nil, cli.Usagef("--%s is required", name)
		}
	}
	switch {
	case o.deadLetter == o.topic:
		return nil, cli.Usagef("--dead-letter must differ from --topic")
	case o.concurrency < 1 || o.concurrency > maxConcurrency:
		return nil, cli.Usagef("--concurrency must be 1 to %d", maxConcurrency)
	case o.notFoundFor < 0:
		return nil, cli.Usagef("--not-found-for must not be negative")
	case o.sessionTimeout < time.Second:
		return nil, cli.Usagef("--session-timeout must be at least 1s")
	}
	return o, nil
}
