// Package postgres delivers the requests in orbit.outbox to Orbit. orbit.sql, beside it, defines that table.
//
// A row is marked only after Orbit has answered, so a crash repeats requests and loses none. Each has an execution id
// or a dedup id, which makes the repeat harmless. The election therefore only saves work: two leaders are safe.
//
//	command.go   flags
//	election.go  the advisory lock, and notifications
//	dispatch.go  the leader's loop
//	outbox.go    its queries
//	delivery.go  one request to Orbit, and what its answer means
//	status.go    readiness and metrics
//	resend.go    repeating requests after a restore of Orbit
package postgres

import (
	"context"
	_ "embed"
	"fmt"
	"time"

	"github.com/jackc/pgx/v5/pgxpool"

	"orbit-relay/internal/cli"
	"orbit-relay/internal/health"
)

//go:embed orbit.sql
var schema string

const synopsis = `Usage: orbit-relay postgres [FLAGS]

Delivers the starts and signals that transactions have queued in orbit.outbox.`

const (
	maxConcurrency = 1000
	poolSize       = 4
)

type options struct {
	cluster        cli.Cluster
	database       string
	healthAddress  string
	concurrency    int
	pollInterval   time.Duration
	notFoundFor    time.Duration
	printSchema    bool
	resendSince    *time.Time
	resendUnstable bool
}

// Main runs the subcommand until ctx is done.
func Main(ctx context.Context, arguments []string) error {
	o, err := parseOptions(arguments)
	if err != nil {
		return err
	}
	if o.printSchema {
		_, err := fmt.Print(schema)
		return err
	}
	config, err := pgxpool.ParseConfig(o.database)
	if err != nil {
		return cli.Usagef("--database: %v", err)
	}
	pool, err := openPool(ctx, config)
	if err != nil {
		return err
	}
	defer pool.Close()
	if o.resendSince != nil {
		return resend(ctx, pool, o)
	}
	// The table schedules the retries, so that a failing request holds no slot.
	client, err := o.cluster.Client(-1)
	if err != nil {
		return err
	}
	defer client.Close()
	r := &relay{options: o, outbox: outbox{pool}, client: client, status: newStatus(outbox{pool})}
	server, err := health.Serve(o.healthAddress, r.status)
	if err != nil {
		return err
	}
	defer server.Close()
	return r.run(ctx, config.ConnConfig)
}

func parseOptions(arguments []string) (*options, error) {
	o := &options{}
	flags := cli.NewFlags(synopsis)
	o.cluster.AddFlags(flags)
	health.AddFlag(flags, &o.healthAddress)
	flags.StringVar(&o.database, "database", "", "`URL` of the database; PGHOST and its siblings fill in the rest")
	flags.FromEnvironment("database", "ORBIT_RELAY_DATABASE")
	flags.IntVar(&o.concurrency, "concurrency", 64, "Maximum `NUMBER` of requests in flight")
	flags.DurationVar(&o.pollInterval, "poll-interval", 250*time.Millisecond, "`TIME` between checks for due requests")
	flags.DurationVar(&o.notFoundFor, "not-found-for", time.Minute, "`TIME` for which a signal awaits its execution")
	flags.BoolVar(&o.printSchema, "print-schema", false, "Print orbit.sql, and exit")
	flags.Func("resend-since", "Queue the requests sent since `TIME` (RFC 3339) again, and exit", func(s string) error {
		since, err := time.Parse(time.RFC3339, s)
		if err != nil {
			return fmt.Errorf("use the form %s", "2027-01-31T09:30:00Z")
		}
		o.resendSince = &since
		return nil
	})
	flags.BoolVar(&o.resendUnstable, "resend-unstable", false, "Also repeat lost starts that would get new keys")
	if err := flags.Parse(arguments); err != nil {
		return nil, err
	}
	switch {
	case o.concurrency < 1 || o.concurrency > maxConcurrency:
		return nil, cli.Usagef("--concurrency must be 1 to %d", maxConcurrency)
	case o.pollInterval < time.Millisecond:
		return nil, cli.Usagef("--poll-interval must be at least 1ms")
	case o.notFoundFor < 0:
		return nil, cli.Usagef("--not-found-for must not be negative")
	case o.resendUnstable && o.resendSince == nil:
		return nil, cli.Usagef("--resend-unstable needs --resend-since")
	}
	return o, nil
}

// openPool connects on first use.
func openPool(ctx context.Context, shared *pgxpool.Config) (*pgxpool.Pool, error) {
	parameters := shared.ConnConfig.RuntimeParams
	if parameters["application_name"] == "" {
		parameters["application_name"] = "orbit-relay"
	}
	config := shared.Copy()
	config.MaxConns = poolSize
	config.ConnConfig.RuntimeParams["default_transaction_isolation"] = "read committed"
	// The statistics of a queue are always out of date. Only plain index scans are fast whatever it holds.
	for _, setting := range []string{"enable_seqscan", "enable_bitmapscan", "jit"} {
		config.ConnConfig.RuntimeParams[setting] = "off"
	}
	return pgxpool.NewWithConfig(ctx, config)
}
