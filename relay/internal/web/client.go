// Package web holds the relay's HTTP requests: the client, Orbit's answers, and signed requests to a webhook.
package web

import (
	"cmp"
	"errors"
	"net/http"
	"net/url"
	"time"

	"orbit-sdk/orbit"
)

const (
	// RequestTimeout bounds a request that does not wait on purpose.
	RequestTimeout = 15 * time.Second
	// Unavailable is the code of an error that does not come from Orbit.
	Unavailable = "UNAVAILABLE"
)

// TLSFiles are the paths of PEM files. Each can be empty.
type TLSFiles struct{ CA, Cert, Key string }

// ParseURL returns nil unless the text is an absolute http or https URL.
func ParseURL(text string) *url.URL {
	address, err := url.Parse(text)
	if err != nil || (address.Scheme != "http" && address.Scheme != "https") || address.Host == "" {
		return nil
	}
	return address
}

// NewClient returns a client that keeps this number of connections to a host.
func NewClient(files TLSFiles, connections int, timeout time.Duration) (*http.Client, error) {
	config, err := orbit.LoadTLS(files.CA, files.Cert, files.Key)
	if err != nil {
		return nil, err
	}
	// This transport speaks HTTP/1.1, whose many connections a load balancer can spread over the nodes.
	transport := &http.Transport{
		Proxy:                 http.ProxyFromEnvironment,
		TLSClientConfig:       config,
		MaxIdleConnsPerHost:   connections,
		IdleConnTimeout:       time.Minute,
		ExpectContinueTimeout: RequestTimeout / 3,
	}
	// Following a redirect could turn the POST into a GET.
	stay := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &http.Client{Transport: transport, Timeout: timeout, CheckRedirect: stay}, nil
}

// Send sends a request with a JSON body. Its error omits the URL, whose path or query can hold a credential.
func Send(client *http.Client, request *http.Request) (*http.Response, error) {
	request.Header.Set("content-type", cmp.Or(request.Header.Get("content-type"), "application/json"))
	request.Header.Set("user-agent", "orbit-relay/"+orbit.Version)
	response, err := client.Do(request)
	if failure, ok := errors.AsType[*url.Error](err); ok {
		return nil, failure.Err
	}
	return response, err
}
