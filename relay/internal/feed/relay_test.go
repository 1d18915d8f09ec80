package feed

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"orbit-relay/internal/health"
)

type recorder struct{ events []Event }

func (r *recorder) Send(_ context.Context, event Event) Result {
	r.events = append(r.events, event)
	return Result{Outcome: Sent}
}

func (*recorder) Ready() error { return nil }

func (*recorder) Metrics(context.Context) []health.Metric { return nil }

// A real node does not give these answers on demand.
func TestOnlyAWholePageMovesTheCursor(t *testing.T) {
	const change = `{"id":"1","kind":"future","execution_id":"a","time_ms":1,"new":9007199254740993}`
	script := []struct {
		cursor string
		status int
		body   string
	}{
		{"", 200, `{"cursor":"first"}`},
		{"first", 200, `<html>Welcome</html>`},
		{"first", 200, `{"cursor":"wrong","changes":[{}]}`},
		{"first", 400, `{"error":{"code":"INVALID_REQUEST","message":"the body is incomplete; send it again"}}`},
		{"first", 200, `{"cursor":"second","unavailable_shards":[1],"changes":[` + change + `]}`},
		{"second", 200, `{"cursor":"third","has_more":true}`},
		{"third", 410, `{"error":{"code":"CURSOR_EXPIRED","message":"too old"}}`},
	}
	file := filepath.Join(t.TempDir(), "cursor")
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		step := script[0]
		script = script[1:]
		var request pageRequest
		err := json.NewDecoder(r.Body).Decode(&request)
		saved, _ := readCursor(file)
		if err != nil || request.Cursor != step.cursor || saved != step.cursor || (saved == "" && request.WaitMs > 0) {
			t.Errorf("want the cursor %q; got %+v, %v and the file %q", step.cursor, request, err, saved)
		}
		w.WriteHeader(step.status)
		io.WriteString(w, step.body)
	}))
	defer node.Close()

	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	target := &recorder{}
	options := &Options{addresses: node.URL, cursorFile: file, start: "now", healthAddress: "127.0.0.1:0"}
	if err := Run(ctx, options, target, 1); err == nil || !strings.Contains(err.Error(), "CURSOR_EXPIRED: too old") {
		t.Errorf("got the error %v", err)
	}
	if len(target.events) != 1 || !strings.HasSuffix(string(target.events[0].JSON), `"data":`+change+"}") {
		t.Errorf("got the events %+v", target.events)
	}
	if saved, _ := os.ReadFile(file); !slices.Equal(saved, []byte("third\n")) {
		t.Errorf("got the file %q", saved)
	}
}
