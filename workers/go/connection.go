package orbit

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
)

// Credentials secure the connections of a worker or client. The zero value uses neither TLS nor a token.
type Credentials struct {
	// TLS turns on TLS. See [LoadTLS].
	TLS *tls.Config
	// Token is a bearer token. Surrounding white space is ignored.
	Token string
	// TokenFile holds a token, and is read for each request or stream. It must exist at first. If it is missing or
	// empty later, the last token stays in use.
	TokenFile string
	// TokenSource supplies tokens that change. Set at most one of Token, TokenFile and TokenSource.
	// If a node refuses a token and the token has changed since, the request is retried once.
	TokenSource TokenSource
}

// LoadTLS reads PEM files. An empty caFile selects the system's CAs. Set certFile and keyFile only for mutual TLS.
func LoadTLS(caFile, certFile, keyFile string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if caFile != "" {
		pem, err := os.ReadFile(caFile)
		if err != nil {
			return nil, fmt.Errorf("orbit: reading CA certificates: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, fmt.Errorf("orbit: %s contains no PEM certificate", caFile)
		}
	}
	if certFile != "" || keyFile != "" {
		pair, err := tls.LoadX509KeyPair(certFile, keyFile)
		if err != nil {
			return nil, fmt.Errorf("orbit: reading the client certificate and key: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// nodes holds validated addresses and the options for dialling them.
type nodes struct {
	addresses []string
	options   []grpc.DialOption
	tokens    TokenSource
}

func parseNodes(addresses string, c Credentials) (nodes, error) {
	var n nodes
	for address := range strings.SplitSeq(addresses, ",") {
		address = strings.TrimSpace(address)
		host, port, err := net.SplitHostPort(address)
		if _, portErr := strconv.ParseUint(port, 10, 16); err != nil || portErr != nil || host == "" {
			return n, fmt.Errorf("orbit: address %q must have the form host:port", address)
		}
		n.addresses = append(n.addresses, address)
	}
	transport := insecure.NewCredentials()
	if c.TLS != nil {
		transport = credentials.NewTLS(c.TLS)
	}
	n.options = []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithDisableServiceConfig(),
		// The node enforces its own configurable limit.
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}),
	}
	var err error
	n.tokens, err = c.tokenSource()
	return n, err
}

func (n nodes) dial(address string) (*grpc.ClientConn, error) {
	return grpc.NewClient("dns:///"+address, n.options...)
}
