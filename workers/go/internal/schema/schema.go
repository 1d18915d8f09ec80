// Package schema derives JSON Schemas from Go types, by the rules of encoding/json.
//
// The schemas are part of deployed documents, so the schema of a type must never change.
package schema

import (
	"encoding"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Schema is empty if it accepts any value.
type Schema = map[string]any

var customCodecs = []reflect.Type{
	reflect.TypeFor[json.Marshaler](), reflect.TypeFor[json.Unmarshaler](),
	reflect.TypeFor[encoding.TextMarshaler](), reflect.TypeFor[encoding.TextUnmarshaler](),
	reflect.TypeFor[encoding.TextAppender](),
}

// hasCustomCodec finds the methods of encoding/json/v2 by name, because GOEXPERIMENT=nojsonv2 removes that package.
func hasCustomCodec(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	_, marshals := pointer.MethodByName("MarshalJSONTo")
	_, unmarshals := pointer.MethodByName("UnmarshalJSONFrom")
	return marshals || unmarshals || slices.ContainsFunc(customCodecs, pointer.Implements)
}

// For returns the schema of a type. A field is required unless it can be nil, or has omitempty or omitzero.
func For(t reflect.Type) Schema { return of(t, nil) }

// of accepts anything where a type occurs inside itself.
func of(t reflect.Type, outer []reflect.Type) Schema {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return Schema{"type": "string"}
	case t == reflect.TypeFor[json.Number]():
		return Schema{"type": "number"}
	case slices.Contains(outer, t), hasCustomCodec(t):
		return Schema{}
	}
	outer = append(outer, t)
	switch kind := t.Kind(); {
	case kind == reflect.Bool:
		return Schema{"type": "boolean"}
	case kind >= reflect.Int && kind <= reflect.Int64:
		return Schema{"type": "integer"}
	case kind >= reflect.Uint && kind <= reflect.Uintptr:
		return Schema{"type": "integer", "minimum": 0}
	case kind == reflect.Float32 || kind == reflect.Float64:
		return Schema{"type": "number"}
	case kind == reflect.String:
		return Schema{"type": "string"}
	case kind == reflect.Pointer:
		return nullable(of(t.Elem(), outer))
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && len(of(t.Elem(), outer)) > 0:
		return nullable(Schema{"type": "string"})
	case kind == reflect.Slice:
		return nullable(Schema{"type": "array", "items": of(t.Elem(), outer)})
	case kind == reflect.Array:
		return Schema{"type": "array", "items": of(t.Elem(), outer)}
	case kind == reflect.Map:
		return nullable(Schema{"type": "object", "additionalProperties": of(t.Elem(), outer)})
	case kind == reflect.Struct && t.NumField() > 0:
		return object(t, outer)
	}
	return Schema{}
}

func nullable(s Schema) Schema {
	if name, ok := s["type"].(string); ok {
		s["type"] = []string{name, "null"}
	}
	return s
}

// field is a member of an object. Of several with one name, the one with the lowest rank counts, unless it has a tie.
type field struct {
	schema     Schema
	isRequired bool
	rank       int
	hasTie     bool
}

func object(t reflect.Type, outer []reflect.Type) Schema {
	fields := map[string]field{}
	collect(t, outer, field{isRequired: true}, fields)
	properties, required := Schema{}, []string{}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if f := fields[name]; !f.hasTie {
			properties[name] = f.schema
			if f.isRequired {
				required = append(required, name)
			}
		}
	}
	return Schema{"type": "object", "properties": properties, "required": required}
}

// collect adds the fields of a struct, including promoted ones. They inherit the rank and isRequired of base.
func collect(t reflect.Type, outer []reflect.Type, base field, fields map[string]field) {
	for member := range t.Fields() {
		tag := member.Tag.Get("json")
		name, rest, _ := strings.Cut(tag, ",")
		options, inner := strings.Split(rest, ","), member.Type
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		isEmbedded := member.Anonymous && inner.Kind() == reflect.Struct
		canBeNil := slices.Contains(
			[]reflect.Kind{reflect.Pointer, reflect.Interface, reflect.Slice, reflect.Map}, member.Type.Kind())
		f := field{isRequired: base.isRequired && !canBeNil, rank: base.rank}
		if tag == "-" || !member.IsExported() && !isEmbedded {
			continue
		}
		if name == "" && (isEmbedded || slices.Contains(options, "embed")) {
			// An embedded map or raw value holds all other members, which the schema allows anyway.
			if f.rank += 2; inner.Kind() == reflect.Struct && !slices.Contains(outer, inner) {
				collect(inner, append(outer, inner), f, fields)
			}
			continue
		}
		if name == "" {
			name, f.rank = member.Name, f.rank+1
		}
		f.isRequired = f.isRequired && !slices.Contains(options, "omitempty") && !slices.Contains(options, "omitzero")
		if f.schema = of(member.Type, outer); slices.Contains(options, "string") {
			f.schema = Schema{}
		}
		if other, ok := fields[name]; !ok || f.rank <= other.rank {
			f.hasTie = ok && f.rank == other.rank
			fields[name] = f
		}
	}
}
