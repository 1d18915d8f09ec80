package orbit

import (
	"context"
	"log"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestADurationWithoutAUnitIsLogged(t *testing.T) {
	var output strings.Builder
	// The default logger of slog writes to that of log.
	defer log.SetOutput(log.Writer())
	log.SetOutput(&output)
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	client := must(NewClient("127.0.0.1:1", ClientOptions{}))
	defer client.Close()

	uses := map[string]func(time.Duration){
		"StartAfter":     func(d time.Duration) { client.StartAfter(cancelled, d, "w", nil, StartOptions{}) },
		"WithRetryAfter": func(d time.Duration) { (&Failure{}).WithRetryAfter(d) },
		"RetryFor":       func(d time.Duration) { must(NewClient("127.0.0.1:1", ClientOptions{RetryFor: d})).Close() },
		"Grace":          func(d time.Duration) { NewWorker("", WorkerOptions{Grace: d, Logger: slog.Default()}) },
	}
	cases := map[time.Duration]bool{3600: true, -1: false, 0: false, time.Millisecond: false}
	for name, use := range uses {
		for duration, isLogged := range cases {
			output.Reset()
			use(duration)
			if strings.Contains(output.String(), "parameter="+name) != isLogged {
				t.Errorf("%s(%v) logged %q", name, duration, output.String())
			}
		}
	}
}
