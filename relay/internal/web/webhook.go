package web

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"
)

// A larger body waits for the server's consent. A server that closes the connection during the upload would hide its
// 413, and the message would be retried for ever.
const maxUnannouncedBytes = 1 << 20

// WebhookOptions hold the address and credentials of a webhook.
type WebhookOptions struct {
	URL        string
	SecretFile string
	TLS        TLSFiles
}

// Webhook is a URL that verifies requests as Standard Webhooks specifies.
type Webhook struct {
	options WebhookOptions
	client  *http.Client
}

// NewWebhook checks the files, but sends nothing.
func NewWebhook(o WebhookOptions, concurrency int) (*Webhook, error) {
	client, err := NewClient(o.TLS, concurrency, RequestTimeout)
	if err != nil {
		return nil, err
	}
	w := &Webhook{o, client}
	_, err = w.signingKey()
	return w, err
}

// signingKey reads the file each time, so that the secret can be rotated.
func (w *Webhook) signingKey() ([]byte, error) {
	text, err := os.ReadFile(w.options.SecretFile)
	if err != nil {
		return nil, fmt.Errorf("--secret-file: %w", err)
	}
	encoded := strings.TrimPrefix(strings.TrimSpace(strings.TrimPrefix(string(text), "\ufeff")), "whsec_")
	key, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "="))
	if err != nil || len(key) == 0 {
		return nil, errors.New("--secret-file must hold a secret of the scheme standard: Base64, after any whsec_")
	}
	return key, nil
}

// Post signs and sends one message. It adds its own headers to the given ones.
func (w *Webhook) Post(ctx context.Context, id string, headers http.Header, body []byte) (Answer, error) {
	key, err := w.signingKey()
	if err != nil {
		return Answer{}, err
	}
	timestamp := strconv.FormatInt(time.Now().Unix(), 10)
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	headers.Set("webhook-id", id)
	headers.Set("webhook-timestamp", timestamp)
	headers.Set("webhook-signature", "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
	if len(body) > maxUnannouncedBytes {
		headers.Set("expect", "100-continue")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, w.options.URL, bytes.NewReader(body))
	if err != nil {
		return Answer{}, err
	}
	request.Header = headers
	response, err := Send(w.client, request)
	if err != nil {
		return Answer{}, err
	}
	return ReadAnswer(response), nil
}
