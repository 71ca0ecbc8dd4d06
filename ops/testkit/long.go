package testkit

import (
	"flag"
	"os"
	"testing"
)

// wantsLongTests is false for a plain go test, whose limit of ten minutes is too short for the long tests.
func wantsLongTests(tb testing.TB) bool {
	_, isBenchmark := tb.(*testing.B)
	isNamed := isBenchmark || flag.Lookup("test.run").Value.String() != ""
	hasVariable := os.Getenv("DBBOT_TEST_LONG") != "" || os.Getenv("DBBOT_TEST_ALL") != ""
	return !testing.Short() && (isNamed || hasVariable)
}

// SkipIfShort marks a test of two seconds or more. It runs only if -run names it or DBBOT_TEST_LONG is set, and never
// with -short.
func SkipIfShort(tb testing.TB) {
	tb.Helper()
	if !wantsLongTests(tb) {
		tb.Skip("it takes long: name it with -run, or set DBBOT_TEST_LONG=1")
	}
}

// IsShortened reports whether a test does less, in the cases in which SkipIfShort would skip it. It logs that.
func IsShortened(tb testing.TB) bool {
	tb.Helper()
	isShortened := !wantsLongTests(tb)
	if isShortened {
		tb.Log("the test is shortened")
	}
	return isShortened
}
