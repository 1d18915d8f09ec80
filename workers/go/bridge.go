package orbit

import (
	"context"
	"slices"

	"orbit-sdk/orbit/internal/bridge"
)

func init() {
	bridge.Encode = encodeLossless
	bridge.Decode = decode
	bridge.SaveBlobs, bridge.LoadBlobs = saveBlobs, loadBlobs
	bridge.IsDeferred = func(ctx context.Context) bool { return TaskFrom(ctx).deferral.requested.Load() }
	bridge.FunctionNames = func(worker any) (names []string) {
		for _, fn := range worker.(*Worker).functions {
			names = append(names, fn.name)
		}
		slices.Sort(names)
		return slices.Compact(names)
	}
}
