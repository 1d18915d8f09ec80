package orbit

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

func TestEveryResultFitsAMessage(t *testing.T) {
	l := newLimits(64<<10, 64<<10)
	failure := Fail("BAD\xff", errors.New("x"+strings.Repeat("é", l.message)))
	var queue outbox
	for _, size := range []int{l.payload, l.message} {
		data := make(json.RawMessage, size)
		for _, r := range []result{{output: data}, {failure: failure.WithDetails(data)}} {
			queue = append(queue, &workerpb.WorkerMessage{Results: []*workerpb.Result{r.within(l).message("t", l)}})
		}
	}
	var codes []string
	for len(queue) > 0 {
		message := &workerpb.WorkerMessage{}
		queue.fill(message, l.message)
		equal(t, len(must(proto.Marshal(message))) <= l.message, true)
		for _, r := range message.Results {
			codes = append(codes, r.GetFail().GetErrorCode())
		}
	}
	equal(t, strings.Join(codes, ","), ",BAD?,OUTPUT_TOO_LARGE,BAD?")
}
