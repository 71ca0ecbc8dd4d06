package statecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/audit"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestExportOfPeriodIsVerifiableWithCheckpointOfAnyTime(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.recordEvents(t, "one")
	a.writeCheckpoint(t, "before")

	a.recordEvents(t, "two", "three")
	since := a.readLastEntry(t).At.Format(time.RFC3339Nano)
	a.writeCheckpoint(t, "within")

	export := a.expectRun(t, 0, "entries 3 to 4, signed by", "audit", "export", "--since", since)
	a.writeFile(t, "period.jsonl", export)
	a.writeFile(t, "changed.jsonl", strings.Replace(export, "of three", "of seven", 1))

	a.recordEvents(t, "five")
	a.writeCheckpoint(t, "after")

	a.vars = map[string]string{} // an auditor has no key
	for _, checkpoint := range []string{"before", "within", "after"} {
		a.expectRun(t, 0, "OK: entries 3 to 4", "audit", "verify", "--file", "period.jsonl", "--checkpoint", checkpoint)
		a.expectRun(t, 1, "TAMPERED", "audit", "verify", "--file", "changed.jsonl", "--checkpoint", checkpoint)
	}
}

func (in *installation) readLastEntry(t *testing.T) audit.Entry {
	t.Helper()
	entries, err := in.store.ListAuditEntries(t.Context(), audit.Filter{Limit: 1})
	testkit.FailOnError(t, err)
	return entries[0]
}

func (in *installation) writeCheckpoint(t *testing.T, name string) {
	t.Helper()
	in.writeFile(t, name, in.key.SignCheckpoint(in.readLastEntry(t), time.Now()).String()+"\n")
}
