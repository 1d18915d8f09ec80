package towebhook

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"

	"orbit-relay/internal/durable"
	"orbit-relay/internal/feed"
	"orbit-relay/internal/health"
	"orbit-relay/internal/web"
)

type sender struct {
	webhook        *web.Webhook
	deadLetterFile string
	// mutex guards that file.
	mutex sync.Mutex
}

func (s *sender) Send(ctx context.Context, event feed.Event) feed.Result {
	answer, err := s.webhook.Post(ctx, event.ID, http.Header{"Content-Type": {feed.ContentType}}, event.JSON)
	if err != nil {
		return feed.Result{Outcome: feed.Retried, Code: web.Unavailable, Message: err.Error()}
	}
	result := classify(answer)
	if result.Outcome != feed.Refused || s.deadLetterFile == "" {
		return result
	}
	if err := s.writeDeadLetter(event, result); err != nil {
		return feed.Result{Outcome: feed.Retried, Code: "DEAD_LETTER_FAILED", Message: err.Error()}
	}
	result.Outcome = feed.DeadLettered
	return result
}

// classify does not take a foreign 400 for a refusal, because many receivers answer so to a wrong signature.
func classify(a web.Answer) feed.Result {
	if a.Status/100 == 2 {
		return feed.Result{Outcome: feed.Sent}
	}
	result := feed.Result{Outcome: feed.Retried}
	result.Code, result.Message = fmt.Sprint("HTTP_", a.Status), http.StatusText(a.Status)
	if a.Code != "" {
		result.Code, result.Message = fmt.Sprintf("%.100s", a.Code), fmt.Sprintf("%.1000s", a.Message)
	}
	isUnacceptable := a.Status == http.StatusUnprocessableEntity || a.Status == http.StatusRequestEntityTooLarge
	// Other services use codes such as INVALID_REQUEST too.
	if isUnacceptable || (a.IsFromWebhook && a.IsRefusal()) {
		result.Outcome = feed.Refused
	}
	return result
}

// prepareDeadLetters checks that the file is writable, and ends a line that a power failure has cut short.
func prepareDeadLetters(path string) error {
	if err := durable.Append(path, nil); err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil || size == 0 {
		return err
	}
	var last [1]byte
	if _, err := file.ReadAt(last[:], size-1); err != nil || last[0] == '\n' {
		return err
	}
	return durable.Append(path, []byte("\n"))
}

func (s *sender) writeDeadLetter(event feed.Event, refusal feed.Result) error {
	line, err := json.Marshal(struct {
		Code    string          `json:"code"`
		Message string          `json:"message"`
		Event   json.RawMessage `json:"event"`
	}{refusal.Code, refusal.Message, event.JSON})
	if err != nil {
		return err
	}
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return durable.Append(s.deadLetterFile, append(line, '\n'))
}

// Ready cannot test the URL without sending an event.
func (*sender) Ready() error { return nil }

func (*sender) Metrics(context.Context) []health.Metric { return nil }
