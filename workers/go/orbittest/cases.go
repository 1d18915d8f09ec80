package orbittest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"orbit-sdk/orbit"
	"orbit-sdk/orbit/internal/bridge"
)

// relayFlag turns the test binary into the worker process of `orbit test`. That process only relays the messages to
// the test, so the code runs where its closures, the race detector and coverage are.
const relayFlag = "-orbittest.relay"

func init() {
	if len(os.Args) != 3 || os.Args[1] != relayFlag {
		return
	}
	conn, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: os.Args[2], Net: "unix"})
	if err == nil {
		go func() {
			_, _ = io.Copy(conn, os.Stdin) // After an error too, the test must see the end.
			_ = conn.CloseWrite()
		}()
		_, err = io.Copy(os.Stdout, conn)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "orbittest:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// RunCases runs test cases against a function of the worker with `orbit test`, and fails the test if one fails.
//
// The cases are the YAML or JSON of a .test.yaml file. Time is simulated, and no node or step's body runs. Mock an
// inline step as the task FUNCTION.STEP. The binary is $ORBIT_BIN, or else orbit on the PATH. It gets the flags.
func RunCases(t testing.TB, worker *orbit.Worker, function, cases string, flags ...string) {
	t.Helper()
	run(t, "test", worker, function, cases, flags)
}

// Explore is like [RunCases], but varies the cases with `orbit explore`. It searches for failures, cancels and timings
// that leave an effect without its compensation, or that stop the function.
func Explore(t testing.TB, worker *orbit.Worker, function, cases string, flags ...string) {
	t.Helper()
	run(t, "explore", worker, function, cases, flags)
}

func run(t testing.TB, command string, worker *orbit.Worker, function, cases string, flags []string) {
	t.Helper()
	// Orbit would take the worker's only function, whatever its name.
	if names := bridge.FunctionNames(worker); !slices.Contains(names, function) {
		t.Errorf("orbit %s: the worker has no function %s, only %q", command, function, names)
	} else if report, err := runOrbit(t, command, worker, function, cases, flags); err != nil {
		t.Errorf("orbit %s: %v\n%s", command, err, report)
	} else {
		t.Logf("%s", report)
	}
}

func runOrbit(
	t testing.TB, command string, worker *orbit.Worker, function, cases string, flags []string,
) ([]byte, error) {
	dir, err := os.MkdirTemp("", "orbit-") // The path of t.TempDir can be too long for a socket.
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	file, socket := filepath.Join(dir, function+".test.yaml"), filepath.Join(dir, "socket")
	program, err := os.Executable()
	if err = errors.Join(err, os.WriteFile(file, []byte(cases), 0o600)); err != nil {
		return nil, err
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return nil, err
	}
	var servers sync.WaitGroup
	defer servers.Wait()
	defer listener.Close()
	servers.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			servers.Go(func() {
				defer conn.Close()
				if err := worker.ServeTests(conn, conn); err != nil {
					t.Logf("serving orbit %s: %v", command, err) // Orbit reports it if a case depends on it.
				}
			})
		}
	})
	binary, relay := cmp.Or(os.Getenv("ORBIT_BIN"), "orbit"), quote(program)+" "+relayFlag+" "+quote(socket)
	arguments := append([]string{command, file, "--worker", relay}, flags...)
	report, err := exec.CommandContext(t.Context(), binary, arguments...).CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		err = fmt.Errorf("put orbit on the PATH or set ORBIT_BIN: %w", err)
	}
	return []byte(strings.ReplaceAll(string(report), dir+string(filepath.Separator), "")), err
}

func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'"'"'`) + "'" }
