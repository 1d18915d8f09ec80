package orbit

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"time"
)

const (
	maxPayloadBytes       = 2 << 20
	maxScheduleInputBytes = 256 << 10
)

// Blobs is the option of workers and clients that keeps large and binary fields in a store, and passes references.
// Only Store is required. See [Blob] for binary fields, and for fields that pass through a durable function.
type Blobs struct {
	Store BlobStore
	// ThresholdBytes is the largest payload that stays whole, from 1 KiB to the default of 2 MiB.
	ThresholdBytes int
	// MaxBytes limits the total size of one payload's blobs. The default is 256 MiB.
	MaxBytes int64
	// RetryFor limits the retries of a failed write. The default is 30 s; negative means none.
	RetryFor time.Duration
}

// Save stores the large and binary fields of a value, and returns its JSON with references.
// An error of the store is a [*RequestError] with a code such as BLOB_UNAVAILABLE.
func (b *Blobs) Save(ctx context.Context, value any) (json.RawMessage, error) {
	data, err := encodeLossless(value)
	if err = cmp.Or(err, b.validate()); err != nil {
		return nil, err
	}
	return b.save(ctx, data, maxPayloadBytes)
}

// Load decodes JSON with references, such as a payload in a history, into target. Its errors are like those of Save.
func (b *Blobs) Load(ctx context.Context, data json.RawMessage, target any) error {
	if err := b.validate(); err != nil {
		return err
	}
	data, err := b.load(ctx, data, "value")
	if err != nil {
		return err
	}
	return decode(data, target)
}

// validate accepts nil, with which all fields stay in the payload.
func (b *Blobs) validate() error {
	switch {
	case b == nil:
	case b.Store == nil:
		return errors.New("orbit: Blobs needs a Store, such as a FolderStore")
	case b.ThresholdBytes != 0 && (b.ThresholdBytes < smallBytes || b.ThresholdBytes > maxPayloadBytes):
		return fmt.Errorf("orbit: ThresholdBytes must be from %d to %d, not %d",
			smallBytes, maxPayloadBytes, b.ThresholdBytes)
	case b.MaxBytes < 0:
		return fmt.Errorf("orbit: MaxBytes must not be negative, but is %d", b.MaxBytes)
	}
	return nil
}

func blobError(code, format string, arguments ...any) error {
	return &RequestError{Code: code, Message: fmt.Sprintf(format, arguments...)}
}

func (b *Blobs) maxBytes() int64 { return cmp.Or(b.MaxBytes, 256<<20) }

func (b *Blobs) tooLarge() error {
	return blobError("BLOB_TOO_LARGE",
		"the blobs of this payload exceed %d bytes; divide the data, or raise MaxBytes", b.maxBytes())
}

func (b *Blobs) save(ctx context.Context, data []byte, limit int) ([]byte, error) {
	if b == nil {
		return data, nil
	}
	threshold := min(cmp.Or(b.ThresholdBytes, maxPayloadBytes), limit)
	if len(data) <= threshold && !mentionsBlob(data) {
		return data, nil
	}
	parts := split{blobs: map[string][]byte{}}
	data, err := parts.payload(data, threshold)
	if err != nil {
		return nil, err
	}
	if parts.totalBytes > b.maxBytes() {
		return nil, b.tooLarge()
	}
	for name, content := range parts.blobs {
		if err := b.write(ctx, name, content); err != nil {
			return nil, err
		}
	}
	return data, nil
}

func (b *Blobs) write(ctx context.Context, name string, data []byte) error {
	var delays backoff
	for deadline := time.Now().Add(cmp.Or(b.RetryFor, 30*time.Second)); ; {
		err := b.Store.Put(ctx, name, data)
		if err == nil {
			return nil
		}
		if left := time.Until(deadline); left > 0 {
			select {
			case <-time.After(min(left, delays.next())):
				continue
			case <-ctx.Done():
			}
		}
		return blobError("BLOB_UNAVAILABLE", "cannot write blob %s to %s: %v", name, b.Store, err)
	}
}

// load replaces each reference. Binary content becomes base64, which encoding/json reads into a []byte.
func (b *Blobs) load(ctx context.Context, data []byte, root string) ([]byte, error) {
	if b == nil || !mentionsBlob(data) {
		return data, nil
	}
	var value any
	if err := decode(data, &value); err != nil {
		return nil, err
	}
	value, err := (&blobLoader{b, b.maxBytes()}).visit(ctx, value, root)
	if err != nil {
		return nil, err
	}
	return encode(value)
}

// blobLoader reads the blobs of one payload.
type blobLoader struct {
	*Blobs
	bytesLeft int64
}

func (l *blobLoader) visit(ctx context.Context, value any, path string) (_ any, err error) {
	switch container := value.(type) {
	case []any:
		for i, member := range container {
			if container[i], err = l.visit(ctx, member, fmt.Sprintf("%s[%d]", path, i)); err != nil {
				return nil, err
			}
		}
	case map[string]any:
		if _, isRef := container[blobKey]; isRef {
			return l.resolve(ctx, container, path)
		}
		for _, key := range slices.Sorted(maps.Keys(container)) {
			if container[key], err = l.visit(ctx, container[key], path+"."+key); err != nil {
				return nil, err
			}
		}
	}
	return value, nil
}

func (l *blobLoader) resolve(ctx context.Context, object map[string]any, path string) (any, error) {
	ref, err := parseBlobRef(object)
	if err != nil {
		return nil, blobError("BLOB_INVALID", "%s: %v", path, err)
	}
	if l.bytesLeft -= ref.Size; l.bytesLeft < 0 {
		return nil, l.tooLarge()
	}
	data, err := l.Store.Get(ctx, ref.Name)
	subject := fmt.Sprintf("%s: blob %s in %s", path, ref.Name, l.Store)
	var content any
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case errors.Is(err, fs.ErrNotExist):
		return nil, blobError("BLOB_MISSING", "%s is missing; restore it, or use the store of its writer", subject)
	case err != nil:
		return nil, blobError("BLOB_UNAVAILABLE", "%s cannot be read: %v", subject, err)
	case int64(len(data)) != ref.Size || nameOfBlob(data) != ref.Name:
		return nil, blobError("BLOB_ALTERED", "%s does not match its hash or size; restore it", subject)
	case ref.Type == "bytes" && len(data) == 0:
		return "", nil // A nil slice would become null.
	case ref.Type == "bytes":
		return data, nil
	case !validJSON(data) || decode(data, &content) != nil: // The parser's message would quote the content.
		return nil, blobError("BLOB_INVALID", "%s is not JSON", subject)
	}
	return l.visit(ctx, content, path)
}

// around gives a handler the content of its input, and stores its output.
func (b *Blobs) around(handler rawHandler) rawHandler {
	if b == nil {
		return handler
	}
	return func(ctx context.Context, input []byte) ([]byte, error) {
		input, err := loadBlobs(ctx, input)
		if err != nil {
			return nil, err
		}
		output, err := handler(ctx, input)
		if err != nil {
			return nil, err
		}
		return saveBlobs(ctx, output)
	}
}

// loadBlobs and saveBlobs use the option of a handler's worker, and return the failure of its attempt.
func loadBlobs(ctx context.Context, input []byte) ([]byte, error) {
	input, err := TaskFrom(ctx).blobs.load(ctx, input, "input")
	if refusal, ok := errors.AsType[*RequestError](err); ok {
		return nil, blobFailure(refusal)
	}
	return input, err
}

func saveBlobs(ctx context.Context, output []byte) ([]byte, error) {
	task := TaskFrom(ctx)
	output, err := task.blobs.save(ctx, output, task.maxDetails)
	if refusal, ok := errors.AsType[*RequestError](err); ok {
		return nil, blobFailure(refusal).Unknown()
	}
	return output, err
}

func blobFailure(err *RequestError) *Failure {
	failure := Fail(err.Code, errors.New(err.Message))
	failure.NonRetryable = err.Code != "BLOB_MISSING" && err.Code != "BLOB_UNAVAILABLE"
	return failure
}

// payload encodes a value for a request, and stores its blobs.
func (c *Client) payload(ctx context.Context, value any) ([]byte, error) {
	return c.payloadWithin(ctx, value, maxPayloadBytes)
}

func (c *Client) payloadWithin(ctx context.Context, value any, limit int) ([]byte, error) {
	data, err := payload(value)
	if err != nil {
		return nil, err
	}
	return c.blobs.save(ctx, data, limit)
}
