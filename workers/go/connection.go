package orbit

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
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
	if token := strings.TrimSpace(c.Token); token != "" {
		if strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r > '~' }) {
			return n, errors.New("orbit: the token must be one line of ASCII")
		}
		n.options = append(n.options, grpc.WithPerRPCCredentials(bearer(token)))
	}
	return n, nil
}

func (n nodes) dial(address string) (*grpc.ClientConn, error) {
	return grpc.NewClient("dns:///"+address, n.options...)
}

type bearer string

func (b bearer) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(b)}, nil
}

// RequireTransportSecurity is false because nodes also accept tokens on loopback or behind a TLS proxy.
func (bearer) RequireTransportSecurity() bool { return false }
