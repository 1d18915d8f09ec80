package feed

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"orbit-relay/internal/durable"
)

const byteOrderMark = "\uFEFF"

// cursorFile holds a cursor and a newline, as for `orbit changes --cursor-file`.
type cursorFile struct {
	path string
	// cursor is empty while the file does not exist.
	cursor string
	lock   *os.File
}

// openCursorFile excludes other relays, because one would move the cursor past changes that the other has not sent.
func openCursorFile(path string) (*cursorFile, error) {
	// Each save replaces the file, so a lock on the file itself would not last.
	lock, err := os.OpenFile(path+".lock", os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("--cursor-file needs a writable folder: %w", err)
	}
	f := &cursorFile{path: path, lock: lock}
	if err = tryLock(lock); err == nil {
		f.cursor, err = readCursor(path)
	}
	if err != nil {
		f.close()
		return nil, fmt.Errorf("--cursor-file %s: %w", path, err)
	}
	return f, nil
}

// readCursor checks only the form. The node detects other damage.
func readCursor(path string) (string, error) {
	const remedy = "restore it, or delete it and choose a new position with --start"
	text, err := os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		if _, err := os.Lstat(path); err == nil {
			return "", errors.New("the file is a link to nothing; " + remedy)
		}
		return "", nil
	}
	cursor := strings.TrimSpace(strings.TrimPrefix(string(text), byteOrderMark))
	switch {
	case err != nil:
		return "", err
	case cursor == "":
		return "", errors.New("the file is empty; " + remedy)
	case !isCursor(cursor):
		return "", errors.New("the file is damaged, because a cursor is one word of ASCII; " + remedy)
	}
	return cursor, nil
}

func isCursor(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

func (f *cursorFile) save(cursor string) error {
	if cursor == f.cursor {
		return nil
	}
	if err := durable.Replace(f.path, []byte(cursor+"\n")); err != nil {
		return fmt.Errorf("cannot save the cursor, so the next start will repeat some changes: %w", err)
	}
	f.cursor = cursor
	return nil
}

func (f *cursorFile) close() { f.lock.Close() }
