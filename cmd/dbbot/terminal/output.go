package terminal

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// Confirm prints the consequence of a command, and returns an error unless somebody types the expected word. flagValue is
// the value of --confirm, which replaces typing.
func (p *Process) Confirm(ctx context.Context, expected, flagValue, consequence string) error {
	fmt.Fprintln(p.Stderr, consequence)
	given := flagValue
	if given == "" {
		fmt.Fprintf(p.Stderr, "Type %s to continue: ", expected)
		typed, stdin := make(chan string, 1), os.Stdin
		go func() { // after an interruption, this goroutine waits until the program ends
			line := ""
			fmt.Fscanln(stdin, &line) // after an error, line is not the expected word
			typed <- line
		}()
		select {
		case given = <-typed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	isYes := expected == "yes" && strings.EqualFold(given, expected) // a name must match exactly
	if given != expected && !isYes {
		return &ops.Error{
			Message: "Nothing was changed, because “" + expected + "” was not typed.",
			Hint:    "In a script, add: --confirm " + expected,
		}
	}
	return nil
}

func WriteJSONLines[T, Line any](p *Process, items []T, toLine func(T) Line) error {
	out := json.NewEncoder(p.Stdout)
	for _, item := range items {
		if err := out.Encode(toLine(item)); err != nil {
			return err
		}
	}
	return nil
}

// MaxLineLength limits a line of output, in characters. The error of a driver can be long.
const MaxLineLength = 500
