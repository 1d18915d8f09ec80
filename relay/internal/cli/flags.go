// Package cli holds what all subcommands share: flags that fall back to variables, and the connection to Orbit.
package cli

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
)

// ErrUsage marks an error in the command line.
var ErrUsage = errors.New("see --help")

// Usagef returns an error that wraps [ErrUsage].
func Usagef(format string, arguments ...any) error {
	return fmt.Errorf("%s; %w", fmt.Sprintf(format, arguments...), ErrUsage)
}

// Flags is the flag set of one subcommand.
type Flags struct {
	*flag.FlagSet
	synopsis  string
	variables map[string]string
}

// NewFlags returns an empty set. The synopsis opens its help text.
func NewFlags(synopsis string) *Flags {
	set := flag.NewFlagSet("", flag.ContinueOnError)
	set.SetOutput(io.Discard)
	return &Flags{set, synopsis, map[string]string{}}
}

// FromEnvironment lets a variable set a flag that the command line omits.
func (f *Flags) FromEnvironment(name, variable string) { f.variables[name] = variable }

// Text declares a string flag that falls back to a variable.
func (f *Flags) Text(target *string, name, variable, value, usage string) {
	f.StringVar(target, name, value, usage)
	f.FromEnvironment(name, variable)
}

// Parse reads the variables and then the arguments. After --help, it returns [flag.ErrHelp].
func (f *Flags) Parse(arguments []string) error {
	for name, variable := range f.variables {
		if value := os.Getenv(variable); value != "" {
			if err := f.Set(name, value); err != nil {
				return Usagef("%s: %v", variable, err)
			}
		}
	}
	err := f.FlagSet.Parse(arguments)
	switch {
	case errors.Is(err, flag.ErrHelp):
		f.printHelp()
		return err
	case err != nil:
		return Usagef("%v", err)
	case f.NArg() > 0:
		return Usagef("unexpected argument %q", f.Arg(0))
	}
	return nil
}

// printHelp shows defaults but no values, because a variable can hold a password.
func (f *Flags) printHelp() {
	fmt.Printf("%s\n\nFlags:\n", f.synopsis)
	f.VisitAll(func(option *flag.Flag) {
		placeholder, usage := flag.UnquoteUsage(option)
		fmt.Printf("  --%s %s\n      %s", option.Name, placeholder, usage)
		if option.DefValue != "" && option.DefValue != "false" {
			fmt.Printf(" [default: %s]", option.DefValue)
		}
		if variable := f.variables[option.Name]; variable != "" {
			fmt.Printf(" [env: %s]", variable)
		}
		fmt.Println()
	})
}
