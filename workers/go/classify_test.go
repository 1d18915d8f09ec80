package orbit

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"sync"
	"testing"
	"time"
)

type embeddingError struct{ *Failure }

type unreadableError struct{}

func (unreadableError) Error() string { panic("in Error") }

// terseError leaves its cause out of its text.
type terseError struct{ cause error }

func (*terseError) Error() string   { return "request failed" }
func (e *terseError) Unwrap() error { return e.cause }

func failureOf(t *testing.T, f func() error) *Failure {
	t.Helper()
	_, err := RunTask(t.Context(), func(context.Context, any) (any, error) { return nil, f() }, nil, nil)
	return as[*Failure](t, err)
}

func TestWrappedFailures(t *testing.T) {
	a, b := Fail("A", nil), Fail("B", nil)
	for want, err := range map[string]error{
		"A false false": errors.Join(a, b),
		"B true false":  fmt.Errorf("batch: %w", errors.Join(a, b.Final(), a.Final())),
		"A true true":   errors.Join(a.Final(), b.Unknown()),
		"A false true":  errors.Join(errors.New("reset"), a),
		"C false false": Fail("C", a.Final().Unknown()),
		"D true false":  embeddingError{Fail("D", nil).Final()},
	} {
		failure := failureOf(t, func() error { return err })
		equal(t, fmt.Sprint(failure.Code, " ", failure.NonRetryable, failure.OutcomeUnknown), want)
		equal(t, failure.Details, nil)
	}
	equal(t, a.OutcomeUnknown, false)
}

func TestRetryAfter(t *testing.T) {
	busy := Fail("BUSY", nil)
	for want, err := range map[uint64]error{
		0:    busy.WithRetryAfter(-time.Second),
		1500: busy.WithRetryAfter(1500 * time.Millisecond),
		9000: errors.Join(busy.WithRetryAfter(time.Second), busy.WithRetryAfter(9*time.Second), busy),
	} {
		reported := result{failure: failureOf(t, func() error { return err })}
		equal(t, reported.message("t", newLimits(1<<20, 1<<10)).GetFail().GetRetryAfterMs(), want)
	}
	equal(t, RetryAfterOf(busy), 0)
}

func TestEmbeddingTypeKeepsItsRetryAfter(t *testing.T) {
	type quota struct{ RetryAfter time.Duration }
	type rateLimited struct {
		*Failure
		quota
	}
	err := rateLimited{Fail("BUSY", nil), quota{time.Minute}}
	equal(t, err.RetryAfter, time.Minute) // Does not compile if Failure has a member of this name.
	equal(t, RetryAfterOf(failureOf(t, func() error { return err })), 0)
	err.Failure = err.WithRetryAfter(time.Second)
	equal(t, RetryAfterOf(failureOf(t, func() error { return err })), time.Second)
}

func TestMessagesOfUnhandledErrors(t *testing.T) {
	cycle, reset := &terseError{}, errors.New("reset")
	cycle.cause = cycle
	headers := map[string]string{"authorization": "secret"}
	for want, f := range map[string]func() error{
		"fetch: reset":   func() error { return fmt.Errorf("fetch: %w", reset) },
		"request failed": func() error { return cycle },
		"request failed; caused by *errors.errorString: reset":       func() error { return &terseError{reset} },
		"panic while reading an error of type orbit.unreadableError": func() error { return unreadableError{} },
		"panic: a value of type map[string]string":                   func() error { panic(headers) },
		"panic: reset": func() error { panic(reset) },
	} {
		equal(t, failureOf(t, f).Error(), "UNHANDLED_ERROR: "+want)
	}
	var causes []error
	for i := range 20 {
		causes = append(causes, &terseError{fmt.Errorf("%d%s", i, strings.Repeat("é", 2000))})
	}
	message := failureOf(t, func() error { return errors.Join(causes...) }).Message
	equal(t, strings.Count(message, "caused by"), maxCauses)
	equal(t, strings.Count(message, "é") < maxCauses*maxCauseCharacters, true)
}

func panicAtDepth(depth int, a, b, c, d string) error {
	if depth == 0 {
		panic("deep")
	}
	return panicAtDepth(depth-1, a, b, c, d)
}

func TestAPanicsStackIsInTheDetails(t *testing.T) {
	deep := func() error { return panicAtDepth(200, "a", "b", "c", "d") }
	inGoroutine := func() error {
		result := make(chan error)
		go func() { result <- Recover(deep)() }()
		return errors.Join(<-result)
	}
	for _, f := range []func() error{deep, inGoroutine} {
		failure := failureOf(t, f)
		var details struct{ Stack string }
		check(t, decode(failure.Details.(json.RawMessage), &details))
		equal(t, failure.Message, "panic: deep")
		equal(t, len(details.Stack), maxStackBytes)
		equal(t, strings.Contains(details.Stack, "panicAtDepth"), true)
	}
}

type (
	selfEncoded  struct{ cents int64 }
	selfAppended struct{ text string }
	selfDecoded  struct {
		Text   string
		length int
	}
)

func (s selfEncoded) MarshalJSONTo(out *jsontext.Encoder) error {
	return out.WriteToken(jsontext.Int(s.cents))
}
func (s selfAppended) AppendText(text []byte) ([]byte, error)     { return append(text, s.text...), nil }
func (*selfDecoded) UnmarshalJSONFrom(in *jsontext.Decoder) error { return in.SkipValue() }

func TestTheMethodsOfJSONV2LoseNothing(t *testing.T) {
	data, err := encodeValue([]any{selfEncoded{5}, selfAppended{"a"}, selfDecoded{"b", 1}})
	check(t, err)
	equal(t, string(data), `[5,"a",{"Text":"b"}]`)
}

func TestOutputsThatJSONWouldChange(t *testing.T) {
	type inner struct{ Name string }
	type private struct{ cents int }
	run := func(output any) error {
		_, err := RunTask(t.Context(), func(context.Context, any) (any, error) { return output, nil }, nil, nil)
		return err
	}
	for text, output := range map[string]any{
		"value: bytes.Buffer has no":   bytes.NewBufferString("data"),
		"value[0]: orbit.private":      []private{{5}},
		"value.Err: errors.errorStri":  struct{ Err error }{errors.New("lost")},
		"value[n]: big.Int":            map[string]big.Int{"n": *big.NewInt(5)},
		"value.inner.Name: the string": struct{ inner }{inner{"\xff"}},
		"a key is not UTF-8":           map[string]int{"\xff": 1},
		"has no exported fields":       struct{ private }{private{5}},
		"unsupported type: chan int":   make(chan int),
	} {
		wantError(t, run(output), "INVALID_OUTPUT")
		wantError(t, run(output), text)
	}
	kept := &struct {
		sync.Mutex
		*inner
		cache   string
		Skipped error `json:"-"`
		Number  big.Int
	}{cache: "\xff", Skipped: errors.New("x"), Number: *big.NewInt(5)}
	kept.Lock()
	defer kept.Unlock()
	for _, output := range []any{nil, struct{}{}, private{}, time.Now(), []byte{0xff}, "\ufffd", []any{nil}, kept} {
		check(t, run(output))
	}
	_, err := payload(private{5})
	wantError(t, err, "no exported fields")
}
