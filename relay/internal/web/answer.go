package web

import (
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"
)

const (
	maxAnswerBytes = 1 << 20
	// NotFound is the code of a signal's missing execution, and of an unknown route.
	NotFound = "NOT_FOUND"
)

// refusals are the errors that a webhook's message itself causes. Any other is retried, so a new code loses nothing.
var refusals = []string{
	"INVALID_REQUEST", "INVALID_INPUT", "INVALID_EXECUTION_ID", "INVALID_SIGNAL", "UNKNOWN_SIGNAL",
	"EXECUTION_EXISTS", "EXECUTION_FINISHED", "EXPRESSION_ERROR", "PAYLOAD_TOO_LARGE", NotFound,
}

// Answer is a response, with the fields that Orbit gives it. They are empty in a partial or foreign one.
type Answer struct {
	Status int
	// IsFromWebhook is false for an unknown route, which has the same code as an unknown execution.
	IsFromWebhook bool
	Outcome       string
	Code          string
	Message       string
}

// ReadAnswer consumes and closes the body.
func ReadAnswer(response *http.Response) Answer {
	defer response.Body.Close()
	var fields struct {
		Outcome string
		Error   struct{ Code, Message string }
	}
	body, _ := io.ReadAll(io.LimitReader(response.Body, maxAnswerBytes))
	_ = json.Unmarshal(body, &fields)
	isFromWebhook := response.Header.Get("allow") == http.MethodPost
	return Answer{response.StatusCode, isFromWebhook, fields.Outcome, fields.Error.Code, fields.Error.Message}
}

// IsIncomplete reports whether the node got only a part of the body, as when a proxy fails during the request. Only
// the message tells that from an invalid body.
func (a Answer) IsIncomplete() bool {
	return a.Code == "INVALID_REQUEST" && strings.HasPrefix(a.Message, "the body is incomplete")
}

// IsRefusal reports whether a webhook of Orbit has refused the message for its content.
func (a Answer) IsRefusal() bool {
	if a.IsIncomplete() || (a.Code == NotFound && !a.IsFromWebhook) {
		return false
	}
	return a.Status < http.StatusInternalServerError && slices.Contains(refusals, a.Code)
}
