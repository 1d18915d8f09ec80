//go:build !unix

package feed

import (
	"errors"
	"os"
)

// tryLock exists so that the other subcommands build everywhere.
func tryLock(*os.File) error { return errors.New("this command needs Linux, macOS or another Unix") }
