package functiontest

import (
	"context"
	"encoding/json"
	"testing"

	"orbit-sdk/orbit"
)

type (
	booking struct {
		Account string
		Cents   int
	}
	order struct{ Total int }
)

// compensatedBy returns a test of a step from a booking to an int, whose compensation has this input.
func compensatedBy[In any](conflict string) func(*testing.T) {
	return func(t *testing.T) {
		x := newFixture(t)
		undo := orbit.TaskRef[In, any](x.name+".refund", "1.0.0")
		book := func(ctx context.Context, b booking) (int, error) { return x.effect(ctx, b.Account) }
		r := x.launch(func(f *flow, _ int) (int, error) {
			return orbit.Step(f, "book", book, booking{"ann", 5}, orbit.Compensate(undo)).Get() // book
		}, orbit.Uses(undo))
		if conflict == "" {
			r.wantResult(3)
			return
		}
		r.wantSuspension("FUNCTION_INVALID", conflict, lineOf(t, "book"))
		x.wantEffects("")
	}
}

func TestAStepDoesNotRunIfItsCompensationCouldNotReadIt(t *testing.T) {
	t.Run("scalar", compensatedBy[string]("value is of the type object, not string"))
	t.Run("input of the step", compensatedBy[booking]("value has no field Account"))
	t.Run("other input", compensatedBy[orbit.Compensation[order, int]]("value.input has no field Total"))
	t.Run("other output", compensatedBy[orbit.Compensation[booking, string]]("value.output is of the type integer"))
}

func TestACompensationMayReadAnyPartOfItsStep(t *testing.T) {
	type part struct {
		Cents  float64 `json:"cents"`
		Reason string  `json:"reason,omitempty"`
	}
	t.Run("all", compensatedBy[orbit.Compensation[booking, int]](""))
	t.Run("part", compensatedBy[orbit.Compensation[part, any]](""))
	t.Run("own type", compensatedBy[struct{ Input *booking }](""))
	t.Run("map", compensatedBy[map[string]any](""))
	t.Run("raw", compensatedBy[json.RawMessage](""))
}
