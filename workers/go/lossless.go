package orbit

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
)

var (
	jsonMarshaler   = reflect.TypeFor[json.Marshaler]()
	textMarshaler   = reflect.TypeFor[encoding.TextMarshaler]()
	textAppender    = reflect.TypeFor[encoding.TextAppender]()
	jsonUnmarshaler = reflect.TypeFor[json.Unmarshaler]()
	protoMessage    = reflect.TypeFor[proto.Message]()
)

// lossCheck finds the values that encoding/json changes without an error.
type lossCheck struct {
	// hasFieldCheck also counts each unexported field that is set. Functions need that, because their own variables
	// pass through JSON. Handlers and clients may have such fields.
	hasFieldCheck bool
}

// encodeLossless also refuses the values that encoding/json changes without an error.
func encodeLossless(value any) ([]byte, error) { return lossCheck{}.encode(value) }

func (c lossCheck) encode(value any) ([]byte, error) {
	data, err := encode(value) // This rules out cycles.
	if err != nil {
		return nil, err
	}
	if err := c.check(value); err != nil {
		return nil, err
	}
	return data, nil
}

// check takes a value that has been encoded.
func (c lossCheck) check(value any) error {
	if path, err := c.findLoss(reflect.ValueOf(value), 0); err != nil {
		return fmt.Errorf("json: value%s: %w", path, err)
	}
	return nil
}

// maxLossDepth ends the search in a cycle through fields that encoding/json omits, as it does after a name conflict.
const maxLossDepth = 1000

// findLoss returns the path of the first string that is not UTF-8, or of the first unexported data that counts.
func (c lossCheck) findLoss(v reflect.Value, depth int) (path string, err error) {
	if !v.IsValid() || depth > maxLossDepth || marshalsItself(v) {
		return "", nil
	}
	switch v.Kind() {
	case reflect.String:
		if !utf8.ValidString(v.String()) {
			return "", errors.New("the string is not UTF-8; use []byte for binary data")
		}
	case reflect.Pointer, reflect.Interface:
		return c.findLoss(v.Elem(), depth+1)
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() <= reflect.Complex128 { // Booleans and numbers.
			break
		}
		for i := range v.Len() {
			if path, err := c.findLoss(v.Index(i), depth+1); err != nil {
				return fmt.Sprintf("[%d]%s", i, path), err
			}
		}
	case reflect.Map:
		for key, element := range v.Seq2() {
			if key.Kind() == reflect.String && !utf8.ValidString(key.String()) {
				return "", errors.New("a key is not UTF-8")
			}
			if path, err := c.findLoss(element, depth+1); err != nil {
				return fmt.Sprintf("[%v]%s", key, path), err
			}
		}
	case reflect.Struct:
		if isOpaque(v.Type(), depth) && !v.IsZero() {
			return "", fmt.Errorf("%s has no exported fields, so it would become {}", v.Type())
		}
		return c.findLossInFields(v, depth)
	}
	return "", nil
}

func (c lossCheck) findLossInFields(v reflect.Value, depth int) (path string, err error) {
	c.hasFieldCheck = c.hasFieldCheck && !restoresItself(v.Type())
	for i := range v.NumField() {
		field, value := v.Type().Field(i), v.Field(i)
		tag := field.Tag.Get("json")
		switch name, _, _ := strings.Cut(tag, ","); {
		case tag == "-":
			continue
		case !field.IsExported() && !embedsStruct(field):
			if c.hasFieldCheck && !value.IsZero() {
				err = errors.New("the field is unexported, so its value is lost; export it, or tag it `json:\"-\"`")
			}
		case embedsStruct(field) && name == "": // Its fields are promoted, and it may have none, like sync.Mutex.
			if value = reflect.Indirect(value); value.IsValid() && depth <= maxLossDepth {
				path, err = c.findLossInFields(value, depth+1)
			}
		default:
			path, err = c.findLoss(value, depth+1)
		}
		if err != nil {
			return "." + field.Name + path, err
		}
	}
	return "", nil
}

// restoresItself reports whether the unexported fields of a struct derive from its exported ones.
func restoresItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	_, unmarshals := pointer.MethodByName("UnmarshalJSONFrom")
	return unmarshals || pointer.Implements(jsonUnmarshaler) || pointer.Implements(protoMessage)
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
	if t.Implements(jsonMarshaler) || t.Implements(textMarshaler) || t.Implements(textAppender) {
		return true
	}
	_, marshals := t.MethodByName("MarshalJSONTo") // By name, because GOEXPERIMENT=nojsonv2 removes its interface.
	return marshals
}
