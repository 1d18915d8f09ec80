package functiontest

import (
	"context"
	"encoding/json"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"orbit-sdk/orbit"
)

type payment struct {
	Account string
	cents   int
}

func TestUnexportedDataThatTheCodePassesOnIsRefused(t *testing.T) {
	pay := func(_ context.Context, p []payment) (int, error) { return p[0].cents, nil }
	count := func(_ *flow, p payment, _ int) (payment, bool, error) { p.cents++; return p, true, nil }
	for name, code := range map[string]code{
		"input": func(f *flow, _ int) (int, error) {
			return orbit.Step(f, "pay", pay, []payment{{"ann", 500}}).Get() // input
		},
		"state": func(f *flow, _ int) (int, error) {
			last, err := orbit.Repeat(f, "count", payment{}, count).Get() // state
			return last.cents, err
		},
		"embedded": func(f *flow, _ int) (int, error) {
			f.Publish("last", struct{ *payment }{&payment{"ann", 500}}) // embedded
			return 0, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFixture(t).launch(code)
			r.wantSuspension("FUNCTION_INVALID", ".cents: the field is unexported", lineOf(t, name))
		})
	}
}

// word restores its unexported field.
type word struct {
	Text   string
	length int
}

func (w *word) UnmarshalJSON(data []byte) error {
	type plain word
	err := json.Unmarshal(data, (*plain)(w))
	w.length = len(w.Text)
	return err
}

func TestUnexportedFieldsThatLoseNothingAreAccepted(t *testing.T) {
	type input struct {
		sync.Mutex
		Unset   payment
		Word    word
		Message *wrapperspb.Int32Value
		cache   int `json:"-"`
	}
	newFixture(t).launch(func(f *flow, _ int) (int, error) {
		in := &input{Word: word{"four", 4}, Message: wrapperspb.Int32(3), cache: 1}
		proto.Size(in.Message) // This fills its unexported fields.
		return orbit.Step(f, "sum", func(_ context.Context, in *input) (int, error) {
			return in.Word.length + int(in.Message.Value) + in.cache, nil
		}, in).Get()
	}).wantResult(7)
}

func TestUnexportedDataOfABodyIsLoggedOnce(t *testing.T) {
	x := newFixture(t)
	x.launch(func(f *flow, _ int) (int, error) {
		pay := func(context.Context, int) (payment, error) { return payment{"ann", 500}, nil }
		for range 2 {
			orbit.Step(f, "pay", pay, 0).Get()
		}
		return 1, nil
	}).wantResult(1)
	equal(t, strings.Count(x.logged(), ".cents: the field is unexported"), 1)
}

func TestABodyWhoseResultHasOnlyUnexportedFieldsFails(t *testing.T) {
	type receipt struct{ cents int }
	r := newFixture(t).launch(func(f *flow, _ int) (int, error) {
		pay := func(context.Context, int) (receipt, error) { return receipt{5}, nil }
		paid, err := orbit.Step(f, "pay", pay, 0).Get()
		return paid.cents, err
	})
	e := r.await("StepFailed", "pay")
	contains(t, e.Error.Code+" "+e.Error.Message, "INVALID_OUTPUT", "no exported fields")
}
