package replay

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"reflect"
	"strings"
)

// Kind is the kind of a step.
type Kind string

const (
	Inline        Kind = "inline"
	Task          Kind = "task"
	Workflow      Kind = "workflow"
	Signal        Kind = "signal"
	Await         Kind = "await"
	Sleep         Kind = "sleep"
	SleepUntil    Kind = "sleep_until"
	Value         Kind = "value"
	Publish       Kind = "publish"
	Attributes    Kind = "attributes"
	Reply         Kind = "reply"
	ContinueAsNew Kind = "continue_as_new"
	Scope         Kind = "scope"
	Race          Kind = "race"
	Repeat        Kind = "repeat"
)

func (k Kind) isEffect() bool { return k == Inline || k == Task || k == Workflow || k == Signal }
func (k Kind) isBlock() bool  { return k == Scope || k == Race || k == Repeat }
func (k Kind) isSleep() bool  { return k == Sleep || k == SleepUntil }

// isReport reports whether a step of this kind only shows state, so that its input may change in a replay.
func (k Kind) isReport() bool { return k == Publish || k == Attributes }

// isAction reports whether a step of this kind uses the signal before it, as the engine judges that.
func (k Kind) isAction() bool { return k.isEffect() || k.isReport() || k == Reply }

const (
	// Cancelled is the error code of a step that the code has cancelled.
	Cancelled = "STEP_CANCELLED"
	// Diverged is the error code of code that does not match its journal.
	Diverged = "FUNCTION_DIVERGED"
	// Invalid is the error code of a misuse of the API.
	Invalid = "FUNCTION_INVALID"

	// skipped is the digest of the value step that records a skip.
	skipped = "skipped"
)

// Spec is the description of a step that the engine records. A replay compares Kind, Target and Digest.
type Spec struct {
	Kind               Kind            `json:"kind"`
	Target             string          `json:"target,omitempty"`
	Digest             string          `json:"digest,omitempty"`
	Source             string          `json:"source,omitempty"`
	Excerpt            string          `json:"excerpt,omitempty"`
	BuildID            string          `json:"build_id,omitempty"`
	Execution          string          `json:"execution,omitempty"`
	Key                *string         `json:"key,omitempty"`
	Ms                 *int64          `json:"ms,omitempty"`
	TimeoutMs          *int64          `json:"timeout_ms,omitempty"`
	QueueTimeoutMs     *int64          `json:"queue_timeout_ms,omitempty"`
	HeartbeatTimeoutMs *int64          `json:"heartbeat_timeout_ms,omitempty"`
	DeadlineMs         *int64          `json:"deadline_ms,omitempty"`
	Language           string          `json:"language,omitempty"`
	Suspend            bool            `json:"suspend,omitempty"`
	Always             bool            `json:"always,omitempty"`
	Retry              json.RawMessage `json:"retry,omitempty"`
	Compensate         *Spec           `json:"compensate,omitempty"`
	// Only the node sets these.
	ReturnsSignal bool   `json:"returns_signal,omitempty"`
	KeptAtMs      uint64 `json:"kept_at_ms,omitempty"`
	KeptUnknown   bool   `json:"kept_unknown,omitempty"`
}

// signal identifies the signal and the correlation key of a wait.
func (s *Spec) signal() string { return s.Target + " " + s.Digest }

// hasTimesOf reports whether two steps have the same duration and time limits.
func (s *Spec) hasTimesOf(other *Spec) bool {
	times := func(s *Spec) []*int64 {
		return []*int64{s.Ms, s.TimeoutMs, s.QueueTimeoutMs, s.HeartbeatTimeoutMs, s.DeadlineMs}
	}
	return reflect.DeepEqual(times(s), times(other))
}

func (s *Spec) encode() []byte {
	data, _ := json.Marshal(s) // Retry is valid JSON, and no other field can fail.
	return data
}

// Entry is one change that the code asks for.
type Entry struct {
	Action                         string
	Step, Token, Label             string
	Spec, Payload                  []byte
	ErrorCode, ErrorMessage, Cause string
	// Seen is the seq of the last result that the code had received when it made the entry.
	Seen uint64
}

// Record is a step of the journal, or a new result.
type Record struct {
	Step string
	Spec Spec
	// Seq is 0 while the step is open.
	Seq          uint64
	FinishedAtMs uint64
	// Payload is the output, or the details of the error.
	Payload []byte
	Error   *StepError
	// IsRevocable means that a cancel takes this result back, unless the code has seen it.
	IsRevocable bool
	// IsLocal means that the node has yet to record this result, so Seq only orders it.
	IsLocal bool
}

// StepError is the error of a failed step.
type StepError struct {
	Code, Message string
	Unknown       bool
}

// Fault fails the activation. The code cannot handle it.
type Fault struct {
	Code, Message string
	Retryable     bool
	// Stack is that of a panic.
	Stack string
}

// Hash returns the first 32 hex digits of the SHA-256.
func Hash(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:16])
}

// Digest hashes JSON without regard to null members or the order of members. Histories record it, so it must never
// change.
func Digest(data []byte) string {
	if string(data) == "null" {
		return ""
	}
	if bytes.ContainsRune(data, '{') {
		var value any
		decoder := json.NewDecoder(bytes.NewReader(data))
		decoder.UseNumber()
		if decoder.Decode(&value) == nil {
			dropNulls(value)
			data, _ = json.Marshal(value) // It has just been decoded.
		}
	}
	return Hash(string(data))
}

var unescapeSeparators = strings.NewReplacer(`\\`, `\\`, `\u2028`, "\u2028", `\u2029`, "\u2029")

// FormerDigest returns the digest that raw JSON had before Go 1.27, which escapes U+2028 and U+2029 in it. It is empty
// if the two cannot differ: [Digest] normalises all JSON that may contain an object.
func FormerDigest(data []byte) string {
	if !bytes.Contains(data, []byte(`\u202`)) || bytes.ContainsRune(data, '{') {
		return ""
	}
	return Hash(unescapeSeparators.Replace(string(data)))
}

func dropNulls(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			dropNulls(item)
		}
	case map[string]any:
		maps.DeleteFunc(value, func(_ string, member any) bool { return member == nil })
		for _, member := range value {
			dropNulls(member)
		}
	}
}
