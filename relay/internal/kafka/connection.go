// Package kafka holds the connection to Kafka: the brokers, TLS, SASL and the check of a topic.
package kafka

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"orbit-relay/internal/cli"
	"orbit-relay/internal/throttle"
	"orbit-sdk/orbit"
)

const (
	mechanisms       = "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"
	passwordVariable = "ORBIT_RELAY_SASL_PASSWORD"
)

// Connection holds the addresses and credentials of Kafka. Its flags differ from those of [cli.Cluster].
type Connection struct {
	brokers      string
	tls          bool
	ca           string
	cert         string
	key          string
	mechanism    string
	username     string
	passwordFile string
}

// AddFlags declares the flags that set its fields.
func (c *Connection) AddFlags(flags *cli.Flags) {
	flags.Text(&c.brokers, "brokers", "ORBIT_RELAY_BROKERS", "127.0.0.1:9092", "`ADDRESSES` of brokers, with commas")
	flags.BoolVar(&c.tls, "kafka-tls", false, "Connect to Kafka with TLS")
	flags.FromEnvironment("kafka-tls", "ORBIT_RELAY_KAFKA_TLS")
	flags.Text(&c.ca, "kafka-ca", "ORBIT_RELAY_KAFKA_CA", "",
		"`FILE` with the brokers' CA certificates; implies --kafka-tls")
	flags.Text(&c.cert, "kafka-client-cert", "ORBIT_RELAY_KAFKA_CLIENT_CERT", "",
		"`FILE` with a client certificate for Kafka; implies --kafka-tls")
	flags.Text(&c.key, "kafka-client-key", "ORBIT_RELAY_KAFKA_CLIENT_KEY", "",
		"`FILE` with the key of that certificate")
	flags.Text(&c.mechanism, "sasl-mechanism", "ORBIT_RELAY_SASL_MECHANISM", "", "SASL `MECHANISM`: "+mechanisms)
	flags.Text(&c.username, "sasl-username", "ORBIT_RELAY_SASL_USERNAME", "", "`NAME` of the SASL user")
	flags.Text(&c.passwordFile, "sasl-password-file", "ORBIT_RELAY_SASL_PASSWORD_FILE", "",
		"`FILE` with that user's password; without it, "+passwordVariable+" is used")
}

// Client returns a client with these further options. It connects in the background.
func (c *Connection) Client(options ...kgo.Opt) (*kgo.Client, error) {
	brokers := strings.Fields(strings.ReplaceAll(c.brokers, ",", " "))
	if len(brokers) == 0 {
		return nil, cli.Usagef("--brokers needs an address")
	}
	options = append(options, kgo.SeedBrokers(brokers...), kgo.ClientID("orbit-relay"), kgo.WithLogger(&logger{}))
	if c.tls || c.ca != "" || c.cert != "" || c.key != "" {
		config, err := orbit.LoadTLS(c.ca, c.cert, c.key)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.DialTLSConfig(config))
	}
	if c.mechanism != "" || c.username != "" || c.passwordFile != "" {
		mechanism, err := c.sasl()
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.SASL(mechanism))
	}
	return kgo.NewClient(options...)
}

// sasl returns a mechanism that reads the password for each connection, so that it can be rotated.
func (c *Connection) sasl() (sasl.Mechanism, error) {
	scramAuth := func(context.Context) (scram.Auth, error) {
		password, err := c.password()
		return scram.Auth{User: c.username, Pass: password}, err
	}
	var mechanism sasl.Mechanism
	switch strings.ToUpper(c.mechanism) {
	case "PLAIN":
		mechanism = plain.Plain(func(context.Context) (plain.Auth, error) {
			password, err := c.password()
			return plain.Auth{User: c.username, Pass: password}, err
		})
	case "SCRAM-SHA-256":
		mechanism = scram.Sha256(scramAuth)
	case "SCRAM-SHA-512":
		mechanism = scram.Sha512(scramAuth)
	default:
		return nil, cli.Usagef("--sasl-mechanism must be %s", mechanisms)
	}
	password, err := c.password()
	if err == nil && (c.username == "" || password == "") {
		err = cli.Usagef("SASL needs --sasl-username, and a password in --sasl-password-file or %s", passwordVariable)
	}
	return mechanism, err
}

func (c *Connection) password() (string, error) {
	if c.passwordFile == "" {
		return os.Getenv(passwordVariable), nil
	}
	text, err := os.ReadFile(c.passwordFile)
	if err != nil {
		return "", fmt.Errorf("--sasl-password-file: %w", err)
	}
	return strings.TrimRight(string(text), "\r\n"), nil
}

// logger passes on the client's errors, such as a failed commit.
type logger struct{ log throttle.Log }

func (*logger) Level() kgo.LogLevel { return kgo.LogLevelError }

func (l *logger) Log(_ kgo.LogLevel, message string, details ...any) {
	if l.log.Allow(message) {
		slog.Warn("Kafka client: "+message, details...)
	}
}
