package orbit

import (
	"log/slog"
	"time"
)

// warnIfUnitless reports a duration such as the constant 30, which Go reads as nanoseconds. It is not an error,
// because a computed duration can be as short.
func warnIfUnitless(logger *slog.Logger, parameter string, duration time.Duration) {
	if isUnitless(duration) {
		logger.Warn("orbit: a duration is under a millisecond; it may lack a unit, as in 30 * time.Second",
			"parameter", parameter, "duration", duration)
	}
}

func isUnitless(duration time.Duration) bool { return duration > 0 && duration < time.Millisecond }
