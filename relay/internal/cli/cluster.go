package cli

import (
	"os"
	"time"

	"orbit-sdk/orbit"
)

// Cluster holds the addresses and credentials of Orbit.
type Cluster struct {
	addresses string
	tokenFile string
	tls       bool
	ca        string
	cert      string
	key       string
}

// AddFlags declares the flags that set its fields.
func (c *Cluster) AddFlags(flags *Flags) {
	flags.Text(&c.addresses, "addresses", "ORBIT_ADDRESSES", "127.0.0.1:7401",
		"gRPC `ADDRESSES` of nodes, with commas")
	flags.Text(&c.tokenFile, "token-file", "ORBIT_TOKEN_FILE", "",
		"`FILE` with a token; without it, ORBIT_TOKEN is used")
	flags.Text(&c.ca, "ca", "ORBIT_CA", "", "`FILE` with the nodes' CA certificates; implies --tls")
	flags.Text(&c.cert, "client-cert", "ORBIT_CLIENT_CERT", "", "`FILE` with a client certificate; implies --tls")
	flags.Text(&c.key, "client-key", "ORBIT_CLIENT_KEY", "", "`FILE` with the key of that certificate")
	flags.BoolVar(&c.tls, "tls", false, "Connect to Orbit with TLS")
	flags.FromEnvironment("tls", "ORBIT_RELAY_TLS")
}

// Client returns a client that retries a request for retryFor. A negative duration means no retries.
func (c *Cluster) Client(retryFor time.Duration) (*orbit.Client, error) {
	credentials := orbit.Credentials{TokenFile: c.tokenFile}
	if c.tokenFile == "" {
		credentials.Token = os.Getenv("ORBIT_TOKEN")
	}
	if c.tls || c.ca != "" || c.cert != "" || c.key != "" {
		config, err := orbit.LoadTLS(c.ca, c.cert, c.key)
		if err != nil {
			return nil, err
		}
		credentials.TLS = config
	}
	return orbit.NewClient(c.addresses, orbit.ClientOptions{Credentials: credentials, RetryFor: retryFor})
}
