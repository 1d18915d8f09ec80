package functiontest

import (
	"testing"

	"orbit-sdk/orbit"
)

func TestTheCodeAfterALateStepSeesNoLaterSignal(t *testing.T) {
	for _, late := range []orbit.Option{orbit.LateSkip(), orbit.LateRun()} {
		x := newFixture(t)
		subscription := func(isNew bool) code {
			return func(f *flow, _ int) (int, error) {
				price, total := 10, 0
				orbit.Go(f, func(f *flow) (int, error) {
					for {
						price, _ = orbit.Wait(f, "price", note).Get()
					}
				})
				for range 2 {
					x.do(f, "deliver").Get()
					if isNew {
						x.do(f, "track", late).Get()
					}
					total += price
				}
				orbit.Wait(f, "packing", proceed).Get()
				orbit.Wait(f, "close", proceed).Get()
				return total, nil
			}
		}
		r := x.launch(subscription(false))
		r.await("StepAdded", "packing")
		r.send("note", 99)
		r.await("StepAdded", "price@2")
		x.release(subscription(true))
		r.send("proceed", 1)
		r.await("StepAdded", "close")
		x.release(subscription(true))
		r.send("proceed", 1)
		r.wantResult(20)
	}
}
