package planner

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/script"
)

const (
	gooseUp    = "-- +goose Up\n"
	gooseDown  = "-- +goose Down\n"
	gooseAlone = "-- +goose NO TRANSACTION\n" + gooseUp
	gooseBegin = "-- +goose StatementBegin\n"
	gooseEnd   = "-- +goose StatementEnd\n"

	dbmateUp    = "-- migrate:up\n"
	dbmateAlone = "-- migrate:up transaction:false\n"
	dbmateDown  = "-- migrate:down\n"

	selectOne   = "SELECT 1;\n"
	buildIndex  = "CREATE INDEX CONCURRENTLY ON a (b);\n"
	useNewValue = "ALTER TYPE e ADD VALUE 'x';\nSELECT 'x'::e;\n"
	longBlock   = "DO $$ BEGIN\nPERFORM 1;\nEND $$;\n"
)

// sectionExamples want a part of the refusal, or the lines of the statements in each transaction.
var sectionExamples = []struct {
	tool       Tool
	file, want string
}{
	{Goose, gooseUp + selectOne + selectOne + gooseDown + selectOne, "up [[2 3]], down [[5]]"},
	{Goose, "-- a note\n\n--+goose UP\n" + selectOne, "up [[4]], down none"},
	{Goose, gooseUp + gooseDown, "up [], down []"},
	{Goose, gooseUp + gooseBegin + "SELECT 1 -- one;\n" + gooseEnd + selectOne, "up [[3 5]]"},
	{Goose, gooseUp + gooseBegin + longBlock + gooseEnd, "up [[3]]"},
	{Goose, gooseUp + useNewValue, "up [[2 3]]"},
	{Goose, gooseUp + selectOne + "COMMIT;\n" + buildIndex + "BEGIN;\n", "up [[2 3] [4] [5]]"},
	{Goose, gooseUp + selectOne + selectOne + gooseDown + "-- +goose no transaction\n", "up [[2] [3]]"},
	{Goose, gooseAlone + useNewValue + gooseDown + buildIndex + buildIndex, "up [[3] [4]], down [[6] [7]]"},
	{Goose, gooseAlone + gooseBegin + selectOne + selectOne + gooseEnd + buildIndex, "up [[4 5] [7]]"},
	{Goose, gooseAlone + selectOne + "BEGIN;\n" + selectOne + "COMMIT;\n", "up [[3] [4 5 6]]"},
	{Goose, gooseUp + selectOne + gooseDown + "SELECT 1\n", "up [[2]], down goose finds no semicolon"},
	{Goose, gooseUp + "SELECT 1\n" + gooseDown, "no semicolon at the end of line 2"},
	{Goose, gooseUp + longBlock, "cuts a statement at the semicolon in line 3"},
	{Goose, gooseUp + buildIndex, "Line 2 (CREATE INDEX) cannot run in a transaction"},
	{Goose, gooseAlone + gooseBegin + selectOne + buildIndex + gooseEnd, "Line 5 (CREATE INDEX) cannot"},
	{Goose, gooseUp + "-- +goose ENVSUB ON\nSELECT '${A}';\n", "Line 2 turns on ENVSUB"},
	{Goose, gooseUp + "  " + gooseDown, "line 2 is indented"},
	{Goose, gooseUp + "-- +goose Dwon\n", "Line 2 has an annotation that goose does not know"},
	{Goose, gooseUp + gooseDown + gooseUp, "up Line 3 begins a second up section"},
	{Goose, gooseUp + gooseBegin + selectOne + gooseDown, "The block from line 2 has no end"},
	{Goose, gooseUp + gooseEnd, "Line 2 ends a block that has no beginning"},
	{Goose, selectOne + gooseUp, "Line 1 needs the line “-- +goose Up”"},
	{Goose, "", "lacks the line “-- +goose Up”"},
	{Goose, "\uFEFF" + gooseUp, "byte order mark"},

	{Dbmate, dbmateUp + longBlock + "SELECT 1\n--migrate:down\n" + selectOne, "up [[2 5]], down [[7]]"},
	{Dbmate, dbmateAlone + useNewValue + dbmateDown, "up [[2 3]]"},
	{Dbmate, dbmateAlone + buildIndex + dbmateDown + buildIndex, "up [[2]], down Line 4 (CREATE INDEX) cannot"},
	{Dbmate, dbmateAlone + buildIndex + buildIndex + dbmateDown, "no other statement in its section"},
	{Dbmate, dbmateAlone + "BEGIN;\nCOMMIT;\n" + selectOne + dbmateDown, "up [[2 3] [4]]"},
	{Dbmate, dbmateUp + "BEGIN;\nCOMMIT;\n" + dbmateDown, "Line 3 ends the transaction of dbmate"},
	{Dbmate, dbmateUp + "-- migrate:DOWN\n" + selectOne, "without the line “-- migrate:down”"},
	{Dbmate, dbmateDown + dbmateUp, "Line 1 needs the line “-- migrate:up”"},
	{Dbmate, dbmateUp + dbmateDown + dbmateUp + dbmateDown, "Line 3 begins a second up section"},
	{Dbmate, "\uFEFF" + dbmateUp + dbmateDown, "byte order mark"},
	{Dbmate, "\xff\xfe-\x00-\x00", "UTF-16"},
}

func loadSections(t testing.TB, tool Tool, files map[string]string) MigrationSet {
	t.Helper()
	folder := fstest.MapFS{}
	for name, content := range files {
		folder[name] = &fstest.MapFile{Data: []byte(content)}
	}

	set, err := Folder{Tool: tool}.loadFiles(folder, readLimits{MaxFileBytes, MaxFolderBytes, MaxFiles})
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func describeTransactions(file *File) string {
	if file == nil {
		return "none"
	}

	parsed := file.Parse()
	var groups [][]int
	for first := 0; first < len(parsed.Statements); first = parsed.AtomicGroupEnd(first) {
		group := parsed.Statements[first:parsed.AtomicGroupEnd(first)]
		groups = append(groups, ops.Map(group, func(s script.Statement) int { return s.Line }))
	}
	return cmp.Or(parsed.RefusalReason, parsed.ParseError, fmt.Sprint(groups))
}

func TestSectionsHaveLinesAndTransactionsOfTheirTool(t *testing.T) {
	for _, tt := range sectionExamples {
		windows := strings.ReplaceAll(tt.file, "\n", "\r\n")
		for _, content := range []string{tt.file, windows, strings.TrimSuffix(tt.file, "\n")} {
			m := loadSections(t, tt.tool, map[string]string{"1_a.sql": content}).Migrations[0]
			got := "up " + describeTransactions(m.Up) + ", down " + describeTransactions(m.Down)
			if !strings.Contains(got, tt.want) {
				t.Errorf("%q: got %s, want %s", content, got, tt.want)
			}
		}
	}
}

// Each line of a section is in the same line of the file, and no line is in both directions.
func FuzzSections(f *testing.F) {
	for _, example := range sectionExamples {
		f.Add(example.file)
	}

	f.Fuzz(func(t *testing.T, content string) {
		lines := strings.Split(content, "\n")
		for _, format := range []*sectionFormat{&gooseFiles, &dbmateFiles} {
			up, down := format.cutSections([]byte(content))
			isUsed := map[int]bool{}
			for _, s := range ops.Filter([]*section{up, down}, func(s *section) bool { return s != nil }) {
				file := s.toFile(&File{})
				if describeTransactions(file) == "" {
					t.Fatal("got neither statements nor a reason")
				}

				for i, line := range strings.Split(string(file.SQL), "\n") {
					if line != "" && (isUsed[i] || !strings.Contains(lines[i], strings.TrimPrefix(line, "; "))) {
						t.Fatalf("%s: line %d is %q, want %q once", format.tool, i+1, line, lines[i])
					}
					isUsed[i] = isUsed[i] || line != ""
				}
			}
		}
	})
}

func TestProjectFileNamesHistoryTable(t *testing.T) {
	for variables, want := range map[string]string{
		"GOOSE_TABLE=app.versions\r\n":   "app.versions",
		"export GOOSE_TABLE='versions'":  "versions",
		"# GOOSE_TABLE=versions":         "",
		"GOOSE_TABLE=${PREFIX}_versions": "",
	} {
		folder, err := FindFolderAndTool(writeFolder(t, ".env="+variables, "db/migrations/1_a.sql="+gooseUp))
		if err != nil || folder.Table != want {
			t.Errorf("%q: got %q, %v, want %q", variables, folder.Table, err, want)
		}
	}
}
