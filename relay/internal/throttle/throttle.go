// Package throttle keeps a repeated error from flooding the log.
package throttle

import (
	"sync"
	"time"
)

// interval is the minimum time between two log lines with the same subject.
const interval = 10 * time.Second

// Log remembers when each subject was last logged. The zero value is ready for use.
type Log struct {
	mutex    sync.Mutex
	loggedAt map[string]time.Time
}

// Allow reports whether a line about the subject may be logged now. Subjects must come from a bounded set.
func (l *Log) Allow(subject string) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if time.Since(l.loggedAt[subject]) < interval {
		return false
	}
	if l.loggedAt == nil {
		l.loggedAt = map[string]time.Time{}
	}
	l.loggedAt[subject] = time.Now()
	return true
}

// Reset allows the next line about the subject at once.
func (l *Log) Reset(subject string) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	delete(l.loggedAt, subject)
}
