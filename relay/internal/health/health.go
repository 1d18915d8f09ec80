// Package health serves a subcommand's probes and its metrics, in Prometheus's text format.
package health

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"time"

	"orbit-relay/internal/cli"
)

const requestTimeout = 5 * time.Second

// Source is the state of a running subcommand.
type Source interface {
	// Ready returns the reason why it cannot work, or nil.
	Ready() error
	Metrics(ctx context.Context) []Metric
}

// Metric is a family of samples.
type Metric struct {
	Name string
	// Type is counter or gauge.
	Type string
	Help string
	// Samples are keyed by their labels in braces, or by the empty string.
	Samples map[string]float64
}

// Gauge returns a metric with one sample.
func Gauge(name, help string, value float64) Metric {
	return Metric{name, "gauge", help, map[string]float64{"": value}}
}

// Number is 1 for true and 0 for false.
func Number(condition bool) float64 {
	if condition {
		return 1
	}
	return 0
}

// AddFlag declares the flag with the address for [Serve].
func AddFlag(flags *cli.Flags, address *string) {
	flags.StringVar(address, "health-listen", "127.0.0.1:7405", "`ADDRESS` of /livez, /readyz and /metrics")
	flags.FromEnvironment("health-listen", "ORBIT_RELAY_HEALTH_LISTEN")
}

// Serve answers requests until the result is closed.
func Serve(address string, source Source) (io.Closer, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("%w; choose another address with --health-listen", err)
	}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	routes.HandleFunc("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		if err := source.Ready(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "ok")
	})
	routes.HandleFunc("GET /metrics", func(w http.ResponseWriter, request *http.Request) {
		ctx, cancel := context.WithTimeout(request.Context(), requestTimeout)
		defer cancel()
		w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
		for _, metric := range source.Metrics(ctx) {
			metric.write(w)
		}
	})
	server := &http.Server{Handler: routes, ReadTimeout: requestTimeout, IdleTimeout: time.Minute}
	go server.Serve(listener)
	return server, nil
}

func (m Metric) write(out io.Writer) {
	fmt.Fprintf(out, "# HELP %s %s\n# TYPE %s %s\n", m.Name, m.Help, m.Name, m.Type)
	for _, labels := range slices.Sorted(maps.Keys(m.Samples)) {
		fmt.Fprintf(out, "%s%s %g\n", m.Name, labels, m.Samples[labels])
	}
}
