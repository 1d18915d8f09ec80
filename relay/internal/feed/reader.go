package feed

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"orbit-relay/internal/cli"
	"orbit-relay/internal/web"
)

const (
	// PageSize is the API's maximum. It also bounds the changes that a crash repeats.
	PageSize     = 1000
	maxPageBytes = 16 << 20
	longPoll     = 10 * time.Second
)

// permanentError is an error of Orbit that no retry cures.
type permanentError struct{ error }

type pageRequest struct {
	filter
	Cursor string `json:"cursor,omitempty"`
	Start  string `json:"start,omitempty"`
	Limit  int    `json:"limit"`
	WaitMs int64  `json:"wait_ms"`
}

type page struct {
	Changes           []json.RawMessage `json:"changes"`
	Cursor            string            `json:"cursor"`
	HasMore           bool              `json:"has_more"`
	UnavailableShards []int             `json:"unavailable_shards"`
	events            []Event
}

// reader stays with one node until a request fails.
type reader struct {
	options *Options
	client  *http.Client
	nodes   []*url.URL
	current int
}

func newReader(o *Options) (*reader, error) {
	r := &reader{options: o}
	for _, address := range splitList(o.addresses) {
		if !strings.Contains(address, "://") {
			address = "http://" + address
		}
		node := web.ParseURL(address)
		if node == nil {
			return nil, cli.Usagef("--address must have the form http://HOST:PORT, or https")
		}
		r.nodes = append(r.nodes, node.JoinPath("v1/changes:read"))
	}
	if len(r.nodes) == 0 {
		return nil, cli.Usagef("--address needs a URL")
	}
	_, err := r.token()
	if err == nil {
		r.client, err = web.NewClient(o.tls, 1, longPoll+web.RequestTimeout)
	}
	return r, err
}

// token reads the file each time, so that the token can be rotated.
func (r *reader) token() (string, error) {
	if r.options.tokenFile == "" {
		return strings.TrimSpace(os.Getenv("ORBIT_TOKEN")), nil
	}
	text, err := os.ReadFile(r.options.tokenFile)
	if err != nil {
		return "", fmt.Errorf("--token-file: %w", err)
	}
	token := strings.TrimSpace(string(text))
	if token == "" {
		return "", errors.New("--token-file is empty")
	}
	return token, nil
}

// node is the target of the next read.
func (r *reader) node() *url.URL { return r.nodes[r.current] }

// read makes one attempt. An empty cursor stands for --start.
func (r *reader) read(ctx context.Context, cursor string, wait time.Duration) (*page, error) {
	request := pageRequest{filter: r.options.filter, Cursor: cursor, Limit: PageSize, WaitMs: wait.Milliseconds()}
	if cursor == "" {
		request.Start = r.options.start
	}
	p, err := r.send(ctx, request)
	// The shards that this node cannot reach may be available to the next.
	if err != nil || len(p.UnavailableShards) > 0 {
		r.current = (r.current + 1) % len(r.nodes)
	}
	return p, err
}

func (r *reader) send(ctx context.Context, fields pageRequest) (*page, error) {
	body, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, r.node().String(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	token, err := r.token()
	if err != nil {
		return nil, err
	}
	if token != "" {
		request.Header.Set("authorization", "Bearer "+token)
	}
	response, err := web.Send(r.client, request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		return nil, r.explain(web.ReadAnswer(response))
	}
	defer response.Body.Close()
	return r.decode(io.LimitReader(response.Body, maxPageBytes))
}

func (r *reader) decode(body io.Reader) (*page, error) {
	text, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	p := &page{}
	if json.Unmarshal(text, p) != nil || !isCursor(p.Cursor) {
		return nil, errors.New("the answer is not a page of the feed; check --address")
	}
	for _, change := range p.Changes {
		event, err := newEvent(r.options.source, change)
		if err != nil {
			return nil, err
		}
		p.events = append(p.events, event)
	}
	return p, nil
}

// explain leaves a missing right or an old node to be repaired while the relay retries.
func (r *reader) explain(a web.Answer) error {
	file := r.options.cursorFile
	switch {
	case a.Code == "CURSOR_EXPIRED":
		const remedy = "the relay cannot continue from %s without a gap. To accept the gap, delete that file and " +
			"start with --start oldest"
		// The node's own remedy is for a caller of the API.
		cause, _, _ := strings.Cut(a.Message, ";")
		return permanentError{fmt.Errorf("%s: %s; "+remedy, a.Code, cause, file)}
	case a.Code == "INVALID_REQUEST" && !a.IsIncomplete():
		return permanentError{fmt.Errorf("%s: %s; check the filters and the cursor file %s", a.Code, a.Message, file)}
	case a.Code == "":
		return fmt.Errorf("status %d, and no answer of Orbit; check --address", a.Status)
	}
	return fmt.Errorf("%s: %s", a.Code, a.Message)
}
