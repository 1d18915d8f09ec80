package orbit

import (
	"math/rand/v2"
	"time"
)

// backoff yields jittered delays that double from at most 100 ms to at most 5 s. The zero value is ready to use.
type backoff struct{ ceiling time.Duration }

func (b *backoff) next() time.Duration {
	b.ceiling = min(max(2*b.ceiling, 100*time.Millisecond), 5*time.Second)
	return b.ceiling/2 + rand.N(b.ceiling/2)
}
