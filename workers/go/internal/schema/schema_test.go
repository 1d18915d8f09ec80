package schema

import (
	"encoding/json"
	"encoding/json/jsontext"
	"net"
	"reflect"
	"testing"
	"time"
)

type base struct {
	ID     uint
	Hidden int `json:"name"`
}

type tree struct {
	base
	Name     string  `json:"name"`
	Note     string  `json:"note,omitempty"`
	Count    int64   `json:"count,string"`
	Secret   string  `json:"-"`
	Children []*tree `json:"children"`
}

type (
	encoded  struct{ Cents int }
	decoded  struct{ Cents int }
	appended struct{ Cents int }
)

func (encoded) MarshalJSONTo(out *jsontext.Encoder) error     { return out.WriteToken(jsontext.True) }
func (*decoded) UnmarshalJSONFrom(in *jsontext.Decoder) error { return in.SkipValue() }
func (appended) AppendText(text []byte) ([]byte, error)       { return text, nil }

type flattened struct {
	Base base           `json:",embed"`
	Rest map[string]int `json:",embed"`
}

// Deployed documents have these schemas.
func TestSchemasNeverChange(t *testing.T) {
	for typ, want := range map[reflect.Type]string{
		reflect.TypeFor[any]():                `{}`,
		reflect.TypeFor[struct{}]():           `{}`,
		reflect.TypeFor[json.RawMessage]():    `{}`,
		reflect.TypeFor[net.IP]():             `{}`,
		reflect.TypeFor[encoded]():            `{}`,
		reflect.TypeFor[decoded]():            `{}`,
		reflect.TypeFor[appended]():           `{}`,
		reflect.TypeFor[time.Duration]():      `{"type":"integer"}`,
		reflect.TypeFor[*time.Time]():         `{"type":["string","null"]}`,
		reflect.TypeFor[[]byte]():             `{"type":["string","null"]}`,
		reflect.TypeFor[[2]bool]():            `{"items":{"type":"boolean"},"type":"array"}`,
		reflect.TypeFor[map[string]float64](): `{"additionalProperties":{"type":"number"},"type":["object","null"]}`,
		reflect.TypeFor[flattened](): `{"properties":{"ID":{"minimum":0,"type":"integer"},` +
			`"name":{"type":"integer"}},"required":["ID","name"],"type":"object"}`,
		reflect.TypeFor[tree](): `{"properties":{"ID":{"minimum":0,"type":"integer"},` +
			`"children":{"items":{},"type":["array","null"]},"count":{},"name":{"type":"string"},` +
			`"note":{"type":"string"}},"required":["ID","count","name"],"type":"object"}`,
	} {
		if got, err := json.Marshal(For(typ)); string(got) != want {
			t.Errorf("%s: got %s (%v), want %s", typ, got, err, want)
		}
	}
}
