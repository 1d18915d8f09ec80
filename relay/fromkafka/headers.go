package fromkafka

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"strings"
)

// A node accepts 100 headers with 64 KiB, and may close the connection without an answer beyond that. These limits
// leave room for the relay's own headers, and for those of proxies.
const (
	maxRecordHeaders = 64
	maxHeaderBytes   = 32 << 10
)

// topicID differs between topics that have had the same name.
type topicID [16]byte

// String is the form that Kafka's tools print.
func (id topicID) String() string { return base64.RawURLEncoding.EncodeToString(id[:]) }

// deliveryID must never change between releases, or an upgrade would repeat the effects of uncommitted records.
// A broker that has lost the end of a log reuses its offsets, but under a later leader epoch.
func (e *entry) deliveryID() string {
	return fmt.Sprintf("%s:%d:%d:%d", e.topicID, e.Partition, e.Offset, e.LeaderEpoch)
}

// httpHeaders describes a record. Its key and header values can hold any bytes, so they travel in Base64.
func httpHeaders(e *entry) (http.Header, error) {
	if len(e.Headers) > maxRecordHeaders {
		return nil, fmt.Errorf("the record has %d headers; the limit is %d", len(e.Headers), maxRecordHeaders)
	}
	headers := http.Header{}
	size := 0
	add := func(name, value string) {
		headers[name] = append(headers[name], value)
		size += len(name) + len(value)
	}
	add("kafka-topic", e.Topic)
	add("kafka-partition", strconv.Itoa(int(e.Partition)))
	add("kafka-offset", strconv.FormatInt(e.Offset, 10))
	add("kafka-timestamp", strconv.FormatInt(e.Timestamp.UnixMilli(), 10))
	if e.Key != nil {
		add("kafka-key", base64.StdEncoding.EncodeToString(e.Key))
	}
	for _, header := range e.Headers {
		add("kafka-header-"+escapeName(header.Key), base64.StdEncoding.EncodeToString(header.Value))
	}
	if size > maxHeaderBytes {
		return nil, fmt.Errorf("the key and headers have %d bytes when encoded; the limit is %d", size, maxHeaderBytes)
	}
	return headers, nil
}

// escapeName returns a valid HTTP header name, in lower case as expressions see it.
func escapeName(name string) string {
	var escaped strings.Builder
	for _, b := range []byte(name) {
		switch {
		case 'A' <= b && b <= 'Z':
			escaped.WriteByte(b - 'A' + 'a')
		case 'a' <= b && b <= 'z', '0' <= b && b <= '9', b == '-', b == '_', b == '.':
			escaped.WriteByte(b)
		default:
			fmt.Fprintf(&escaped, "%%%02x", b)
		}
	}
	return escaped.String()
}
