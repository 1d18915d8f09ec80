package orbit

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"
)

var (
	jsonMarshaler = reflect.TypeFor[json.Marshaler]()
	textMarshaler = reflect.TypeFor[encoding.TextMarshaler]()
)

// encodeLossless also refuses the values that encoding/json changes without an error.
func encodeLossless(value any) ([]byte, error) {
	data, err := encode(value) // This rules out cycles.
	if err != nil {
		return nil, err
	}
	if path, err := findLoss(reflect.ValueOf(value), 0); err != nil {
		return nil, fmt.Errorf("json: value%s: %w", path, err)
	}
	return data, nil
}

// maxLossDepth ends the search in a cycle through fields that encoding/json omits, as it does after a name conflict.
const maxLossDepth = 1000

// findLoss returns the path of the first string that is not UTF-8, or struct whose data is all unexported.
func findLoss(v reflect.Value, depth int) (path string, err error) {
	if !v.IsValid() || depth > maxLossDepth || marshalsItself(v) {
		return "", nil
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return "", errors.New("the string is not UTF-8; use []byte for binary data")
		}
	case reflect.Pointer, reflect.Interface:
		return findLoss(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() <= reflect.Complex128 { // Booleans and numbers.
			break
		}
		for i := range v.Len() {
			if path, err := findLoss(v.Index(i), depth+1); err != nil {
				return fmt.Sprintf("[%d]%s", i, path), err
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			if key.Kind() == reflect.String && !utf8.ValidString(key.String()) {
				return "", errors.New("a key is not UTF-8")
			}
			if path, err := findLoss(element, depth+1); err != nil {
				return fmt.Sprintf("[%v]%s", key, path), err
			}
		}
	case reflect.Struct:
		if isOpaque(v.Type(), depth) && !v.IsZero() {
			return "", fmt.Errorf("%s has no exported fields, so it would become {}", v.Type())
		}
		return findLossInFields(v, depth)
	}
	return "", nil
}

func findLossInFields(v reflect.Value, depth int) (path string, err error) {
	for i := range v.NumField() {
		field, value := v.Type().Field(i), v.Field(i)
		tag := field.Tag.Get("json")
		switch name, _, _ := strings.Cut(tag, ","); {
		case tag == "-", !field.IsExported() && !embedsStruct(field):
			continue
		case embedsStruct(field) && name == "": // Its fields are promoted, and it may have none, like sync.Mutex.
			if value = reflect.Indirect(value); value.IsValid() && depth <= maxLossDepth {
				path, err = findLossInFields(value, depth+1)
			}
		default:
			path, err = findLoss(value, depth+1)
		}
		if err != nil {
			return "." + field.Name + path, err
		}
	}
	return "", nil
}

// isOpaque reports whether a struct has no exported field, even through embedding.
func isOpaque(t reflect.Type, depth int) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	for i := range t.NumField() {
		field := t.Field(i)
		if embedsStruct(field) && field.Tag.Get("json") == "" {
			if depth > maxLossDepth || !isOpaque(field.Type, depth+1) {
				return false
			}
		} else if field.IsExported() || embedsStruct(field) {
			return false
		}
	}
	return true
}

func embedsStruct(field reflect.StructField) bool {
	t := field.Type
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return field.Anonymous && t.Kind() == reflect.Struct
}

// marshalsItself follows encoding/json, which uses the methods of a pointer only if the value is addressable.
func marshalsItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() && t.Kind() != reflect.Pointer && t.Kind() != reflect.Interface {
		t = reflect.PointerTo(t)
	}
	return t.Implements(jsonMarshaler) || t.Implements(textMarshaler)
}
