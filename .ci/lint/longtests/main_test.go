package main

import (
	"slices"
	"testing"
	"testing/fstest"
)

func TestLongTestsAreFoundThroughTheirHelpers(t *testing.T) {
	functions, err := readFunctions(fstest.MapFS{
		"a/a_test.go": {Data: []byte(`package a
			func TestDirect() { testkit.SkipIfShort(t) }
			func TestIndirect() { start() }
			func TestQuick() { other.Start() }
			func start() { servertest.Start() }`)},
		"b/b_test.go": {Data: []byte(`package b
			func TestWithOwnHelper() { start() }`)},
		"servertest/start.go": {Data: []byte(`package servertest
			func Start() { if os.Getenv("SERVER") == "" { t.Skip() } }`)},
	})

	got, want := listLongTests(functions), []string{"a TestDirect", "a TestIndirect"}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
