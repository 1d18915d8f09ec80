// Package tokafka writes Orbit's change feed to a Kafka topic. Package feed reads it, and keeps the order.
//
//	command.go   flags
//	producer.go  one write, and what its result means
package tokafka

import (
	"context"

	"orbit-relay/internal/cli"
	"orbit-relay/internal/feed"
	"orbit-relay/internal/kafka"
)

const synopsis = `Usage: orbit-relay to-kafka --topic TOPIC --cursor-file FILE [FLAGS]

Writes each change of an execution to a Kafka topic, as a CloudEvent with the execution id as its key.`

type options struct {
	feed  feed.Options
	kafka kafka.Connection
	topic string
}

// Main runs the subcommand until ctx is done.
func Main(ctx context.Context, arguments []string) error {
	o, err := parseOptions(arguments)
	if err != nil {
		return err
	}
	client, err := o.kafka.Client(producerOptions()...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	p := &producer{client: client, topic: o.topic}
	go p.probe.Run(ctx, client, o.topic)
	// The client makes batches of the concurrent writes.
	return feed.Run(ctx, &o.feed, p, feed.PageSize)
}

func parseOptions(arguments []string) (*options, error) {
	o := &options{}
	flags := cli.NewFlags(synopsis)
	o.feed.AddFlags(flags)
	o.kafka.AddFlags(flags)
	flags.StringVar(&o.topic, "topic", "", "`TOPIC` to write to")
	if err := flags.Parse(arguments); err != nil {
		return nil, err
	}
	if o.topic == "" {
		return nil, cli.Usagef("--topic is required")
	}
	return o, o.feed.Validate()
}
