//go:build unix

package feed

import (
	"errors"
	"os"
	"syscall"
)

// tryLock holds the lock until the file is closed or the process ends.
func tryLock(file *os.File) error {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return errors.New("another relay is using the file; give each relay its own")
	}
	return err
}
