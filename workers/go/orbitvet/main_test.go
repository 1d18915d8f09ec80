package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestVetReportsExactlyTheMarkedLines runs go vet on a package that uses the real SDK.
func TestVetReportsExactlyTheMarkedLines(t *testing.T) {
	tool := filepath.Join(t.TempDir(), "orbitvet")
	if output, err := exec.Command("go", "build", "-buildvcs=false", "-o", tool, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	vet := func(packages string) ([]byte, error) {
		return exec.Command("go", "-C", "..", "vet", "-vettool="+tool, packages).CombinedOutput()
	}
	output, err := vet("./testdata/vet")
	if err == nil {
		t.Errorf("go vet succeeded: %s", output)
	}
	reports := map[string]string{}
	for _, match := range regexp.MustCompile(`faults\.go:(\d+):\d+: (.*)`).FindAllStringSubmatch(string(output), -1) {
		reports[match[1]] += match[2]
	}
	source, err := os.ReadFile("../testdata/vet/faults.go")
	if err != nil {
		t.Fatal(err)
	}
	for index, text := range strings.Split(string(source), "\n") {
		_, want, isMarked := strings.Cut(text, "// want ")
		if got := reports[strconv.Itoa(index+1)]; isMarked != (got != "") || !strings.Contains(got, want) {
			t.Errorf("line %d: got %q, want %q", index+1, got, want)
		}
	}
	if output, err := vet("./examples/..."); err != nil {
		t.Errorf("the examples: %v: %s", err, output)
	}
}
