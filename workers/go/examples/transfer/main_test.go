package main

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/orbittest"
)

// TestMain lets the test binary stand in for the program.
func TestMain(m *testing.M) {
	if os.Getenv("RUN_TRANSFER") != "" {
		main()
	}
	m.Run()
}

// TestTheProgram follows FUNCTIONS.md, and compares the bank's output with what that shows.
func TestTheProgram(t *testing.T) {
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	ctx, node := t.Context(), orbittest.StartNode(t, orbittest.Options{})
	program := func(arguments ...string) *exec.Cmd {
		command := exec.CommandContext(ctx, os.Args[0], arguments...)
		command.Env = append(os.Environ(), "RUN_TRANSFER=1", "ORBIT_ADDRESSES="+node.Address)
		return command
	}
	document, err := program("export").Output()
	check(err)
	check(node.Client.Deploy(ctx, string(document)))

	var bookings strings.Builder
	worker := program()
	worker.Stdout = &bookings
	check(worker.Start())
	check(node.Client.StartAndWait(ctx, "transfer", Transfer{"ann", "bob", 300}, orbit.StartOptions{}, nil))
	err = node.Client.StartAndWait(ctx, "transfer", Transfer{"ann", "eve", 500}, orbit.StartOptions{}, nil)
	if err == nil || !strings.Contains(err.Error(), "NO_ACCOUNT") {
		t.Errorf("got %v, want NO_ACCOUNT", err)
	}
	check(worker.Process.Signal(syscall.SIGTERM))
	check(worker.Wait())
	guide, err := os.ReadFile("../../FUNCTIONS.md")
	check(err)
	if !strings.Contains(string(guide), "$ cat bank.log\n"+bookings.String()+"```") {
		t.Errorf("the guide does not show these bookings:\n%s", &bookings)
	}

	_, err = node.Client.Start(ctx, "transfer", Transfer{"ann", "bob", 1}, orbit.StartOptions{})
	check(err)
	if report, err := program("check").Output(); string(report) != "1 passed, 0 failed, 0 unchecked\n" || err != nil {
		t.Errorf("check: %v: %s", err, report)
	}
}

func TestTheGuideShowsCodeThatRuns(t *testing.T) {
	read := func(path string) string {
		data, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return strings.ReplaceAll(string(data), "\t", "")
	}
	sources := read("transfer.go") + read("transfer_test.go") + read("../../example_test.go")
	for _, rest := range strings.Split(read("../../FUNCTIONS.md"), "```go\n")[1:] {
		if block, _, _ := strings.Cut(rest, "\n```\n"); !strings.Contains(sources, block) {
			t.Errorf("no example has this block:\n%s", block)
		}
	}
}
