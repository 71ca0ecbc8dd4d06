// Package testkit contains emulators of external services, real servers for tests, and contracts that several implementations have to
// fulfil. Only tests use it, except for the emulator, which dbbot demo uses too.
// Read doc.go first.
package testkit

import (
	"errors"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

// FailOnError ends the test if a step of its setup has failed. It prints the error's hint, which says how to
// install a missing program.
func FailOnError(tb testing.TB, err error) {
	tb.Helper()

	if explained, ok := errors.AsType[*ops.Error](err); ok {
		tb.Fatal(err, explained.Hint)
	}
	if err != nil {
		tb.Fatal(err)
	}
}
