package orbit

import (
	"context"

	"orbit-sdk/orbit/internal/bridge"
)

func init() {
	bridge.Encode = encodeLossless
	bridge.Decode = decode
	bridge.SaveBlobs, bridge.LoadBlobs = saveBlobs, loadBlobs
	bridge.IsDeferred = func(ctx context.Context) bool { return TaskFrom(ctx).deferral.requested.Load() }
}
