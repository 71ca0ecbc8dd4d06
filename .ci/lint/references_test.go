package main

import (
	"slices"
	"testing"
	"testing/fstest"
)

func parseSources(t *testing.T, sources map[string]string) []sourceFile {
	t.Helper()
	tree := fstest.MapFS{}
	for name, text := range sources {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}

	files, err := parseTree(tree)
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func TestCommentsMayNameOnlyExistingDeclarations(t *testing.T) {
	files := parseSources(t, map[string]string{
		"ops/error.go": "package ops\nvar ErrUnavailable error",
		"job/lease.go": `package job
// renewLease returns ops.ErrUnavailable or io.EOF, and sets ` + "`leaseSeconds`" + `.
func renewLease() {}
// tend calls renewLease and keepAlive, and returns ops.ErrUnread.
func maintain() {}`,
	})

	want := []string{
		"job/lease.go:4 names ops.ErrUnread, which does not exist",
		"job/lease.go:4 names keepAlive, which does not exist",
		"job/lease.go:4 begins with tend, not with maintain",
	}
	if got := findStaleReferences(files); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
