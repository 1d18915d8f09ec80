package orbit

import (
	"fmt"
	"reflect"
	"sync"

	"orbit-sdk/orbit/internal/replay"
	"orbit-sdk/orbit/internal/schema"
)

// compensationTypes has the input of a compensation, and the input and output of its step. Those are nil if unknown.
type compensationTypes struct{ compensation, input, output reflect.Type }

// compensationConflicts caches the conflict of each compensationTypes.
var compensationConflicts sync.Map

// checkCompensation refuses a step whose compensation would fail to decode it, or would read zeros. Otherwise that
// would show only when a refund is due.
func (s *settings) checkCompensation(output reflect.Type) error {
	if s.compensation == nil {
		return nil
	}
	if s.Spec.Kind != replay.Inline && s.Spec.Kind != replay.Scope {
		output = nil // A Target may declare only a part of the output.
	}
	types := compensationTypes{s.compensation.input, s.inputType, output}
	conflict, isKnown := compensationConflicts.Load(types)
	if !isKnown {
		conflict = types.conflict()
		compensationConflicts.Store(types, conflict)
	}
	if conflict == "" {
		return nil
	}
	return fmt.Errorf("its compensation %s takes a %s, but the %s; use an orbit.Compensation with the types of the step",
		s.compensation.name, types.compensation, conflict)
}

func (t compensationTypes) conflict() string {
	given := schema.For(reflect.TypeFor[Compensation[any, any]]())
	fields := given["properties"].(schema.Schema)
	for name, fieldType := range map[string]reflect.Type{"input": t.input, "output": t.output} {
		if fieldType != nil {
			fields[name] = schema.For(fieldType)
		}
	}
	return schema.Conflict("value", given, schema.For(t.compensation))
}
