// Command orbit-relay carries messages between Orbit and other systems. Each system has a subcommand and a package.
//
//	postgres           starts and signals from the table orbit.outbox
//	fromkafka          the records of a Kafka topic, posted to a webhook
//	tokafka            the change feed, written to a Kafka topic
//	towebhook          the change feed, posted to a URL
//	internal/feed      the reader of the change feed, and its cursor file
//	internal/cli       flags, and the connection to Orbit
//	internal/kafka     the connection to Kafka
//	internal/web       HTTP requests, and their signatures
//	internal/health    the health port and metrics
//	internal/durable   synced writes of files
//	internal/retry     back-off
//	internal/throttle  the limit on repeated log lines
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"orbit-relay/fromkafka"
	"orbit-relay/internal/cli"
	"orbit-relay/postgres"
	"orbit-relay/tokafka"
	"orbit-relay/towebhook"
	"orbit-sdk/orbit"
)

type command struct {
	name    string
	summary string
	run     func(ctx context.Context, arguments []string) error
}

var commands = []command{
	{"postgres", "Deliver the starts and signals that transactions have queued in PostgreSQL", postgres.Main},
	{"from-kafka", "Post the records of a Kafka topic to a webhook", fromkafka.Main},
	{"to-kafka", "Write the changes of executions to a Kafka topic", tokafka.Main},
	{"to-webhook", "Post the changes of executions to a URL", towebhook.Main},
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	// A second signal ends the process at once.
	context.AfterFunc(ctx, stop)
	err := run(ctx, os.Args[1:])
	if err == nil || errors.Is(err, flag.ErrHelp) {
		return
	}
	fmt.Fprintln(os.Stderr, "error:", err)
	if errors.Is(err, cli.ErrUsage) {
		os.Exit(2)
	}
	os.Exit(1)
}

func run(ctx context.Context, arguments []string) error {
	if len(arguments) == 0 {
		usage(os.Stderr)
		return cli.Usagef("name a command")
	}
	switch arguments[0] {
	case "--help", "-h", "help":
		usage(os.Stdout)
		return nil
	case "--version":
		fmt.Println("orbit-relay", orbit.Version)
		return nil
	}
	for _, c := range commands {
		if c.name == arguments[0] {
			return c.run(ctx, arguments[1:])
		}
	}
	return cli.Usagef("unknown command %q", arguments[0])
}

func usage(out io.Writer) {
	fmt.Fprint(out, "Usage: orbit-relay COMMAND [FLAGS]\n\nCommands:\n")
	for _, c := range commands {
		fmt.Fprintf(out, "  %-10s %s\n", c.name, c.summary)
	}
	fmt.Fprint(out, "\nEach command has --help. --version prints the version.\n")
}
