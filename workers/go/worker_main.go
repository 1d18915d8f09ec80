package orbit

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
)

const mainUsage = `the arguments must be one of:
  (none)   run the worker until SIGINT or SIGTERM
  export   print the documents of the functions, for "orbit deploy"
  check    replay the open executions against this code
  test     serve "orbit test --worker" and "orbit explore --worker"`

var errCheckFailed = errors.New("the code would suspend open executions")

// Main runs the command in the program's arguments, and exits. It is the last line of a worker's main function.
//
//	(none)   runs the worker until SIGINT or SIGTERM
//	export   prints [Worker.Documents]
//	check    prints the results of [Client.CheckFunctions], with the worker's addresses and credentials
//	test     calls [Worker.ServeTests] with the standard input and output
//
// The exit code is 1 if an execution fails the check, and 2 after an error.
func (w *Worker) Main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // A second signal ends the process.
	switch err := w.command(ctx, os.Args[1:]); {
	case errors.Is(err, errCheckFailed):
		os.Exit(1)
	case err != nil:
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	os.Exit(0)
}

func (w *Worker) command(ctx context.Context, arguments []string) error {
	if len(arguments) == 0 {
		return w.Run(ctx)
	}
	output := os.Stdout
	os.Stdout = os.Stderr // The code's own output must not mix with that of the command.
	switch name := arguments[0]; {
	case len(arguments) > 1:
	case name == "export":
		_, err := io.WriteString(output, w.Documents())
		return err
	case name == "check":
		return w.printCheck(ctx, output)
	case name == "test":
		signal.Reset()
		return w.ServeTests(os.Stdin, output)
	}
	return errors.New(mainUsage)
}

func (w *Worker) printCheck(ctx context.Context, output io.Writer) error {
	client, err := NewClient(w.addresses, ClientOptions{Credentials: w.options.Credentials})
	if err != nil {
		return err
	}
	defer client.Close()
	counts := map[CheckStatus]int{}
	for result, err := range client.CheckFunctions(ctx, w) {
		if err != nil {
			return err
		}
		if counts[result.Status]++; result.Status != CheckPassed {
			fmt.Fprintf(output, "%s: %s: %s\n", result.ExecutionID, result.Status, result.Reason)
		}
	}
	fmt.Fprintf(output, "%d passed, %d failed, %d unchecked\n",
		counts[CheckPassed], counts[CheckFailed], counts[CheckIncomplete])
	if counts[CheckFailed] > 0 {
		return errCheckFailed
	}
	return nil
}
