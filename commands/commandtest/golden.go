package commandtest

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

// WithoutReadTime removes the time and the duration of the reading.
func WithoutReadTime(text string) string {
	before, _, _ := strings.Cut(text, "Checked ")
	_, after, _ := strings.Cut(text[len(before):], ".\n")
	return before + "Read.\n" + after
}

// WithoutMachineDetails removes what differs between machines.
func WithoutMachineDetails(text string) string {
	text = regexp.MustCompile(`((?:Redis|state database): (?:OK, )?)[0-9.]+ ms`).ReplaceAllString(text, "${1}TIME")
	version := fmt.Sprintf("%s, %s/%s", runtime.Version(), runtime.GOOS, runtime.GOARCH)
	return regexp.MustCompile(regexp.QuoteMeta(version)).ReplaceAllString(text, "GO, OS/ARCH")
}

var update = flag.Bool("update", false, "write the golden files of testdata again")

// ExpectGolden compares a text with a file in testdata, or updates the file.
func ExpectGolden(t *testing.T, name, got string) {
	t.Helper()
	file := "testdata/" + name
	if *update {
		testkit.FailOnError(t, os.WriteFile(file, []byte(got), 0o644))
	}
	want, err := os.ReadFile(file)
	testkit.FailOnError(t, err)
	if got != string(want) {
		t.Errorf("%s differs (go test -update writes it again)\ngot:\n%s\nwant:\n%s", file, got, want)
	}
}

// WithoutVolatileValues removes what differs between runs.
func WithoutVolatileValues(text string) string {
	return regexp.MustCompile(`(moment, )[0-9.]+ [a-zA-Z]+ of memory`).ReplaceAllString(WithoutMachineDetails(text), "${1}SOME memory")
}
