package planner

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

// folderMoment is a folder and a history at one check.
type folderMoment struct {
	files    string // such as "1_a=A 2_b=B", with keys of sampleSQL
	versions string // such as "1 2@7", where 7 replaces the row's usual transaction
	accepted string // the name of a file
	held     string // the name of a file
}

var sampleSQL = map[string]string{
	"A":       "CREATE TABLE a ();",
	"B":       "CREATE TABLE b ();",
	"C":       "CREATE TABLE c ();",
	"D":       "CREATE TABLE d ();",
	"AB":      "CREATE TABLE a (); CREATE TABLE b ();",
	"B-note":  "-- A comment.\ncreate table b\n  ();",
	"AB-note": "/* Squashed. */ CREATE TABLE a (); CREATE TABLE b ();",
	"blank":   "-- Nothing.",
}

func (f folderMoment) load(t testing.TB, tool Tool) MigrationSet {
	t.Helper()
	suffixes := map[Tool]string{GolangMigrate: ".up.sql", Prisma: "/migration.sql", Drizzle: "/migration.sql"}
	files := map[string]string{}
	for file := range strings.FieldsSeq(f.files) {
		name, key, _ := strings.Cut(file, "=")
		files[name+cmp.Or(suffixes[tool], ".sql")] = tool.FormatMigration(sampleSQL[key])
	}
	return loadSections(t, tool, files)
}

func (f folderMoment) compare(t testing.TB, tool Tool, seen SeenFiles) Status {
	t.Helper()
	set := f.load(t, tool)
	history := History{Tool: tool, Seen: seen}
	for row := range strings.FieldsSeq(f.versions) {
		version, writtenIn, isRewritten := strings.Cut(row, "@")
		if !isRewritten {
			writtenIn = "100" + version
		}
		history.Rows = append(history.Rows, HistoryRow{Version: version, WrittenIn: writtenIn})
	}
	if tool == GolangMigrate && len(history.Rows) > 0 {
		history.Rows = history.Rows[len(history.Rows)-1:]
	}

	if m, isFound := ops.Find(set.Migrations, func(m Migration) bool { return m.Name == f.accepted }); isFound {
		history.Accepted = []AcceptedDifference{{Name: m.Name, Sum: m.Up.Sum}}
	}
	return set.CompareWith(history)
}

// playMoments updates the seen files at each moment, and describes the findings at the last one.
func playMoments(t *testing.T, tool Tool, isProduction bool, moments []folderMoment) string {
	t.Helper()
	var seen SeenFiles
	var status Status
	sighting := Sighting{RunsOnlyMergedFiles: isProduction}
	for _, moment := range moments {
		status = moment.compare(t, tool, seen)
		sighting.HeldNames = strings.Fields(moment.held)
		seen = status.UpdateSeenFiles(sighting)
		sighting.EarlierFiles = status.set.Migrations
	}
	return describeRepeats(status.CompareWithSeenFiles(seen))
}

func describeRepeats(status Status) string {
	findings := ops.Map(status.Edited, func(name string) string { return "edited " + name })
	for _, renamed := range status.Renamed {
		findings = append(findings, "refused "+renamed.Name+" as "+strings.Join(renamed.OldNames, "+"))
	}
	if len(status.Renamed) > 0 {
		return strings.Join(findings, ", ")
	}

	steps := ops.Map(status.Pending, func(m Migration) Step { return Step{Migration: m} })
	for _, c := range status.FindAppliedCopies(steps) {
		findings = append(findings, "copy "+c.Name+" of "+c.AppliedName)
	}
	return strings.Join(findings, ", ")
}

func at(files, versions string) folderMoment { return folderMoment{files: files, versions: versions} }

func (f folderMoment) accept(name string) folderMoment {
	f.accepted = name
	return f
}

func (f folderMoment) hold(name string) folderMoment {
	f.held = name
	return f
}

type seenFilesCase struct {
	want    string
	moments []folderMoment
}

func expect(want string, moments ...folderMoment) seenFilesCase { return seenFilesCase{want, moments} }

const timestamp = "20260304101530"

var (
	twoApplied = at("1_a=A 2_b=B", "1 2")
	squashed   = at("1_a=AB", "1 2").accept("1_a")
)

// commonSeenFilesCases apply to each tool without checksums.
var commonSeenFilesCases = map[string]seenFilesCase{
	"first sighting":       expect("", twoApplied),
	"comment":              expect("", twoApplied, at("1_a=A 2_b=B-note", "1 2")),
	"other title":          expect("", twoApplied, at("1_a=A 2_x=B-note", "1 2")),
	"restored file":        expect("", twoApplied, at("1_a=A", "1 2"), at("1_a=A 2_b=B-note", "1 2")),
	"edit":                 expect("edited 2_b", twoApplied, at("1_a=A 2_b=C", "1 2")),
	"reverted edit":        expect("", twoApplied, at("1_a=A 2_b=C", "1 2"), twoApplied),
	"accepted squash":      expect("", twoApplied, squashed, at("1_a=AB-note 3_c=C", "1 2")),
	"reuse after squash":   expect("edited 2_c", twoApplied, squashed, at("1_a=AB 2_c=C", "1 2")),
	"reuse after revert":   expect("edited 2_b", twoApplied, at("1_a=A", "1 2"), at("1_a=A 2_b=C", "1 2")),
	"reuse without a file": expect("edited 2_c", at("1_a=AB", "1 2"), at("1_a=AB 2_c=C", "1 2")),
	"free number":          expect("", twoApplied, squashed, at("1_a=AB 2_c=C", "1 2"), at("1_a=AB 3_c=C", "1 2")),
	"renumbered":           expect("refused 3_x as 2_b", twoApplied, at("1_a=A 3_x=B", "1 2")),
	"renumbered, edited":   expect("refused 3_b as 2_b", twoApplied, at("1_a=A 3_b=C", "1 2")),
	"renumbered, reworded": expect("copy 3_x of 2_b", twoApplied, at("1_a=A 3_x=B-note", "1 2")),
	"swapped":              expect("edited 2_c, copy 3_b of 2_b", twoApplied, at("1_a=A 2_c=C 3_b=B", "1 2")),
	"renumbered unseen":    expect("refused 3_x as 2_b", at("1_a=A 2_b=B", "1"), at("1_a=A 3_x=B", "1 2")),
	"corrected unseen":     expect("", at("1_a=A 2_b=B", "1"), at("1_a=A 2_b=C", "1 2"), at("1_a=A 2_b=C", "1 2")),
	"undone":               expect("", twoApplied, at("1_a=A 3_x=B", "1")),
	"undone, other file":   expect("", twoApplied, at("1_a=A", "1"), at("1_a=A 2_c=C", "1 2")),
	"redone unseen":        expect("", twoApplied, at("1_a=A 2_c=C", "1 2@7"), at("1_a=A 2_c=C", "1 2@7")),
	"new database":         expect("", twoApplied, at("1_x=C 2_y=D", ""), at("1_x=C 2_y=D", "1 2")),
	"held at the upgrade":  expect("", at("1_a=A 2_c=C", "1 2").hold("2_c"), at("1_a=A 2_b=B 3_c=C", "1 2")),

	"accepted reuse, then a free number": expect("copy 3_c of 2_c",
		twoApplied, at("1_a=A 2_c=C", "1 2").accept("2_c"), at("1_a=A 3_c=C", "1 2")),
	"timestamp before its merge": expect("",
		at("1_a=A", "1 "+timestamp), at("1_a=A "+timestamp+"_b=B", "1 "+timestamp)),
	"timestamp before its merge, then edited": expect("edited "+timestamp+"_b",
		at("1_a=A", "1 "+timestamp),
		at("1_a=A "+timestamp+"_b=B", "1 "+timestamp),
		at("1_a=A "+timestamp+"_b=C", "1 "+timestamp)),
}

func checkSeenFilesCases(t *testing.T, tool Tool, isProduction bool, cases map[string]seenFilesCase) {
	t.Helper()
	for name, tt := range cases {
		if got := playMoments(t, tool, isProduction, tt.moments); got != tt.want {
			t.Errorf("%s, %s: got %q, want %q", tool, name, got, tt.want)
		}
	}
}

func TestSeenFilesShowLaterChangesOfFolder(t *testing.T) {
	for _, definition := range supportedTools {
		if definition.tool.MayLackChecksums() {
			checkSeenFilesCases(t, definition.tool, true, commonSeenFilesCases)
		}
	}
}

func TestStagingMayRunFileBeforeItsMerge(t *testing.T) {
	early := at("1_a=A", "1 2")
	for _, tool := range []Tool{Goose, Dbmate, GolangMigrate, Supabase} {
		checkSeenFilesCases(t, tool, false, map[string]seenFilesCase{
			"merged":             expect("", early, twoApplied),
			"other branch first": expect("", early, at("1_a=A 2_c=C", "1 2"), at("1_a=A 2_b=B 3_c=C", "1 2")),
			"reuse after squash": commonSeenFilesCases["reuse after squash"],
		})
	}
}

func TestRestoreKeepsSeenFiles(t *testing.T) {
	three := at("1_a=A 2_b=B 3_c=C", "1 2 3")
	for _, tool := range []Tool{Goose, Dbmate, Supabase} {
		checkSeenFilesCases(t, tool, true, map[string]seenFilesCase{
			"same files":    expect("", three, at("1_a=A 2_b=B 3_c=C", "1@9 2@9 3@9")),
			"reused number": expect("edited 3_d", three, at("1_a=A 2_b=B 3_d=D", "1@9 2@9 3@9")),
			"older backup":  expect("", three, at("1_a=A 2_b=B 4_c=C", "1@9 2@9")),
		})
	}
}

func TestFileThatGolangMigrateMayHaveSkippedIsNotRefused(t *testing.T) {
	late := at("1_a=A 2_b=B 3_c=C", "3")
	renumbered := at("1_a=A 3_c=C 4_b=B", "3")
	checkSeenFilesCases(t, GolangMigrate, true, map[string]seenFilesCase{
		"arrived late":          expect("", at("1_a=A 3_c=C", "3"), late, renumbered),
		"at the first sighting": expect("copy 4_b of 2_b", late, renumbered),
	})
}

func TestSeenFileIsNoChecksum(t *testing.T) {
	seen := twoApplied.compare(t, Goose, SeenFiles{}).UpdateSeenFiles(Sighting{})
	status := twoApplied.compare(t, Goose, seen)
	if status.HasChecksum(status.Applied[1]) {
		t.Error("got a checksum, want none: the release gate would stop comparing the file with the last release")
	}
}

func TestSeenFilesOfVersion1AreRead(t *testing.T) {
	const stored = `{"Tool": "goose", "CommitID": "c0ffee", "Files": {
		"1": {"Name": "1_a", "Sum": "other line endings", "WrittenIn": "1001",
			"TokenSum": "9f4e01f580c1eef36579c812736afc2cebb9cd594260849705884427576acf3a"},
		"2": {"WrittenIn": "1002"},
		"3": {"WrittenIn": "1003", "IsDoubtful": true}}}`

	var seen SeenFiles
	if err := json.Unmarshal([]byte(stored), &seen); err != nil {
		t.Fatal(err)
	}
	if got := describeRepeats(at("1_a=A 2_b=B 3_c=C", "1 2 3").compare(t, Goose, seen)); got != "edited 2_b" {
		t.Errorf("got %q, want only the file of the version that had none", got)
	}
}

func BenchmarkThousandSeenFiles(b *testing.B) {
	const count = 1000
	files := map[string]string{}
	history := History{Tool: Goose}
	for i := 1; i <= count+1; i++ {
		sql := strings.Repeat(fmt.Sprintf("ALTER TABLE orders ADD COLUMN note_%d text;\n", i), 20)
		files[fmt.Sprintf("%d_note.sql", i)] = Goose.FormatMigration(sql)
		history.Rows = append(history.Rows, HistoryRow{Version: fmt.Sprint(i), WrittenIn: fmt.Sprint(i)})
	}
	history.Rows = history.Rows[:count]

	unseen := loadSections(b, Goose, files).CompareWith(history)
	seen := unseen.UpdateSeenFiles(Sighting{})
	status := unseen.CompareWithSeenFiles(seen)
	for name, work := range map[string]func(){
		"first sighting": func() { unseen.UpdateSeenFiles(Sighting{}) },
		"update":         func() { status.UpdateSeenFiles(Sighting{}) },
		"status":         func() { status.CompareWithSeenFiles(seen) },
		"copies":         func() { status.FindAppliedCopies([]Step{{Migration: status.Pending[0]}}) },
	} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				work()
			}
		})
	}
}
