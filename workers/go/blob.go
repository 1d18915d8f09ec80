package orbit

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
)

const (
	blobKey = "$blob"
	// binaryKey marks the base64 of a binary field that is not in a store yet. It begins with blobKey.
	binaryKey = "$blob_content"
)

var blobName = regexp.MustCompile(`^[0-9a-f]{64}$`)

// BlobRef is a stored field, as a workflow or a durable function sees it.
type BlobRef struct {
	// Name is the SHA-256 of the content, in lower-case hex.
	Name string `json:"$blob"`
	Size int64  `json:"size"`
	// Type is bytes or json.
	Type string `json:"type"`
}

// Blob is a field that holds a value, or a reference to it in the store of [Blobs]. Handlers and clients get the value.
// The code of a durable function may get the reference, and passes it on to its steps.
//
// A Blob[[]byte] always moves to the store. Any other moves only if its payload is too large.
type Blob[T any] struct {
	value T
	ref   BlobRef
}

// NewBlob returns a field with this value.
func NewBlob[T any](value T) Blob[T] { return Blob[T]{value: value} }

// Value returns the content. It panics if the field is a reference.
func (b Blob[T]) Value() T {
	if _, isRef := b.Ref(); isRef {
		panic("orbit: this Blob is a reference; read it in a step or task, in a worker that has the option Blobs")
	}
	return b.value
}

// Ref returns the reference, if the field is one.
func (b Blob[T]) Ref() (BlobRef, bool) { return b.ref, b.ref.Name != "" }

// MarshalJSON implements [json.Marshaler].
func (b Blob[T]) MarshalJSON() ([]byte, error) {
	if ref, isRef := b.Ref(); isRef {
		return encode(ref)
	}
	if data, isBinary := any(b.value).([]byte); isBinary && data != nil {
		return encode(map[string][]byte{binaryKey: data})
	}
	return encodeLossless(b.value)
}

// UnmarshalJSON implements [json.Unmarshaler].
func (b *Blob[T]) UnmarshalJSON(data []byte) error {
	*b = Blob[T]{}
	var object map[string]any
	if mentionsBlob(data) && decode(data, &object) == nil {
		if _, isRef := object[blobKey]; isRef {
			var err error
			b.ref, err = parseBlobRef(object)
			return err
		}
		if content, isBinary := binaryContent(object); isBinary {
			data, _ = encode(content) // It is a decoded string.
		}
	}
	return decode(data, &b.value)
}

// mentionsBlob is false for JSON that has neither a reference nor a binary field.
func mentionsBlob(data []byte) bool { return bytes.Contains(data, []byte(`"`+blobKey)) }

func binaryContent(object map[string]any) (base64 string, isBinary bool) {
	base64, isBinary = object[binaryKey].(string)
	return base64, isBinary && len(object) == 1
}

func parseBlobRef(object map[string]any) (ref BlobRef, _ error) {
	number, _ := object["size"].(json.Number)
	size, err := number.Int64()
	ref.Name, _ = object[blobKey].(string)
	ref.Type, _ = object["type"].(string)
	ref.Size = size
	if err != nil || size < 0 || len(object) != 3 || !blobName.MatchString(ref.Name) ||
		ref.Type != "bytes" && ref.Type != "json" {
		return BlobRef{}, errors.New(
			"expected a blob reference, with exactly $blob (a SHA-256), size and type (bytes or json)")
	}
	return ref, nil
}

// decodeInFunction refuses a reference in the place of a struct, which encoding/json would leave empty.
func decodeInFunction(data []byte, target any) error {
	if err := decode(data, target); err != nil || !mentionsBlob(data) {
		return err
	}
	var original, decoded any
	again, err := encodeValue(target)
	if err != nil || decode(data, &original) != nil || decode(again, &decoded) != nil {
		return nil // A value that does not encode has nothing to compare.
	}
	if path, isLost := lostReference(original, decoded); isLost {
		return fmt.Errorf("value%s is a reference to a blob; give it the type orbit.Blob", path)
	}
	return nil
}

// lostReference ignores the members that the decoded value lacks.
func lostReference(original, decoded any) (path string, isLost bool) {
	switch original := original.(type) {
	case map[string]any:
		object, _ := decoded.(map[string]any)
		if _, err := parseBlobRef(original); err == nil {
			return "", object[blobKey] == nil
		}
		for _, key := range slices.Sorted(maps.Keys(object)) {
			if path, isLost := lostReference(original[key], object[key]); isLost {
				return "." + key + path, true
			}
		}
	case []any:
		array, _ := decoded.([]any)
		for i := range min(len(original), len(array)) {
			if path, isLost := lostReference(original[i], array[i]); isLost {
				return fmt.Sprintf("[%d]%s", i, path), true
			}
		}
	}
	return "", false
}
