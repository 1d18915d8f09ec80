package fromkafka

import (
	"context"
	"fmt"
	"net/http"
	"regexp"

	"orbit-relay/internal/cli"
	"orbit-relay/internal/web"
)

var webhookPath = regexp.MustCompile(`/hooks/[^/]+/?$`)

func addWebhookFlags(flags *cli.Flags, o *web.WebhookOptions) {
	flags.StringVar(&o.URL, "webhook", "", "`URL` of the webhook, which ends in /hooks/NAME")
	flags.StringVar(&o.SecretFile, "secret-file", "", "`FILE` with the webhook's secret")
	flags.Text(&o.TLS.CA, "ca", "ORBIT_CA", "", "`FILE` with the CA certificates of an https webhook")
	flags.Text(&o.TLS.Cert, "client-cert", "ORBIT_CLIENT_CERT", "", "`FILE` with a client certificate for the webhook")
	flags.Text(&o.TLS.Key, "client-key", "ORBIT_CLIENT_KEY", "", "`FILE` with the key of that certificate")
}

func newWebhook(o web.WebhookOptions, concurrency int) (*web.Webhook, error) {
	if address := web.ParseURL(o.URL); address == nil || !webhookPath.MatchString(address.Path) {
		return nil, cli.Usagef("--webhook must have the form http://HOST/hooks/NAME, or https")
	}
	return web.NewWebhook(o, concurrency)
}

func (c *consumer) post(e *entry) result {
	// The webhook would take an empty body for {}.
	if len(e.Value) == 0 {
		return result{refused, emptyValue, "the value is empty, which is not JSON"}
	}
	headers, err := httpHeaders(e)
	if err != nil {
		return result{refused, headersTooLarge, err.Error()}
	}
	answer, err := c.webhook.Post(context.Background(), e.deliveryID(), headers, e.Value)
	if err != nil {
		return result{retried, unavailable, err.Error()}
	}
	return classify(answer)
}

// classify accepts only Orbit's own answer as a success, because a misrouted request can also get a 200.
func classify(a web.Answer) result {
	switch {
	case a.Status == http.StatusOK && (a.Outcome == "duplicate" || a.Outcome == "filtered"):
		return result{outcome: outcome(a.Outcome)}
	case a.Status == http.StatusOK && a.Outcome != "":
		return result{outcome: sent}
	case a.Code == "" && a.Status == http.StatusRequestEntityTooLarge:
		return result{refused, "PAYLOAD_TOO_LARGE", "a proxy has refused the request with status 413"}
	case a.Code == "" && a.Status == http.StatusRequestHeaderFieldsTooLarge:
		return result{refused, headersTooLarge, "the request was refused with status 431"}
	case a.Code == "":
		return result{retried, unavailable, fmt.Sprintf("status %d, and no answer of a webhook", a.Status)}
	case a.Code == web.NotFound && !a.IsFromWebhook:
		return result{retried, unavailable, "the URL is not that of a webhook; check --webhook"}
	case a.IsIncomplete():
		return result{retried, unavailable, a.Message}
	case a.IsRefusal():
		return result{refused, a.Code, a.Message}
	}
	return result{retried, a.Code, a.Message}
}
