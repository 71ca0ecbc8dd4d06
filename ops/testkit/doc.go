// Package testkit contains emulators of external services, real servers for tests, and contracts that several implementations have to
// fulfil. Only tests use it, except for the emulator, which dbbot demo uses too.
package testkit

import "testing"

// FailOnError ends the test if a step of its setup has failed.
func FailOnError(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
}
