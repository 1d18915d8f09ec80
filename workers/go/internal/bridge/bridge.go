// Package bridge gives the SDK's other packages some unexported functions of package orbit, which sets them.
package bridge

import "context"

var (
	// Encode converts a handler's output as a worker does.
	Encode func(value any) ([]byte, error)
	// Decode converts a handler's input as a worker does.
	Decode func(data []byte, target any) error
	// SaveBlobs and LoadBlobs apply the option Blobs of a handler's worker to a payload. Their errors are failures.
	SaveBlobs, LoadBlobs func(ctx context.Context, data []byte) ([]byte, error)
	// IsDeferred reports whether the handler has deferred its task.
	IsDeferred func(ctx context.Context) bool
	// FunctionNames returns the sorted names of the durable functions of an *orbit.Worker.
	FunctionNames func(worker any) []string
)
