package vercel

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit/emulator"
)

func TestVercelBuildLogIsSplitRedactedAndTruncated(t *testing.T) {
	t.Parallel()
	v := newEmulator()
	v.Deploy(emulator.Build{ID: "dpl_typo", Created: noon, FailureReason: "exited with 1", LogLines: []string{
		"Running \"npm run build\"\n", "\x1b[31mType error\x1b[0m: teapotts\n\n  at products.tsx:3", "DATABASE_URL=postgres://shop:hunter2@db/shop", strings.Repeat("x", 1000),
	}})
	p, _ := newTestProject(t, v, "only-for-tests")
	lines, err := p.ReadBuildLog(t.Context(), "dpl_typo")
	if err != nil || len(lines) != 5 || lines[0] != `Running "npm run build"` || lines[2] != "at products.tsx:3" ||
		len([]rune(lines[4])) > maxLineLength+1 {
		t.Fatalf("lines = %q, %v, want 5 trimmed and truncated lines", lines, err)
	}
	if output := strings.Join(lines, "\n"); strings.Contains(output, "hunter2") || strings.Contains(output, "\x1b") {
		t.Errorf("output = %q, want no password or escape codes", output)
	}
}

// FindBuildMigration reads the output of a finished build once, but tries again after an error.
func TestVercelFindBuildMigrationCachesOnlySuccessfulReads(t *testing.T) {
	t.Parallel()
	v := newEmulator()
	v.Deploy(emulator.Build{ID: "dpl_self", Created: noon, LogLines: []string{"> prisma migrate deploy && next build"}})
	p, _ := newTestProject(t, v, "only-for-tests")
	notFound := emulator.InjectedFault{Method: http.MethodGet, Status: http.StatusNotFound}
	v.InjectFaults(notFound)
	if command, err := p.FindBuildMigration(t.Context(), "dpl_self"); err == nil {
		t.Errorf("command = %q, want an error for an unreadable log", command)
	}
	for range 2 {
		if command, err := p.FindBuildMigration(t.Context(), "dpl_self"); err != nil || command != "prisma migrate deploy" {
			t.Errorf("command = %q, %v, want prisma migrate deploy", command, err)
		}
		v.InjectFaults(notFound)
	}
	if _, err := p.FindBuildMigration(t.Context(), "dpl_other"); err == nil {
		t.Error("another deployment got a cached answer, want an error")
	}
}

func TestVercelFetchLogReturnsRecentErrorsWithoutSecrets(t *testing.T) {
	t.Parallel()
	v := newEmulator()
	v.HasLongLogLines = true
	minutesAgo := func(minutes int) time.Time { return time.Now().Add(-time.Duration(minutes) * time.Minute) }
	v.AddLogLines(emulator.LogLine{At: minutesAgo(90), Message: "long ago"})
	prisma := "\u2a2f PrismaClientKnownRequestError: \nInvalid `prisma.order.findMany()` invocation:\n\n\n" +
		"The column `orders.note` does not exist.\n    at o.x (/var/task/1.js:1:2) {\n  code: 'P2022'\n}"
	v.AddLogLines(emulator.LogLine{At: minutesAgo(50), Message: prisma})
	for range 80 {
		v.AddLogLines(emulator.LogLine{
			At: minutesAgo(5), Message: "Error: no such column\n    at checkout.ts:12 password=hunter2",
			Path: "/api/checkout?card=hunter2",
		})
	}
	p, _ := newTestProject(t, v, "only-for-tests")
	lines, hasMore, err := p.FetchLog(t.Context(), minutesAgo(60))
	hasExpectedCount := hasMore && len(lines) == 62 || !hasMore && len(lines) == 80
	if err != nil || !hasExpectedCount || lines[0].Message != "Error: no such column" || lines[0].RequestPath != "/api/checkout" {
		t.Fatalf("got %d lines, %v, %v, want the newest errors without secrets", len(lines), hasMore, err)
	}
	refusal := emulator.InjectedFault{Method: http.MethodPost, Status: http.StatusForbidden}
	v.InjectFaults(refusal, refusal)
	_, _, err = p.FetchLog(t.Context(), minutesAgo(60))
	if err == nil || !strings.Contains(err.Error(), "does not allow this token to read the application's log") {
		t.Errorf("error = %v, want that the token may not read the log", err)
	}
}

func TestVercelLogWithGapIsIncomplete(t *testing.T) {
	t.Parallel()
	v := newEmulator()
	v.HasLogGap = true
	p, _ := newTestProject(t, v, "only-for-tests")

	lines, hasMore, err := p.FetchLog(t.Context(), time.Now().Add(-time.Minute))
	if err != nil || len(lines) > 0 || !hasMore {
		t.Errorf("got %d lines, %t, %v; want an empty and incomplete log", len(lines), hasMore, err)
	}
}
