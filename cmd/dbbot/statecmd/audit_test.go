package statecmd

import (
	"context"
	"crypto/ed25519"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/bot/chat"
	"github.com/dbbot/dbbot/bot/clock"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// installation is a state database with an audit record, and a configuration that points to it.
type installation struct {
	url            string
	vars           map[string]string
	store          *storage.Store
	key            audit.Key
	checkpointFile string // the file of checkpoints
	dir            string // the folder of the configuration and of the exports
}

func newInstallation(t *testing.T) *installation {
	t.Helper()
	key, err := audit.NewKey(programtest.AuditKey)
	if err != nil {
		t.Fatal(err)
	}
	a := &installation{url: clustertest.NewDatabase(t), key: key, checkpointFile: filepath.Join(t.TempDir(), "checkpoints"), dir: t.TempDir()}
	a.vars = map[string]string{"DATABASE_URL": a.url, "DBBOT_STATE_URL": a.url, "DBBOT_AUDIT_KEY": programtest.AuditKey, "POINTS": a.checkpointFile}
	a.writeFile(t, "dbbot.yml", "databases: [{name: orders, environment: production, url: \"${DATABASE_URL}\"}]\nstate: {url: \"${DBBOT_STATE_URL}\"}\n"+
		"audit: {key: \"${DBBOT_AUDIT_KEY}\", file: \"${POINTS}\"}\n")
	if a.store, err = storage.Open(t.Context(), storage.Options{URL: ops.Secret(a.url), AuditKey: key, Version: "test"}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(a.store.Close)
	return a
}

// writeFile creates a file in the installation's folder. expectRun finds the file by its name.
func (in *installation) writeFile(t *testing.T, name, text string) {
	t.Helper()
	programtest.WriteFile(t, filepath.Join(in.dir, name), text)
}

func (in *installation) recordEvents(t *testing.T, events ...string) {
	t.Helper()
	for _, event := range events {
		if err := in.store.RecordAuditEntry(t.Context(), audit.Entry{Event: event, Database: "orders", Detail: "of " + event}); err != nil {
			t.Fatal(err)
		}
	}
}

// tamperWithAudit changes rows as the owner of the tables can: it disables the triggers that refuse changes.
func (in *installation) tamperWithAudit(t *testing.T, sql ...string) {
	t.Helper()
	clustertest.Exec(t, in.url, append([]string{"ALTER TABLE dbbot.audit DISABLE TRIGGER ALL", "ALTER TABLE dbbot.audit_head DISABLE TRIGGER ALL"}, sql...)...)
}

// expectRun runs dbbot, and expects an exit code and words in the output.
func (in *installation) expectRun(t *testing.T, code int, wantText string, args ...string) (out string) {
	t.Helper()
	args = append(slices.Clone(args), "--config", "dbbot.yml")
	for i, arg := range args {
		if path := filepath.Join(in.dir, arg); filepath.IsLocal(arg) && programtest.FileExists(path) {
			args[i] = path
		}
	}
	got, out, errs := programtest.Run(t, in.vars, args...)
	if got != code || !strings.Contains(out+errs, wantText) {
		t.Errorf("dbbot %s: exit %d; want %d and %q in:\n%s%s", strings.Join(args, " "), got, code, wantText, out, errs)
	}
	if strings.Contains(out+errs, programtest.AuditKey) {
		t.Errorf("dbbot %s prints the key", strings.Join(args, " "))
	}
	return out
}

func TestAuditVerifyAcceptsIntactLogAndReportsTampering(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	a := newInstallation(t)
	a.expectRun(t, 2, "There are no entries", "audit", "verify")
	a.recordEvents(t, "one", "two", "three", "four", "five")
	a.expectRun(t, 0, "There is no checkpoint", "audit", "verify")
	publisher := clock.CheckpointPublisher{Checkpointer: audit.Checkpointer{Key: a.key, File: a.checkpointFile, ReadChain: a.store.ReadAuditChain}, StateDB: a.store}
	if err := publisher.VerifyAuditAndPublishCheckpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	a.expectRun(t, 0, "OK: entries 1 to 6 are unchanged and complete", "audit", "verify")
	a.expectRun(t, 0, "They match 1 checkpoint.", "audit", "verify", "--from", "3")
	a.expectRun(t, 2, "no such file", "audit", "verify", "--checkpoint", "nowhere")
	a.expectRun(t, 0, "All checkpoints are from earlier entries", "audit", "verify", "--from", "6")

	a.tamperWithAudit(t, "UPDATE dbbot.audit SET detail = 'nothing' WHERE seq = 2")
	a.expectRun(t, 1, "TAMPERED at entry 2: Entry 2 was changed", "audit", "verify")
	a.expectRun(t, 0, "entries 3 to 6", "audit", "verify", "--from", "3")
	a.tamperWithAudit(t, "UPDATE dbbot.audit SET detail = 'of two' WHERE seq = 2", "DELETE FROM dbbot.audit WHERE seq = 3")
	a.expectRun(t, 1, "TAMPERED at entry 3: Missing: entry 3", "audit", "verify")
}

// Somebody cuts off the last entries and also corrects the head, so that nothing inside the database shows it.
func TestCheckpointRevealsDeletedLastAuditEntries(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.recordEvents(t, "one", "two", "three", "four")
	var posted []answer.View
	publisher := clock.CheckpointPublisher{Checkpointer: audit.Checkpointer{Key: a.key, File: a.checkpointFile, ReadChain: a.store.ReadAuditChain}, StateDB: a.store, Channel: "C0AUDIT", Messenger: viewReceiver{receive: func(_ context.Context, v answer.View) error {
		posted = append(posted, v)
		return nil
	}}}
	for range 3 { // without new entries, there are no new checkpoints
		if err := publisher.VerifyAuditAndPublishCheckpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if len(posted) != 1 || !strings.Contains(posted[0].FormatText(), "dbbot-checkpoint-v1 seq=4") {
		t.Fatalf("posted %+v, want one checkpoint of entry 4", posted)
	}
	a.tamperWithAudit(t, "DELETE FROM dbbot.audit WHERE seq > 2", "UPDATE dbbot.audit_head SET seq = 2, hash = (SELECT hash FROM dbbot.audit WHERE seq = 2)")
	a.expectRun(t, 1, "TAMPERED at entry 3: Missing at the end: entries 3 to 4", "audit", "verify")
	a.writeFile(t, "copied.txt", "dbbot  03:00\nCheckpoint of the audit\n"+posted[0].FormatText()+"\n")
	a.expectRun(t, 1, "TAMPERED at entry 3", "audit", "verify", "--checkpoint", "copied.txt")

	// dbbot finds the gap by itself, and reports and records it once. New entries do not hide the gap.
	for range 2 {
		var fault *audit.ChainFault
		if err := publisher.VerifyAuditAndPublishCheckpoint(t.Context()); !errors.As(err, &fault) {
			t.Errorf("error = %v, want a ChainFault", err)
		}
	}
	a.recordEvents(t, "three", "four", "five", "six")
	a.expectRun(t, 1, "Entry 4 differs from the checkpoint", "audit", "verify")
	head, err := a.store.ListAuditEntries(t.Context(), audit.Filter{Limit: 7})
	if err != nil || head[4].Event != audit.CheckpointMismatch {
		t.Errorf("entries = %v, %v, want one checkpoint mismatch as entry 3", head, err)
	}
	if text := posted[1].FormatText(); len(posted) != 2 || !strings.Contains(text, "tampered") {
		t.Errorf("posted %d messages, want 2 with a report of tampering: %s", len(posted), text)
	}
}

// Two overlapping rounds make one checkpoint.
func TestOverlappingAuditCheckpointRunsPostOnce(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.recordEvents(t, "one")
	var publisher *clock.CheckpointPublisher
	postCount := 0
	publisher = &clock.CheckpointPublisher{Checkpointer: audit.Checkpointer{Key: a.key, ReadChain: a.store.ReadAuditChain}, StateDB: a.store, Channel: "C0AUDIT", Messenger: viewReceiver{receive: func(ctx context.Context, _ answer.View) error {
		if postCount++; postCount > 1 {
			return nil
		}
		a.recordEvents(t, "two") // so that there is a new entry
		return publisher.VerifyAuditAndPublishCheckpoint(ctx)
	}}}
	if err := publisher.VerifyAuditAndPublishCheckpoint(t.Context()); err != nil || postCount != 1 {
		t.Errorf("posted %d times, %v, want once", postCount, err)
	}
}

func TestAuditExportIsVerifiableWithoutDatabase(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.recordEvents(t, "one", "two", "three")
	publisher := clock.CheckpointPublisher{Checkpointer: audit.Checkpointer{Key: a.key, File: a.checkpointFile, ReadChain: a.store.ReadAuditChain}, StateDB: a.store}
	if err := publisher.VerifyAuditAndPublishCheckpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	text := a.expectRun(t, 0, "entries 1 to 5, signed by "+a.key.PublicKey(), "audit", "export")
	if !strings.Contains(text, `"event":"audit exported"`) || strings.Count(text, "\n") != 6 {
		t.Errorf("want 6 lines, with the entry of the export, got:\n%s", text)
	}
	later := a.expectRun(t, 0, "signed by", "audit", "export", "--since", time.Now().Add(-time.Hour).UTC().Format(time.RFC3339))
	a.expectRun(t, 2, "There are no entries", "audit", "export", "--since", "2126-01-01")
	a.expectRun(t, 2, "is not a time", "audit", "export", "--since", "someday")
	a.writeFile(t, "whole.jsonl", text)
	a.writeFile(t, "later.jsonl", later)
	lines := strings.SplitAfter(text, "\n")
	a.writeFile(t, "cut.jsonl", strings.Join(lines[:2], ""))
	a.writeFile(t, "unclosed.jsonl", strings.Join(lines[:5], ""))
	a.writeFile(t, "gap.jsonl", lines[0]+lines[2]+lines[5])
	a.writeFile(t, "short.jsonl", strings.Join(lines[:4], "")+lines[5])
	a.writeFile(t, "changed.jsonl", strings.Replace(text, "of two", "of six", 1))
	a.writeFile(t, "no.jsonl", "hello\n")
	other, err := audit.NewKey("another key of 32 bytes or more!")
	if err != nil {
		t.Fatal(err)
	}
	a.writeFile(t, "foreign.jsonl", strings.Join(lines[:5], "")+signWithOtherKey(t, lines[5]))
	a.writeFile(t, "theirs", other.SignCheckpoint(audit.Entry{Seq: 1, Hash: make([]byte, 32)}, time.Now()).String()+"\n")
	a.writeFile(t, "torn", "dbbot-checkpoint-v1 seq=4\n")

	delete(a.vars, "DATABASE_URL") // the file alone is enough
	withKey, without := a.vars, map[string]string{}
	for _, tt := range []struct {
		vars     map[string]string
		code     int
		wantText string
		args     []string
	}{
		{withKey, 0, "OK: entries 1 to 5", []string{"--file", "whole.jsonl"}},
		{withKey, 0, "They match 1 checkpoint.", []string{"--file", "whole.jsonl", "--checkpoint", a.checkpointFile}},
		{withKey, 0, "OK: entries 4 to 5", []string{"--file", "whole.jsonl", "--from", "4"}},
		{withKey, 0, "OK: entries 1 to ", []string{"--file", "later.jsonl"}},
		{withKey, 1, "Missing at the end: entry 3", []string{"--file", "cut.jsonl", "--checkpoint", a.checkpointFile}},
		{withKey, 2, "the signature at the end is missing", []string{"--file", "cut.jsonl"}},
		{withKey, 2, "the signature at the end is missing", []string{"--file", "unclosed.jsonl"}},
		{withKey, 1, "Missing: entry 2", []string{"--file", "gap.jsonl"}},
		{withKey, 1, "belongs to other entries", []string{"--file", "short.jsonl"}},
		{withKey, 1, "TAMPERED at entry 2", []string{"--file", "changed.jsonl"}},
		{withKey, 2, "not an export", []string{"--file", "no.jsonl"}},
		{withKey, 2, "no such file", []string{"--file", "nowhere.jsonl"}},
		{withKey, 2, "not signed with this audit key", []string{"--file", "whole.jsonl", "--checkpoint", "theirs"}},
		{withKey, 2, "has no valid checkpoint", []string{"--file", "whole.jsonl", "--checkpoint", "torn"}},
		{map[string]string{"DBBOT_AUDIT_KEY": "another key of 32 bytes or more!"}, 2, "No entry matches this key", []string{"--file", "whole.jsonl"}},
		{withKey, 1, "The export and its entries were signed with different keys", []string{"--file", "foreign.jsonl"}},
		{map[string]string{"DBBOT_AUDIT_KEY": "short"}, 2, "too weak", []string{"--file", "whole.jsonl"}},
		{without, 2, "To check whose key this is", []string{"--file", "whole.jsonl"}},
		{without, 0, "OK: entries 1 to 5", []string{"--file", "whole.jsonl", "--checkpoint", a.checkpointFile}},
		{without, 1, "The export and the checkpoints were signed with different keys", []string{"--file", "whole.jsonl", "--checkpoint", "theirs2"}},
		{without, 1, "belongs to other entries", []string{"--file", "changed.jsonl", "--checkpoint", a.checkpointFile}},
		{without, 1, "Missing at the end: entry 3", []string{"--file", "cut.jsonl", "--checkpoint", a.checkpointFile}},
	} {
		t.Run(fmt.Sprint(len(tt.vars), tt.args), func(t *testing.T) {
			if tt.args[len(tt.args)-1] == "theirs2" {
				a.writeFile(t, "theirs2", other.SignCheckpoint(readFirstEntry(t, a), time.Now()).String())
			}
			a.vars = tt.vars
			a.expectRun(t, tt.code, tt.wantText, append([]string{"audit", "verify"}, tt.args...)...)
		})
	}
	a.recordEvents(t, "four", "five")
	if err := publisher.VerifyAuditAndPublishCheckpoint(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, vars := range []map[string]string{withKey, without} { // the chain has grown since the export, and newer checkpoints know that
		a.vars = vars
		a.expectRun(t, 0, "OK: entries 1 to 5", "audit", "verify", "--file", "whole.jsonl", "--checkpoint", a.checkpointFile)
	}
}

// A command with another installation's key leaves nothing behind that looks like tampering.
func TestAuditExportWithWrongKeyLeavesLogIntact(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.recordEvents(t, "one", "two")
	own := a.vars["DBBOT_AUDIT_KEY"]
	a.vars["DBBOT_AUDIT_KEY"] = "another key of 32 bytes or more!"
	a.expectRun(t, 2, "signed with another key", "audit", "export")
	a.vars["DBBOT_AUDIT_KEY"] = own
	a.expectRun(t, 0, "OK: entries 1 to 2", "audit", "verify")
}

// signWithOtherKey replaces the last line of an export with one that is signed with another key.
func signWithOtherKey(t *testing.T, line string) string {
	t.Helper()
	var last struct {
		Closing audit.ExportSignature `json:"closing"`
	}
	public, private, err := ed25519.GenerateKey(nil)
	if err = errors.Join(err, json.Unmarshal([]byte(line), &last)); err != nil {
		t.Fatal(err)
	}
	c := &last.Closing
	c.PublicKey = base64.StdEncoding.EncodeToString(public)
	var message []byte
	number := func(n int64) { message = binary.BigEndian.AppendUint64(message, uint64(n)) }
	text := func(s string) { number(int64(len(s))); message = append(message, s...) }
	text("dbbot-export-v1")
	number(c.FirstSeq)
	number(c.LastSeq)
	text(c.Digest)
	number(c.At.UnixMicro())
	text(c.PublicKey)
	if c.Signature = ed25519.Sign(private, message); !c.HasValidSignature() {
		t.Fatal("the new signature is invalid, want the test to know the signed format")
	}
	again, err := json.Marshal(last)
	if err != nil {
		t.Fatal(err)
	}
	return string(again) + "\n"
}

func readFirstEntry(t *testing.T, a *installation) audit.Entry {
	t.Helper()
	for e, err := range a.store.ReadAuditChain(t.Context(), 1) {
		if err != nil {
			t.Fatal(err)
		}
		return e
	}
	return audit.Entry{}
}

// A chain that was tampered with is exported without a signature. If the database cannot be reached, that proves nothing.
func TestAuditCommandsFailOnTamperingWrongKeyOrUnreachableDatabase(t *testing.T) {
	t.Parallel()
	a := newInstallation(t)
	a.recordEvents(t, "one", "two")
	a.tamperWithAudit(t, "UPDATE dbbot.audit SET name = 'Eve' WHERE seq = 1")
	if out := a.expectRun(t, 1, "TAMPERED at entry 1", "audit", "export"); strings.Contains(out, "closing") {
		t.Errorf("want an export without a signature, got:\n%s", out)
	}
	a.vars["DBBOT_AUDIT_KEY"] = "another key of 32 bytes or more!"
	a.expectRun(t, 2, "No entry matches this key", "audit", "verify")
	a.vars["DBBOT_STATE_URL"] = "postgres://" + clustertest.UnusedAddress(t) + "/nowhere"
	a.expectRun(t, 2, "", "audit", "verify")
	a.expectRun(t, 2, "", "audit", "export")
	a.writeFile(t, "dbbot.yml", "databases: [{name: orders, environment: production, url: \"${DATABASE_URL}\"}]\n")
	delete(a.vars, "DBBOT_AUDIT_KEY")
	a.expectRun(t, 2, "There is no audit key", "audit", "verify")
}

// viewReceiver is a messenger that can only post.
type viewReceiver struct {
	chat.Messenger
	receive func(context.Context, answer.View) error
}

func (v viewReceiver) PostMessage(
	ctx context.Context, _ chat.Destination, _ string, post chat.Post,
) (location chat.MessageLocation, _ error) {
	return location, v.receive(ctx, post.View)
}
