package orbit

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
)

// sessionFile is the path that keeps a session id across restarts. An empty path stores nothing.
type sessionFile string

var sessionID = regexp.MustCompile(`^[!-~]{0,200}$`)

// load creates a missing file, so that an unwritable path is an error at start-up.
func (f sessionFile) load() (string, error) {
	if f == "" {
		return "", nil
	}
	file, err := os.OpenFile(string(f), os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return "", err
	}
	defer file.Close()
	data, err := io.ReadAll(file)
	id := strings.TrimSpace(string(data))
	if !sessionID.MatchString(id) {
		return "", fmt.Errorf("%s does not contain a session id; delete it or choose another path", f)
	}
	return id, err
}

func (f sessionFile) store(id string) error {
	if f == "" {
		return nil
	}
	return os.WriteFile(string(f), []byte(id), 0o600)
}
