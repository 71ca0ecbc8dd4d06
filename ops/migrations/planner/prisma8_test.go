package planner

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit/prisma8test"
)

type prisma8Project = prisma8test.Project

// newPrisma8Project has two migrations whose names do not sort in their order.
func newPrisma8Project(t *testing.T) *prisma8Project {
	p := &prisma8Project{TB: t, Dir: t.TempDir()}
	p.AddMigration("init", "", "a", prisma8test.Operation("CREATE TABLE t (id int)"))
	p.AddMigration("b_note", "a", "b", prisma8test.Operation("ALTER TABLE t ADD note text"))
	return p
}

func loadPrisma8(t *testing.T, p *prisma8Project) MigrationSet {
	t.Helper()
	set, err := Folder{Tool: Prisma, Dir: p.MigrationsDir()}.Load()
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// prisma8History has a marker at a contract, and a ledger row for each named migration.
func prisma8History(set MigrationSet, contract string, ran ...string) History {
	h := History{Tool: Prisma, TableMissing: true, HasApplicationTables: contract != ""}
	if contract != "" {
		h.Prisma8.Markers = []Prisma8Marker{{Space: "app", Contract: prisma8test.Contract(contract)}}
	}
	for _, name := range ran {
		m := set.Migrations[slices.Index(Names(set.Migrations), name)]
		h.Prisma8.Ledger = append(h.Prisma8.Ledger, Prisma8LedgerRow{Name: name, Hash: m.Up.Sum, From: m.prisma8.From, To: m.prisma8.To})
	}
	return h
}

func describePrisma8Plan(s Status) string {
	steps, err := s.PlanUp(0, "")
	if err != nil {
		return ops.ErrorMessageWithHint(err, "")
	}
	for _, step := range steps {
		if reason := step.File().RefusalReason(); reason != "" {
			return reason
		}
	}
	return fmt.Sprint("applied ", Names(s.Applied), " pending ", Names(s.Pending))
}

func TestPrisma8FolderGivesPathOrReason(t *testing.T) {
	selectOne := prisma8test.Operation("SELECT 1")
	add := func(from, to string, operations ...prisma8test.Object) func(*prisma8Project) {
		return func(p *prisma8Project) { p.AddMigration("new", from, to, operations...) }
	}
	edit := func(file, old, replacement string) func(*prisma8Project) {
		return func(p *prisma8Project) { p.ReplaceInFile("migrations/app/b_note/"+file, old, replacement) }
	}
	write := func(name, text string) func(*prisma8Project) {
		return func(p *prisma8Project) { p.WriteFile(name, text) }
	}
	remove := func(name string) func(*prisma8Project) {
		return func(p *prisma8Project) { _ = os.RemoveAll(filepath.Join(p.Dir, name)) }
	}
	emit := func(digit string) func(*prisma8Project) { return func(p *prisma8Project) { p.EmitContract(digit) } }
	type changes = []func(*prisma8Project)

	for name, c := range map[string]struct {
		changes changes
		want    string
	}{
		"a chain":                   {nil, "applied [init] pending [b_note]"},
		"other line endings":        {changes{edit("ops.json", "\n", "\r\n")}, "pending [b_note]"},
		"no emitted contract":       {changes{remove("src")}, "pending [b_note]"},
		"an older contract":         {changes{emit("a")}, "Nothing is pending"},
		"a contract without plan":   {changes{emit("f")}, "No migration leads to the contract"},
		"a shortcut":                {changes{add("b", "c", selectOne), func(p *prisma8Project) { p.AddMigration("short", "a", "c", selectOne) }}, "pending [short]"},
		"an abandoned branch":       {changes{add("a", "c", selectOne)}, "pending [new]"},
		"branches and no contract":  {changes{add("a", "c", selectOne), remove("src")}, "several branches"},
		"a reverse migration":       {changes{add("b", "a", selectOne)}, "Nothing is pending"},
		"a cycle and no contract":   {changes{add("b", "a", selectOne), remove("src")}, "Nothing is pending"},
		"edited SQL":                {changes{edit("ops.json", "text", "int")}, "do not match their hash"},
		"a merge conflict":          {changes{edit("ops.json", "[", "<<<<<<< [")}, "not a valid migration"},
		"no snapshot":               {changes{remove("migrations/snapshots")}, "snapshot of its contract is missing"},
		"a placeholder":             {changes{add("b", "c"), write("migrations/app/new/migration.ts", "run: () => placeholder('x')")}, "unfinished"},
		"no operations on purpose":  {changes{add("b", "c"), write("migrations/app/new/migration.ts", "// placeholder('x')")}, "pending [b_note new]"},
		"bytes":                     {changes{add("b", "c", prisma8test.Operation("SELECT $1", prisma8test.Object{"0": 1}))}, "such as bytes"},
		"CONCURRENTLY":              {changes{add("b", "c", prisma8test.Operation("CREATE INDEX CONCURRENTLY ON t (id)"))}, "this CREATE INDEX cannot run"},
		"COMMIT":                    {changes{add("b", "c", prisma8test.Operation("BEGIN; SELECT 1; COMMIT"))}, "one transaction"},
		"the final format":          {changes{edit("migration.json", `"from"`, `"formatVersion": 1, "from"`)}, "prisma db migrate yourself"},
		"a pending extension":       {changes{write("migrations/pgvector/refs/head.json", `{"hash": "1"}`)}, "extension pgvector must be migrated first"},
		"migrations of two formats": {changes{write("migrations/1_a/migration.sql", "SELECT 1")}, "1_a of an older Prisma"},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPrisma8Project(t)
			history := prisma8History(loadPrisma8(t, p), "a", "init")
			for _, change := range c.changes {
				change(p)
			}
			if got := describePrisma8Plan(loadPrisma8(t, p).CompareWith(history)); !strings.Contains(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestPrisma8MarkerDecidesWhatIsPending(t *testing.T) {
	p := newPrisma8Project(t)
	older := loadPrisma8(t, p)
	p.EmitContract("a")
	reverted := loadPrisma8(t, p)
	p.AddMigration("back", "b", "a", prisma8test.Operation("ALTER TABLE t DROP note"))
	drop := prisma8test.Operation("DROP TABLE t")
	drop["operationClass"] = "destructive"
	p.AddMigration("drop", "b", "c", drop)
	set := loadPrisma8(t, p)

	withPolicies := func(policies string) History {
		h := prisma8History(set, "b")
		h.Prisma8.Policies = json.RawMessage(policies)
		return h
	}
	for name, c := range map[string]struct {
		set     MigrationSet
		history History
		want    string
	}{
		"an empty database":      {set, prisma8History(set, ""), "applied [] pending [init b_note drop]"},
		"a signed database":      {set, prisma8History(set, "b"), "applied [] pending [drop]"},
		"a reverted migration":   {set, prisma8History(set, "a", "init", "b_note", "back"), "applied [init back] pending [b_note drop]"},
		"tables without marker":  {set, History{HasApplicationTables: true}, "prisma db sign"},
		"an unknown contract":    {set, prisma8History(set, "f"), "No migrations lead from the database's contract fffffff"},
		"an older commit":        {older, prisma8History(set, "c", "init", "b_note", "drop"), "Nothing is pending"},
		"a reverted contract":    {reverted, prisma8History(set, "b", "init", "b_note"), "No migrations lead from"},
		"signed after that":      {older, prisma8History(set, "f", "init", "b_note", "drop"), "cannot tell"},
		"migrations forbidden":   {set, withPolicies(`{"change": ["reconcile"]}`), "forbid migrations"},
		"only migrations":        {set, withPolicies(`{"change": ["migrate"]}`), "pending [drop]"},
		"loss of data forbidden": {set, withPolicies(`{"dataProtection": {"dataLoss": "data-loss-forbidden"}}`), "forbid the loss of data"},
		"access unchanged":       {set, withPolicies(`{"dataProtection": {"accessWidening": "access-widening-forbidden"}}`), "pending [drop]"},
		"an unknown policy":      {set, withPolicies(`{"window": "night"}`), "does not know"},
	} {
		if got := describePrisma8Plan(c.set.CompareWith(c.history)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestPrisma8RefusesDownResolveAndBaseline(t *testing.T) {
	set := loadPrisma8(t, newPrisma8Project(t))
	status := set.CompareWith(prisma8History(set, "a", "init"))
	_, down := status.PlanDown(1)
	_, resolve := status.PlanMarkAppliedOrRolledBack("b_note", true)
	_, baseline := status.PlanBaseline("init")
	for _, err := range []error{down, resolve, baseline} {
		if got := ops.ErrorMessageWithHint(err, ""); err == nil || !strings.Contains(got, "Prisma 8") {
			t.Errorf("got %q, want a refusal that names Prisma 8", got)
		}
	}
}

func TestOlderPrismaFolderCountsUntilPrisma8Migrates(t *testing.T) {
	dir := writeFolder(t, "1_a/migration.sql", "2_b/migration.sql", "app/refs/db.json", "snapshots/x/contract.json")
	set, err := Folder{Tool: Prisma, Dir: dir}.Load()
	if err != nil {
		t.Fatal(err)
	}

	noon := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		prisma8 Prisma8History
		want    string
	}{
		"signed":               {Prisma8History{Tables: map[string][]string{"prisma_contract.marker": nil}}, "pending [2_b]"},
		"signed by 8.0.1":      {Prisma8History{Tables: map[string][]string{"_prisma.signatures": nil, "_prisma.ledger": nil}}, "pending [2_b]"},
		"only tried earlier":   {Prisma8History{Ledger: []Prisma8LedgerRow{{At: noon.Add(-time.Hour)}}}, "pending [2_b]"},
		"migrated":             {Prisma8History{Ledger: []Prisma8LedgerRow{{At: noon.Add(time.Hour)}}}, "Prisma 8 has migrated"},
		"an unknown table":     {Prisma8History{Tables: map[string][]string{"_prisma.history": nil}}, "cannot tell"},
		"an unreadable ledger": {Prisma8History{IsUnreadable: true}, "cannot tell"},
	} {
		history := History{Rows: []HistoryRow{{Name: "1_a", Finished: &noon}}, Prisma8: c.prisma8}
		if got := describePrisma8Plan(set.CompareWith(history)); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestFindFoldersFindsPrisma8BesideOlderPrisma(t *testing.T) {
	p := newPrisma8Project(t)
	p.WriteFile("prisma/migrations/1_a/migration.sql", "SELECT 1")
	got, err := FindFolders(p.Dir)
	want := []Folder{{Tool: Prisma, Dir: p.MigrationsDir()}, {Tool: Prisma, Dir: filepath.Join(p.Dir, "prisma/migrations")}}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}

func TestCanonicalJSONEqualsThatOfJavaScript(t *testing.T) {
	var value any
	if err := json.Unmarshal([]byte(`{"b": [1.0, 1e21, null], "10": "<&é\u2028\u0001\b\n\"\\", "2": true, "01": {}}`), &value); err != nil {
		t.Fatal(err)
	}
	want := `{"2":true,"10":"<&é` + "\u2028" + `\u0001\b\n\"\\","01":{},"b":[1,1e+21,null]}`
	if got := formatCanonicalJSON(value); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzPrisma8OperationsContainAllStatements(f *testing.F) {
	f.Add(`[{"execute": [{"sql": "SELECT $1, '$2' -- x", "params": [["a", null]]}, {"sql": ""}]}, {"precheck": [{"sql": "SELECT 1"}]}]`)
	f.Fuzz(func(t *testing.T, text string) {
		file := File{SQL: []byte(text)}
		if file.convertPrisma8Operations() != nil {
			return
		}
		for _, s := range file.Parse().Statements {
			if !file.Operations[len(file.Operations)-1].Contains(s) {
				t.Errorf("no operation contains %q", s.Text)
			}
		}
	})
}
