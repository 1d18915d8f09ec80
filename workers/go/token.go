package orbit

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"

	"google.golang.org/grpc"
)

// TokenSource supplies a bearer token for each request or stream. It must be safe for concurrent use.
// If it fails, a client's request fails with that error, and a worker tries to connect again.
type TokenSource interface {
	Token(ctx context.Context) (string, error)
}

// TokenFunc makes a function a [TokenSource].
type TokenFunc func(ctx context.Context) (string, error)

// Token calls f.
func (f TokenFunc) Token(ctx context.Context) (string, error) { return f(ctx) }

func (c Credentials) tokenSource() (TokenSource, error) {
	token, err := parseToken(c.Token)
	switch {
	case token != "" && (c.TokenFile != "" || c.TokenSource != nil), c.TokenFile != "" && c.TokenSource != nil:
		return nil, errors.New("orbit: set only one of Token, TokenFile and TokenSource")
	case c.TokenSource != nil:
		return c.TokenSource, err
	case c.TokenFile != "":
		file := &tokenFile{path: c.TokenFile}
		_, fileErr := file.Token(context.Background())
		return file, errors.Join(err, fileErr)
	}
	return TokenFunc(func(context.Context) (string, error) { return token, nil }), err
}

func parseToken(text string) (string, error) {
	token := strings.TrimSpace(text)
	if strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r > '~' }) {
		return "", errors.New("orbit: the token must be one line of ASCII")
	}
	return token, nil
}

// tokenFile keeps the last token while the file is missing or empty, as it may be during a rotation.
type tokenFile struct {
	path  string
	mutex sync.Mutex
	last  string
}

func (f *tokenFile) Token(context.Context) (string, error) {
	f.mutex.Lock()
	defer f.mutex.Unlock()
	data, err := os.ReadFile(f.path)
	switch token, invalid := parseToken(string(data)); {
	case invalid != nil:
		return "", fmt.Errorf("%w: %s", invalid, f.path)
	case err == nil && token != "":
		f.last = token
	case f.last == "" && err != nil:
		return "", fmt.Errorf("orbit: reading the token: %w", err)
	case f.last == "":
		return "", fmt.Errorf("orbit: the token file %s is empty", f.path)
	}
	return f.last, nil
}

// authorized calls send with the current token. If a node refuses it and it has changed since, send is called again.
// That uses up *mayRetry. The second result is an error of the token source.
func (n nodes) authorized(
	ctx context.Context, mayRetry *bool, send func(token grpc.CallOption) *RequestError,
) (failure *RequestError, _ error) {
	var sent string
	for {
		token, err := n.tokens.Token(ctx)
		if err != nil {
			return nil, fmt.Errorf("orbit: token source: %w", err)
		}
		if token, err = parseToken(token); err != nil {
			return nil, err
		}
		if failure != nil {
			if token == sent {
				return failure, nil
			}
			*mayRetry = false
		}
		sent, failure = token, send(grpc.PerRPCCredentials(bearer(token)))
		if failure == nil || failure.Code != "UNAUTHENTICATED" || !*mayRetry {
			return failure, nil
		}
	}
}

type bearer string

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	if b == "" {
		return nil, nil
	}
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

// RequireTransportSecurity is false because nodes also accept tokens on loopback or behind a TLS proxy.
func (bearer) RequireTransportSecurity() bool { return false }
