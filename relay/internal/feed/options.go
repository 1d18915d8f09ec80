// Package feed reads Orbit's change feed, and hands each change to a [Target].
//
// The cursor is saved only when the target has acknowledged a whole page, so a crash repeats changes and loses none.
// A change is sent only when the previous one of its execution is finished. No change is ever given up.
//
//	options.go      flags
//	relay.go        the loop, and the delivery of a page
//	reader.go       one request to Orbit, and what its answer means
//	event.go        a change as a CloudEvent
//	cursor_file.go  the saved position
//	status.go       readiness, metrics and the log
package feed

import (
	"errors"
	"net/url"
	"strings"

	"orbit-relay/internal/cli"
	"orbit-relay/internal/health"
	"orbit-relay/internal/web"
)

// Options are the settings that all outputs share.
type Options struct {
	addresses     string
	tokenFile     string
	tls           web.TLSFiles
	filter        filter
	start         string
	source        string
	cursorFile    string
	healthAddress string
}

// filter has the field names of the API. The node validates the values.
type filter struct {
	Workflows        []string `json:"workflows,omitempty"`
	ExcludeWorkflows []string `json:"exclude_workflows,omitempty"`
	Kinds            []string `json:"kinds,omitempty"`
	Statuses         []string `json:"statuses,omitempty"`
	Attention        bool     `json:"attention,omitempty"`
}

// AddFlags declares the flags that set its fields.
func (o *Options) AddFlags(flags *cli.Flags) {
	flags.Text(&o.addresses, "address", "ORBIT_ADDRESS", "http://127.0.0.1:7400", "`URLS` of nodes, with commas")
	flags.Text(&o.tokenFile, "token-file", "ORBIT_TOKEN_FILE", "",
		"`FILE` with a token for Orbit; without it, ORBIT_TOKEN is used")
	flags.Text(&o.tls.CA, "ca", "ORBIT_CA", "", "`FILE` with the nodes' CA certificates")
	flags.Text(&o.tls.Cert, "client-cert", "ORBIT_CLIENT_CERT", "", "`FILE` with a client certificate for Orbit")
	flags.Text(&o.tls.Key, "client-key", "ORBIT_CLIENT_KEY", "", "`FILE` with the key of that certificate")
	flags.StringVar(&o.cursorFile, "cursor-file", "", "`FILE` that keeps the position in the feed")
	flags.StringVar(&o.start, "start", "now", "`POSITION` at which to begin if that file does not exist: now or oldest")
	flags.StringVar(&o.source, "source", "orbit", "`URI` for the attribute source of each CloudEvent")
	addList(flags, &o.filter.Workflows, "workflow", "Only workflows with this `NAME`, in which * is a wildcard")
	addList(flags, &o.filter.ExcludeWorkflows, "exclude-workflow", "No workflows with this `NAME`, likewise")
	addList(flags, &o.filter.Kinds, "kind", "Only this `KIND`: status, attention, version, open_items or deleted")
	addList(flags, &o.filter.Statuses, "status", "Only changes to this `STATUS`, and no other kinds without --kind")
	flags.BoolVar(&o.filter.Attention, "attention", false, "Only changes after which the execution needs attention")
	health.AddFlag(flags, &o.healthAddress)
}

// addList splits at commas, which no value of a filter contains. An unsplit list would match nothing, in silence.
func addList(flags *cli.Flags, list *[]string, name, usage string) {
	flags.Func(name, usage+"; repeatable", func(text string) error {
		values := splitList(text)
		if len(values) == 0 {
			return errors.New("it is empty")
		}
		*list = append(*list, values...)
		return nil
	})
}

func splitList(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

// Validate checks the parsed flags.
func (o *Options) Validate() error {
	_, err := url.Parse(o.source)
	switch {
	case o.cursorFile == "":
		return cli.Usagef("--cursor-file is required")
	case o.start != "now" && o.start != "oldest":
		return cli.Usagef("--start must be now or oldest")
	case err != nil || o.source == "" || strings.Contains(o.source, " "):
		return cli.Usagef("--source must be a URI reference, such as orbit/production")
	}
	return nil
}
