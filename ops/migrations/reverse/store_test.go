package reverse_test

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/reverse"
	"github.com/dbbot/dbbot/ops/rows/saved"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/tasktest"
)

// runOfVersion1 takes the time of the request.
const runOfVersion1 = `{"Request": 7, "RequestedAt": %q, "History": {"Schema": "public", "Name": "_prisma_migrations"},
	"Files": [{"Name": "1_notes", "Path": "1_notes/migration.sql", "Sum": "ab12", "Version": 0, "Reverse": {
		"First": ["ALTER TABLE public.orders ADD COLUMN note text"],
		"Last": ["ALTER TABLE public.orders ALTER COLUMN note SET NOT NULL"],
		"Tables": [{"Name": "public.orders", "NameAfter": "public.orders", "Updated": 3, "UpdatedColumns": ["note"],
			"Columns": [
				{"Name": "id", "NameAfter": "id", "Type": "integer", "IsKey": true},
				{"Name": "note", "NameAfter": "", "Type": "text", "IsRequired": true}]}],
		"Sequences": [{"Name": "public.numbers", "NextValue": "12"}],
		"UndoTable": "dbbot_migrations.kept_7_1"}}]}`

func readStoredRun(t *testing.T, age time.Duration) reverse.Run {
	t.Helper()
	store := &tasktest.MemoryStore{}
	_, err := store.WriteTaskRecord(t.Context(), task.Change{
		ID:    task.ID{Kind: "reverses", Version: 1, Key: "shop 7"},
		Value: fmt.Sprintf(runOfVersion1, time.Now().Add(-age).Format(time.RFC3339)),
	})
	testkit.FailOnError(t, err)

	run, err := reverse.ReadRun(t.Context(), store, "shop", 7)
	testkit.FailOnError(t, err)
	return run
}

func TestStoredReverseOfVersion1GivesItsStatements(t *testing.T) {
	t.Parallel()
	run := readStoredRun(t, time.Hour)
	if len(run.Files) != 1 || run.History.Name != "_prisma_migrations" {
		t.Fatalf("run = %+v, want one file and its history", run)
	}

	rest := run.Files[0].Reverse.FormatSQL(reverse.Choices{})
	for _, want := range []string{
		"ADD COLUMN note text;",
		"ALTER SEQUENCE public.numbers RESTART WITH 12;",
		"note = (k.was ->> 'note')::text\nFROM dbbot_migrations.kept_7_1 k",
		"t.id = (k.key ->> 'id')::integer;",
		"SET NOT NULL;",
	} {
		_, after, isFound := strings.Cut(rest, want)
		if !isFound {
			t.Fatalf("want %q in the rest of the reverse:\n%s", want, rest)
		}
		rest = after
	}
}

func TestStoredReverseExpiresWithItsSavedRows(t *testing.T) {
	t.Parallel()
	if run := readStoredRun(t, saved.UndoTTL+time.Minute); len(run.Files) > 0 {
		t.Errorf("run = %+v, want none", run)
	}
}

// Version 0.19 stored these fields, and created neither a view nor a replica identity for the saved rows.
const fieldsOfVersion19 = `First Last Tables Sequences Additions ReplacesEnum FilledTables MayWrite
	ChangedKeys AddedKeys CreatedKeys Before After UndoTable TransactionID Table Column Name NameAfter Columns
	IsWritten BlocksReads Triggers ForeignKeys Inserted Deleted Updated UpdatedColumns Type IsKey HasDefault
	IsRequired EnableSQL ReferencedTable ReferencedColumns OnDelete IsIdentity NextValue`

func TestReverseOfVersion19ReturnsItsValues(t *testing.T) {
	t.Parallel()
	s := newShop(t, "")
	s.migrate(`UPDATE orders SET total = 0 WHERE id < 9; DROP TABLE notes;
		CREATE TABLE emails AS SELECT email FROM customers`)

	stored := s.listReversesNewestFirst()[0]
	encoded, err := json.Marshal(stored)
	testkit.FailOnError(t, err)
	encoded = regexp.MustCompile(`"\w+":`).ReplaceAllFunc(encoded, func(field []byte) []byte {
		if slices.Contains(strings.Fields(fieldsOfVersion19), strings.Trim(string(field), `":`)) {
			return field
		}
		return []byte(`"unknown":`)
	})
	*stored = reverse.Reverse{}
	testkit.FailOnError(t, json.Unmarshal(encoded, stored))
	clustertest.Exec(t, s.url, "DROP VIEW "+saved.NameValuesView(stored.UndoTable),
		"ALTER TABLE "+stored.UndoTable+" REPLICA IDENTITY DEFAULT")

	if got := describeSince(s.undo(nil)); got != "removed unknown emails" {
		t.Errorf("counted %q, want that removals from emails are unknown", got)
	}
	s.expectTwin()
}

// Version 0.20 chose the times of the last edit by their values, and stored none of these fields.
var fieldsAfterVersion20 = regexp.MustCompile(
	`"(Rules|DroppedKeys|Snapshot|IsDerived|Converted|IsUnassigned|ClearsOnUpdate|IsIndexed|OperatorSchemas?)":`)

func TestReverseOfVersion20ReturnsItsValues(t *testing.T) {
	t.Parallel()
	s := newShop(t, "")
	s.migrate(`UPDATE orders SET total = total * 2, placed_at = now(); DELETE FROM customers WHERE id = 20;
		INSERT INTO customers (id, email) VALUES (50, 'new'); ALTER TABLE customers ALTER is_blocked SET DEFAULT true`)

	stored := s.listReversesNewestFirst()[0]
	encoded, err := json.Marshal(stored)
	testkit.FailOnError(t, err)
	older := fieldsAfterVersion20.ReplaceAllString(string(encoded), `"unknown":`)
	older = strings.ReplaceAll(older, `"UpdatedColumns":`, `"TimeColumns":["placed_at"],"UpdatedColumns":`)
	*stored = reverse.Reverse{}
	testkit.FailOnError(t, json.Unmarshal([]byte(older), stored))

	if got := describeSince(s.undo(nil)); got != "" {
		t.Errorf("counted %q, want nothing", got)
	}
	s.expectTwin()
}
