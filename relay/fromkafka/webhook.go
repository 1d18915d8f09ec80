package fromkafka

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"orbit-relay/internal/cli"
	"orbit-sdk/orbit"
)

const (
	requestTimeout = 15 * time.Second
	maxAnswerBytes = 1 << 20
	// A larger body waits for the server's consent. A server that closes the connection during the upload would
	// hide its 413, and the record would be retried for ever.
	maxUnannouncedBytes = 1 << 20
	notFound            = "NOT_FOUND"
)

// refusals are the errors that the record itself causes. Any other is retried, so a new code loses nothing.
var refusals = []string{
	"INVALID_REQUEST", "INVALID_INPUT", "INVALID_EXECUTION_ID", "INVALID_SIGNAL", "UNKNOWN_SIGNAL",
	"EXECUTION_EXISTS", "EXECUTION_FINISHED", "EXPRESSION_ERROR", "PAYLOAD_TOO_LARGE",
}

var webhookPath = regexp.MustCompile(`/hooks/[^/]+/?$`)

type webhookOptions struct {
	url        string
	secretFile string
	ca         string
	cert       string
	key        string
}

func (o *webhookOptions) addFlags(flags *cli.Flags) {
	flags.StringVar(&o.url, "webhook", "", "`URL` of the webhook, which ends in /hooks/NAME")
	flags.StringVar(&o.secretFile, "secret-file", "", "`FILE` with the webhook's secret")
	flags.Text(&o.ca, "ca", "ORBIT_CA", "", "`FILE` with the CA certificates of an https webhook")
	flags.Text(&o.cert, "client-cert", "ORBIT_CLIENT_CERT", "", "`FILE` with a client certificate for the webhook")
	flags.Text(&o.key, "client-key", "ORBIT_CLIENT_KEY", "", "`FILE` with the key of that certificate")
}

type webhook struct {
	webhookOptions
	client *http.Client
}

func newWebhook(o webhookOptions, concurrency int) (*webhook, error) {
	address, err := url.Parse(o.url)
	isHTTP := err == nil && (address.Scheme == "http" || address.Scheme == "https") && address.Host != ""
	if !isHTTP || !webhookPath.MatchString(address.Path) {
		return nil, cli.Usagef("--webhook must have the form http://HOST/hooks/NAME, or https")
	}
	config, err := orbit.LoadTLS(o.ca, o.cert, o.key)
	if err != nil {
		return nil, err
	}
	// This transport speaks HTTP/1.1, whose many connections a load balancer can spread over the nodes.
	transport := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		TLSClientConfig:       config,
		MaxIdleConnsPerHost:   concurrency,
		IdleConnTimeout:       time.Minute,
		ExpectContinueTimeout: requestTimeout / 3,
	}
	// Following a redirect could turn the POST into a GET.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	w := &webhook{o, &http.Client{Transport: transport, Timeout: requestTimeout, CheckRedirect: stay}}
	_, err = w.signingKey()
	return w, err
}

// signingKey reads the file each time, so that the secret can be rotated.
func (w *webhook) signingKey() ([]byte, error) {
	text, err := os.ReadFile(w.secretFile)
	if err != nil {
		return nil, fmt.Errorf("--secret-file: %w", err)
	}
	encoded := strings.TrimPrefix(strings.TrimSpace(string(text)), "whsec_")
	key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
	if err != nil || len(key) == 0 {
		return nil, errors.New("--secret-file must hold a secret of the scheme standard: Base64, after any whsec_")
	}
	return key, nil
}

func (w *webhook) post(e *entry) result {
	// The webhook would take an empty body for {}.
	if len(e.Value) == 0 {
		return result{refused, emptyValue, "the value is empty, which is not JSON"}
	}
	headers, err := httpHeaders(e)
	if err != nil {
		return result{refused, headersTooLarge, err.Error()}
	}
	response, err := w.send(e.deliveryID(), headers, e.Value)
	if err != nil {
		return result{retried, unavailable, err.Error()}
	}
	defer response.Body.Close()
	return classify(response)
}

// send signs the request as Standard Webhooks specifies.
func (w *webhook) send(id string, headers http.Header, body []byte) (*http.Response, error) {
	key, err := w.signingKey()
	if err != nil {
		return nil, err
	}
	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	headers.Set("webhook-id", id)
	headers.Set("webhook-timestamp", timestamp)
	headers.Set("webhook-signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	headers.Set("content-type", "application/json")
	headers.Set("user-agent", "orbit-relay/"+orbit.Version)
	if len(body) > maxUnannouncedBytes {
		headers.Set("expect", "100-continue")
	}
	request, err := http.NewRequest(http.MethodPost, w.url, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header = headers
	return w.client.Do(request)
}

// classify accepts only Orbit's own answer as a success, because a misrouted request can also get a 200.
func classify(response *http.Response) result {
	var answer struct {
		Outcome string
		Error   struct{ Code, Message string }
	}
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	_ = json.Unmarshal(body, &answer) // A partial or foreign answer leaves the fields empty.
	status := response.StatusCode
	r := result{retried, answer.Error.Code, answer.Error.Message}
	switch {
	case status == http.StatusOK && (answer.Outcome == "duplicate" || answer.Outcome == "filtered"):
		return result{outcome: outcome(answer.Outcome)}
	case status == http.StatusOK && answer.Outcome != "":
		return result{outcome: sent}
	case r.code == "" && status == http.StatusRequestEntityTooLarge:
		return result{refused, "PAYLOAD_TOO_LARGE", "a proxy has refused the request with status 413"}
	case r.code == "" && status == http.StatusRequestHeaderFieldsTooLarge:
		return result{refused, headersTooLarge, "the request was refused with status 431"}
	case r.code == "":
		return result{retried, unavailable, fmt.Sprintf("status %d, and no answer of a webhook", status)}
	case r.code == notFound && response.Header.Get("allow") != http.MethodPost:
		// An unknown route has the same code as an unknown execution, but only a webhook sets this header.
		return result{retried, unavailable, "the URL is not that of a webhook; check --webhook"}
	case status < http.StatusInternalServerError && (r.code == notFound || slices.Contains(refusals, r.code)):
		r.outcome = refused
	}
	return r
}
