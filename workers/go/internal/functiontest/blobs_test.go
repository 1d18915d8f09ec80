package functiontest

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"testing"

	"orbit-sdk/orbit"
)

func TestAFunctionPassesReferencesBetweenItsSteps(t *testing.T) {
	type scan struct {
		File orbit.Blob[[]byte] `json:"file"`
		Text orbit.Blob[string] `json:"text"`
	}
	x, folder := newFixture(t), t.TempDir()
	blobs := &orbit.Blobs{Store: orbit.FolderStore{Path: folder}}
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{Blobs: blobs, Logger: slog.New(slog.DiscardHandler)})
	worker.LimitFunctions(orbit.FunctionLimits{MaxIdle: -1})
	recognise := func(_ context.Context, s scan) (scan, error) {
		return scan{s.File, orbit.NewBlob(strings.Repeat(string(s.File.Value()[1:]), 1<<20))}, nil
	}
	measure := orbit.HandleTask(worker, x.name+".measure", "1.0.0", func(ctx context.Context, s scan) (int, error) {
		return x.effect(ctx, fmt.Sprint(len(s.File.Value()), "+", len(s.Text.Value())))
	})
	x.serve(worker, orbit.Function(worker, x.name, "1.0.0", func(f *flow, s scan) (scan, error) {
		s, err := orbit.Step(f, "recognise", recognise, s).Get()
		if _, isRef := s.Text.Ref(); !isRef {
			return s, orbit.Fail("NO_REFERENCE", err)
		}
		_, err = orbit.Invoke(f, "measure", measure, s).Get()
		return s, err
	}, orbit.Uses(measure)))

	client, err := orbit.NewClient(node.Address, orbit.ClientOptions{Blobs: blobs})
	check(t, err)
	defer client.Close()
	var result scan
	input := scan{File: orbit.NewBlob([]byte("\xffabc"))}
	check(t, client.StartAndWait(t.Context(), x.name, input, orbit.StartOptions{}, &result))
	equal(t, string(result.File.Value()), "\xffabc")
	equal(t, len(result.Text.Value()), 3<<20)
	x.wantEffects("4+3145728")
	files, err := os.ReadDir(folder)
	check(t, err)
	equal(t, len(files), 2)
}

func TestReadingAReferenceInTheCodeIsABug(t *testing.T) {
	t.Parallel()
	x := newFixture(t)
	reference := func(context.Context, int) (any, error) {
		return orbit.BlobRef{Name: strings.Repeat("0", 64), Type: "json"}, nil
	}
	task := orbit.TaskRef[int, orbit.Blob[string]](x.name+".read", "1.0.0")
	worker, function := x.build(func(f *flow, _ int) (int, error) {
		text, err := orbit.Invoke(f, "read", task, 0).Get()
		return len(text.Value()), err
	}, orbit.Uses(task))
	orbit.Handle(worker, x.name+".read", "1.0.0", reference)
	x.serve(worker, function)
	x.start(1).wantSuspension("UNHANDLED_ERROR", "this Blob is a reference")
}
