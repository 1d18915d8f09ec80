package orbittest_test

import (
	"context"
	"os"
	"strings"
	"testing"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbittest"
)

const workflow = `
name: greeting
version: 1.0.0
tasks: {test.greet: {version: 1.0.0}}
steps: [{id: greet, task: test.greet, input: "${input.name}"}]
result: "${steps.greet.output}"`

// isolate returns the directory that will hold the node's data.
func isolate(t *testing.T) string {
	if os.Getenv("ORBIT_BIN") == "" {
		t.Skip("set ORBIT_BIN to the absolute path of the orbit binary")
	}
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	t.Cleanup(func() {
		if left, _ := os.ReadDir(dir); len(left) > 0 {
			t.Errorf("%v was not removed", left)
		}
	})
	return dir
}

func TestWorkflowWithARealHandler(t *testing.T) {
	t.Setenv("ORBIT_TLS_CERT", isolate(t)+"/missing.pem") // The node must not inherit this.
	node := orbittest.StartNode(t, orbittest.Options{})
	worker := orbit.NewWorker(node.Address, orbit.WorkerOptions{})
	orbit.Handle(worker, "test.greet", "1.0.0", func(_ context.Context, name string) (string, error) {
		return "hello " + name, nil
	})
	node.RunWorker(t, worker)
	if err := node.Client.Deploy(t.Context(), workflow); err != nil {
		t.Fatal(err)
	}
	execution, err := node.Client.Start(t.Context(), "greeting", map[string]string{"name": "Ada"}, orbit.StartOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var greeting string
	if err := execution.Result(t.Context(), &greeting); err != nil || greeting != "hello Ada" {
		t.Fatalf("got %q, %v", greeting, err)
	}
}

func TestAFailedStartSaysWhy(t *testing.T) {
	for text, options := range map[string]orbittest.Options{
		"--no-such-flag": {Flags: []string{"--no-such-flag"}},
		"set ORBIT_BIN":  {Program: isolate(t) + "/missing"},
	} {
		if _, err := orbittest.NewNode(options); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got error %v, want one with %q", err, text)
		}
	}
}
