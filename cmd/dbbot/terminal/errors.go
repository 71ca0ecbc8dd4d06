package terminal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"syscall"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
)

// AdaptError replaces commands for Slack in an error with those for a terminal, and reports a cancelled context as such.
func AdaptError(ctx context.Context, err error) error {
	explained, ok := errors.AsType[*ops.Error](err)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return &ops.Error{Message: "Cancelled. Unfinished data was removed.", Cause: err}
	case ok:
		return &ops.Error{Message: replaceSlackCommands(explained.Message), Hint: replaceSlackCommands(explained.Hint), Cause: err}
	}
	return err
}

// replaceSlackCommands replaces each command after /db with the sub-command of dbbot that does the same. Questions become
// arguments of `dbbot ask`.
func replaceSlackCommands(s string) string {
	return strings.NewReplacer(
		"/db backup verify", "dbbot verify",
		"/db backup now", "dbbot backup now",
		"/db backup list", "dbbot backup list",
		"/db backup show", "dbbot backup show",
		"/db restore ", "dbbot restore ",
		"/db ", "dbbot ask ",
	).Replace(s)
}

// InnermostErrorMessage returns the message of the innermost error, which is usually the operating system's. Of joined errors, it
// takes the last one.
func InnermostErrorMessage(err error) string {
	for {
		inner := errors.Unwrap(err)
		if joined, ok := err.(interface{ Unwrap() []error }); ok {
			if errs := joined.Unwrap(); len(errs) > 0 {
				inner = errs[len(errs)-1]
			}
		}
		if inner == nil {
			return err.Error()
		}
		err = inner
	}
}

const (
	ExitSuccess ExitCode = 0
	ExitFailure ExitCode = 1
	ExitUnknown ExitCode = 2 // also for wrong usage
)

// ExitCode is an error that ends the program without another message: the sub-command has already printed everything.
type ExitCode int

func (e ExitCode) Error() string { return fmt.Sprintf("exit %d", int(e)) }

func ExitCodeOf(err error) ExitCode {
	if err == nil {
		return ExitSuccess
	}
	if code, ok := errors.AsType[ExitCode](err); ok {
		return code
	}
	_, isInvalidConfig := errors.AsType[config.Faults](err)
	if isInvalidConfig || errors.Is(err, config.ErrUnreadable) {
		return ExitUnknown
	}
	return ExitFailure
}

// ExitFailureUnless returns err, or exit code 1 if there is no error but the result that the command has printed is not good.
func ExitFailureUnless(err error, isGood bool) error {
	if err == nil && !isGood {
		return ExitFailure
	}
	return err
}

// NewUsageError returns an error with exit code 2, which ExitCodeOf finds in its cause.
func NewUsageError(message, hint string) error {
	return &ops.Error{Message: message, Hint: hint, Cause: ExitUnknown}
}

func PrintError(errs io.Writer, err error) {
	if err == nil || errors.Is(err, syscall.EPIPE) { // the reader, for example head, has closed the pipe
		return
	}
	if faults, ok := errors.AsType[config.Faults](err); ok {
		fmt.Fprint(errs, faults.Error())
		return
	}
	if marked, ok := errors.AsType[*ops.Error](err); ok {
		fmt.Fprintln(errs, "dbbot:", marked.Message)
		if marked.Hint != "" {
			fmt.Fprintln(errs, "      ", marked.Hint)
		}
		return
	}
	if _, isAlreadyPrinted := errors.AsType[ExitCode](err); !isAlreadyPrinted {
		fmt.Fprintln(errs, "dbbot:", ops.Redact(err.Error()))
	}
}
