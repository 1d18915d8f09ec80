package feed

import (
	"encoding/json"
	"errors"
	"time"
)

// ContentType marks a CloudEvent in the structured mode.
const ContentType = "application/cloudevents+json"

// Event is a change, ready to be sent.
type Event struct {
	// ID is that of the change, and so the same in each attempt.
	ID          string
	ExecutionID string
	Time        time.Time
	// JSON is a CloudEvent in the structured mode, on one line.
	JSON []byte
}

type cloudEvent struct {
	SpecVersion     string `json:"specversion"`
	ID              string `json:"id"`
	Source          string `json:"source"`
	Type            string `json:"type"`
	Subject         string `json:"subject"`
	Time            string `json:"time"`
	DataContentType string `json:"datacontenttype"`
	// Data is not decoded, so that the fields and kinds of a later node pass through.
	Data json.RawMessage `json:"data"`
}

func newEvent(source string, change json.RawMessage) (Event, error) {
	var fields struct {
		ID          string `json:"id"`
		Kind        string `json:"kind"`
		TimeMs      int64  `json:"time_ms"`
		ExecutionID string `json:"execution_id"`
	}
	if err := json.Unmarshal(change, &fields); err != nil {
		return Event{}, err
	}
	if fields.ID == "" || fields.Kind == "" || fields.ExecutionID == "" {
		return Event{}, errors.New("a change lacks its id, kind or execution_id")
	}
	at := time.UnixMilli(fields.TimeMs).UTC()
	text, err := json.Marshal(cloudEvent{
		SpecVersion:     "1.0",
		ID:              fields.ID,
		Source:          source,
		Type:            "orbit.execution." + fields.Kind,
		Subject:         fields.ExecutionID,
		Time:            at.Format("2006-01-02T15:04:05.000Z"),
		DataContentType: "application/json",
		Data:            change,
	})
	return Event{fields.ID, fields.ExecutionID, at, text}, err
}
