package requests_test

import (
	"context"
	"errors"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/testkit"
)

// auditExportTest has a sealed log, and the files that Ana has received, by their extensions.
type auditExportTest struct {
	entries    []audit.Entry
	key        audit.Key
	recorded   []audit.Entry
	recordErr  error
	unreadable string // an environment
	padding    int    // bytes before the entries
	files      map[string]string
}

func newAuditExportTest(t *testing.T, entries ...audit.Entry) *auditExportTest {
	t.Helper()
	key, err := audit.NewKey(ops.Secret(strings.Repeat("0123456789abcdef", 4)))
	testkit.FailOnError(t, err)

	previous := make([]byte, 32)
	for i, entry := range entries {
		entry.Seq = int64(i + 1)
		entry.At = Noon
		entries[i] = audit.Seal(entry, previous, key)
		previous = entries[i].Hash
	}
	return &auditExportTest{entries: entries, key: key, files: map[string]string{}}
}

func (a *auditExportTest) ExportAudit(_ context.Context, w io.Writer, _, _ time.Time) (audit.ExportSignature, error) {
	if _, err := w.Write(make([]byte, a.padding)); err != nil {
		return audit.ExportSignature{}, err
	}

	chain := func(yield func(audit.Entry, error) bool) {
		for _, entry := range a.entries {
			if !yield(entry, nil) {
				return
			}
		}
	}
	return audit.Export(w, chain, 1, a.key)
}

func (a *auditExportTest) RecordAuditEntry(_ context.Context, entry audit.Entry) error {
	a.recorded = append(a.recorded, entry)
	return a.recordErr
}

func (a *auditExportTest) export(t *testing.T) error {
	t.Helper()
	asker := Ana
	asker.CheckPermission = func(_ ops.Risk, target ops.Target) (bool, string) {
		return target.Environment != a.unreadable, ""
	}
	asker.SendFile = func(_ context.Context, file command.File) error {
		content, err := io.ReadAll(file.Content)
		a.files[filepath.Ext(file.Name)] = string(content)
		return err
	}

	tools := Tools{Targets: ShopTargets, Audit: FakeAudit{Entries: a.entries}, Exporter: a}
	call, err := AllCommands(tools).ParseLine("audit export")
	testkit.FailOnError(t, err)
	_, err = call.Answer(t.Context(), asker, call.Targets)
	return err
}

func TestAuditExportSendsSignedFileAndCSVWithoutFormulas(t *testing.T) {
	a := newAuditExportTest(t, audit.Entry{
		Event:     "rejected",
		Name:      "@ben",
		User:      "U0BEN",
		RequestID: 7,
		Database:  "orders",
		Detail:    "=1+1, really",
	})
	testkit.FailOnError(t, a.export(t))

	const wantRow = `,'@ben,U0BEN,rejected,#7,"",orders,"","","'=1+1, really"` + "\n"
	if !strings.HasSuffix(a.files[".csv"], wantRow) {
		t.Errorf("CSV = %q, want the end %q", a.files[".csv"], wantRow)
	}

	reader := audit.NewExportReader(strings.NewReader(a.files[".jsonl"]))
	for _, err := range reader.Entries {
		testkit.FailOnError(t, err)
	}
	if !reader.IsIntact {
		t.Errorf("the signed file is not intact:\n%s", a.files[".jsonl"])
	}
	if len(a.recorded) != 1 || a.recorded[0].User != "U0ANA" || a.recorded[0].Event != audit.AuditExported {
		t.Errorf("recorded = %+v, want Ana's export", a.recorded)
	}
}

func TestRefusedAuditExportSendsNothing(t *testing.T) {
	removed := audit.Entry{Event: "asked", Database: "payroll", Environment: "finance"}
	for _, tt := range []struct {
		want    string
		prepare func(*auditExportTest)
	}{
		{"that you cannot read", func(a *auditExportTest) { a.unreadable = "production" }},
		{"that you cannot read", func(a *auditExportTest) { a.unreadable = removed.Environment }},
		{"tampered with", func(a *auditExportTest) { a.entries[1].Detail = "changed" }},
		{"no events", func(a *auditExportTest) { a.entries = nil }},
		{"disk is full", func(a *auditExportTest) { a.recordErr = errors.New("disk is full") }},
		{"more than 30 MB", func(a *auditExportTest) { a.padding = 30_000_001 }},
	} {
		a := newAuditExportTest(t, audit.Entry{Event: "start"}, removed)
		tt.prepare(a)
		if err := a.export(t); err == nil || !strings.Contains(err.Error(), tt.want) || len(a.files) > 0 {
			t.Errorf("got %v and %d files, want %q and none", err, len(a.files), tt.want)
		}
	}
}
