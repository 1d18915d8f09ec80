package orbit

import (
	"log/slog"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"orbit-sdk/orbit/internal/gen/workerpb"
)

func TestWarningsAndTheReasonForResendingAreLoggedOnce(t *testing.T) {
	var log strings.Builder
	s := &session{ctx: t.Context(), held: map[string]*delivery{"t": {task: &Task{}, result: &result{}}}}
	s.Logger = slog.New(slog.NewTextHandler(&log, nil))
	refusal := &workerpb.Ack{Token: "t", ErrorCode: proto.String("OVERLOADED"), Reason: proto.String("no space")}
	s.stream = &stream{}
	acks := []*workerpb.Ack{refusal, refusal}
	s.receive(s.stream, &workerpb.NodeMessage{Warning: proto.String("DISK_FULL"), Acks: acks})
	equal(t, strings.Count(log.String(), "DISK_FULL"), 1)
	equal(t, strings.Count(log.String(), "no space"), 1)
	equal(t, len(s.held), 1)
}

func TestARefusedOutputIsAWarning(t *testing.T) {
	var log strings.Builder
	s := &session{ctx: t.Context(), held: map[string]*delivery{}, stream: &stream{}}
	s.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	for _, reason := range []string{"too late", "OUTPUT_CONTRACT_VIOLATION"} {
		s.held["t"] = &delivery{task: &Task{}, result: &result{}}
		s.acknowledged(&workerpb.Ack{Token: "t", Reason: &reason})
	}
	s.finished(&delivery{task: &Task{}}, result{output: []byte("1")}, 0)
	for text, count := range map[string]int{"too late": 0, "OUTPUT_CONTRACT_VIOLATION": 1, "OUTPUT_TOO_LARGE": 1} {
		equal(t, strings.Count(log.String(), text), count)
	}
}
