// Package retry holds the delays between attempts.
package retry

import (
	"context"
	"math/rand/v2"
	"time"
)

const (
	firstDelay = 200 * time.Millisecond
	maxDelay   = 30 * time.Second
)

// Delay doubles with each earlier attempt. Its second half is random, to spread the retries after an outage.
func Delay(attempts int) time.Duration {
	delay := min(firstDelay<<min(attempts, 10), maxDelay)
	return delay/2 + rand.N(delay/2)
}

// Pause returns after the duration, or when ctx is done.
func Pause(ctx context.Context, duration time.Duration) {
	select {
	case <-time.After(duration):
	case <-ctx.Done():
	}
}
