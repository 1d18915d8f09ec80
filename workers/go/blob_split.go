package orbit

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"iter"
	"maps"
	"slices"
)

const (
	// smallBytes is the size up to which a value moves only with its container.
	smallBytes = 1024
	// shrinkFactor makes a payload this much smaller than the threshold, so that a workflow can combine several.
	shrinkFactor = 8
)

// split divides a payload from its blobs, without I/O.
// A repeated start must produce the same payload, so these rules must not change. Python and TypeScript share them.
type split struct {
	blobs      map[string][]byte
	totalBytes int64
}

func (s *split) payload(data []byte, threshold int) ([]byte, error) {
	var value any
	if err := decode(data, &value); err != nil {
		return nil, err
	}
	value = s.moveBinary(value)
	if data = canonical(value); len(data) > threshold {
		data = canonical(s.shrink(value, max(threshold/shrinkFactor, smallBytes)))
	}
	return data, nil
}

func (s *split) move(data []byte, kind string) BlobRef {
	name := nameOfBlob(data)
	s.blobs[name] = data
	s.totalBytes += int64(len(data))
	return BlobRef{name, int64(len(data)), kind}
}

func (s *split) moveBinary(value any) any {
	object, _ := value.(map[string]any)
	if content, isBinary := binaryContent(object); isBinary {
		if data, err := base64.StdEncoding.DecodeString(content); err == nil {
			return s.move(data, "bytes")
		}
	}
	return replaceMembers(value, s.moveBinary)
}

func (s *split) shrink(value any, budget int) any {
	data := canonical(value)
	if len(data) <= budget {
		return value
	}
	var sizes []int
	room := budget - len(data)
	for member := range members(value) {
		size := len(canonical(member))
		sizes, room = append(sizes, size), room+size
	}
	if share := shareOf(sizes, room); share >= smallBytes {
		return replaceMembers(value, func(member any) any { return s.shrink(member, share) })
	}
	return s.move(data, "json")
}

// shareOf returns the largest size per member with which all fit into room.
func shareOf(sizes []int, room int) int {
	slices.Sort(sizes)
	for i, size := range sizes {
		if share := room / (len(sizes) - i); size > share {
			return share
		}
		room -= size
	}
	return 0
}

func members(value any) iter.Seq[any] {
	if object, ok := value.(map[string]any); ok {
		return maps.Values(object)
	}
	array, _ := value.([]any)
	return slices.Values(array)
}

// replaceMembers changes an object or array in place.
func replaceMembers(value any, convert func(any) any) any {
	switch container := value.(type) {
	case map[string]any:
		for key, member := range container {
			container[key] = convert(member)
		}
	case []any:
		for i, member := range container {
			container[i] = convert(member)
		}
	}
	return value
}

// canonical encodes decoded JSON with sorted keys, which cannot fail.
func canonical(value any) []byte {
	data, _ := encode(value)
	return data
}

func nameOfBlob(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}
