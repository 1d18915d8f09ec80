// Package towebhook posts Orbit's change feed to a URL. Package feed reads it, and keeps the order.
//
//	command.go  flags
//	sender.go   one request, what its answer means, and dead letters
package towebhook

import (
	"context"
	"fmt"

	"orbit-relay/internal/cli"
	"orbit-relay/internal/feed"
	"orbit-relay/internal/web"
)

const synopsis = `Usage: orbit-relay to-webhook --url URL --secret-file FILE --cursor-file FILE [FLAGS]

Posts each change of an execution to a URL, as a CloudEvent with a Standard Webhooks signature.`

type options struct {
	feed           feed.Options
	webhook        web.WebhookOptions
	deadLetterFile string
	concurrency    int
}

// Main runs the subcommand until ctx is done.
func Main(ctx context.Context, arguments []string) error {
	o, err := parseOptions(arguments)
	if err != nil {
		return err
	}
	hook, err := web.NewWebhook(o.webhook, o.concurrency)
	if err != nil {
		return err
	}
	if o.deadLetterFile != "" {
		if err := prepareDeadLetters(o.deadLetterFile); err != nil {
			return fmt.Errorf("--dead-letter-file: %w", err)
		}
	}
	return feed.Run(ctx, &o.feed, &sender{webhook: hook, deadLetterFile: o.deadLetterFile}, o.concurrency)
}

func parseOptions(arguments []string) (*options, error) {
	o := &options{}
	flags := cli.NewFlags(synopsis)
	o.feed.AddFlags(flags)
	flags.StringVar(&o.webhook.URL, "url", "", "`URL` to post to")
	flags.StringVar(&o.webhook.SecretFile, "secret-file", "", "`FILE` with the secret that signs the requests")
	flags.StringVar(&o.webhook.TLS.CA, "url-ca", "", "`FILE` with the CA certificates of an https URL")
	flags.StringVar(&o.webhook.TLS.Cert, "url-client-cert", "", "`FILE` with a client certificate for the URL")
	flags.StringVar(&o.webhook.TLS.Key, "url-client-key", "", "`FILE` with the key of that certificate")
	flags.StringVar(&o.deadLetterFile, "dead-letter-file", "",
		"`FILE` for refused changes; without it, they are retried and hold up the feed")
	flags.IntVar(&o.concurrency, "concurrency", 16, "Maximum `NUMBER` of requests in flight")
	if err := flags.Parse(arguments); err != nil {
		return nil, err
	}
	switch {
	case o.webhook.URL == "":
		return nil, cli.Usagef("--url is required")
	case web.ParseURL(o.webhook.URL) == nil:
		return nil, cli.Usagef("--url must have the form http://HOST/PATH, or https")
	case o.webhook.SecretFile == "":
		return nil, cli.Usagef("--secret-file is required")
	case o.concurrency < 1 || o.concurrency > feed.PageSize:
		return nil, cli.Usagef("--concurrency must be 1 to %d", feed.PageSize)
	case o.deadLetterFile != "" && o.deadLetterFile == flags.Lookup("cursor-file").Value.String():
		return nil, cli.Usagef("--dead-letter-file must differ from --cursor-file")
	}
	return o, o.feed.Validate()
}
