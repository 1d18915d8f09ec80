// Package devnode runs a throwaway `orbit dev` on free loopback ports.
package devnode

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	startTimeout = time.Minute
	outputBytes  = 4 << 10
)

// Node is a running node. Its fields are host:port addresses.
type Node struct {
	GRPC, HTTP, Health string

	dir    string
	kill   context.CancelFunc
	exited chan struct{}
}

// Start returns once the node is ready. An empty workDir means the current directory.
func Start(program, workDir string, flags []string) (*Node, error) {
	dir, err := os.MkdirTemp("", "orbit-dev-")
	if err != nil {
		return nil, err
	}
	output, err := os.Create(filepath.Join(dir, "output"))
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	defer output.Close()
	ctx, kill := context.WithCancel(context.Background())
	arguments := append([]string{"dev", "--data-dir", filepath.Join(dir, "data")}, flags...)
	process := exec.CommandContext(ctx, cmp.Or(program, os.Getenv("ORBIT_BIN"), "orbit"), arguments...)
	process.Dir, process.Env, process.Stdout, process.Stderr = workDir, environment(), output, output
	if err := process.Start(); err != nil {
		kill()
		err = fmt.Errorf("cannot run orbit; put it on the PATH or set ORBIT_BIN: %w", err)
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	n := &Node{dir: dir, kill: kill, exited: make(chan struct{})}
	go func() {
		_ = process.Wait() // The output tells more than the status.
		close(n.exited)
	}()
	if err := n.awaitReady(); err != nil {
		text, _ := os.ReadFile(output.Name())
		return nil, errors.Join(fmt.Errorf("%w:\n%s", err, text[max(0, len(text)-outputBytes):]), n.Close())
	}
	return n, nil
}

func environment() []string {
	env := slices.DeleteFunc(os.Environ(), func(entry string) bool {
		return strings.HasPrefix(entry, "ORBIT_") || strings.HasPrefix(entry, "OTEL_")
	})
	for _, listener := range []string{"HTTP", "GRPC", "PEER", "HEALTH"} {
		env = append(env, "ORBIT_"+listener+"_LISTEN=127.0.0.1:0")
	}
	return append(env, "ORBIT_CLUSTER_SHARDS=1")
}

func (n *Node) awaitReady() error {
	timeout := time.After(startTimeout)
	for !n.ready() {
		select {
		case <-n.exited:
			return errors.New("orbit dev exited")
		case <-timeout:
			return fmt.Errorf("orbit dev was not ready within %s", startTimeout)
		case <-time.After(20 * time.Millisecond):
		}
	}
	return nil
}

func (n *Node) ready() bool {
	data, err := os.ReadFile(filepath.Join(n.dir, "data", "addresses.json"))
	if err != nil || json.Unmarshal(data, n) != nil {
		return false
	}
	// The test may have replaced http.DefaultTransport with a mock.
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: 5 * time.Second}
	response, err := client.Get("http://" + n.Health + "/readyz")
	if err != nil {
		return false
	}
	response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// Close kills the node and removes its data.
func (n *Node) Close() error {
	n.kill()
	<-n.exited
	return os.RemoveAll(n.dir)
}
