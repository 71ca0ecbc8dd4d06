package planner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
)

func compareSections(t *testing.T, tool Tool, fileNames, versions string) Status {
	t.Helper()
	files := map[string]string{}
	for name := range strings.FieldsSeq(fileNames) {
		files[name] = tool.FormatMigration("SELECT 1;") + "\nSELECT 2;"
	}

	rows := ops.Map(strings.Fields(versions), func(version string) HistoryRow {
		version, isUndone := strings.CutSuffix(version, ":false")
		return HistoryRow{Version: version, IsUndone: isUndone}
	})
	return loadSections(t, tool, files).CompareWith(History{Tool: tool, Rows: rows})
}

func listStepNames(steps []Step, err error) string {
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(ops.Map(steps, func(s Step) string { return s.Migration.Name }))
}

func TestSectionsRunInOrderOfTheirTool(t *testing.T) {
	for _, tt := range []struct {
		tool                              Tool
		files, versions, wantUp, wantDown string
	}{
		{Goose, "1_a.sql 10_c.sql 02_b.sql embed.go 3_d_test.go", "1", "[02_b 10_c]", "[1_a]"},
		{Goose, "1_a.sql 2_b.sql 3_c.sql", "3 1", "[2_b]", "[1_a]"},
		{Goose, "1_a.sql 2_b.go 3_c.sql", "", "[1_a]", "no applied migration"},
		{Goose, "1_a.go 2_b.sql 3_c.sql", "1 2", "[3_c]", "[2_b]"},
		{Goose, "1_a.sql 3_c.sql", "1 2", "[3_c]", "Version 2 must be undone first"},
		{Goose, "1_a.sql 3_c.sql", "1 2:false", "[3_c]", "[1_a]"},
		{Goose, "1_a.sql 2_b.sql", "1 2:false", "runs nothing more", "runs nothing more"},
		{Goose, "1_a.sql 01_b.go", "", "Version 1 has two files", "two files"},
		{Goose, "1_a.sql seed.sql", "", "[1_a]", "no applied migration"},
		{Goose, "0_a.sql 1_b.sql", "", "[1_b]", "no applied migration"},
		{Dbmate, "01-a.sql 2_b.sql 10_c.sql seed.sql", "01", "[10_c 2_b]", "[01-a]"},
		{Dbmate, "1_a.sql 10_b.sql 01_c.sql", "1 10", "[01_c]", "[1_a]"},
		{Dbmate, "1.sql 10.sql 1_b.sql", "", "Version 1 has two files", "two files"},
	} {
		status := compareSections(t, tt.tool, tt.files, tt.versions)
		down, err := status.PlanDown(1)
		gotUp, gotDown := listStepNames(status.PlanUp(0, "")), listStepNames(down, err)
		if !strings.Contains(gotUp, tt.wantUp) || !strings.Contains(gotDown, tt.wantDown) {
			t.Errorf("%+v: got up %s and down %s", tt, gotUp, gotDown)
		}
		if err == nil && !(MigrationSet{Tool: tt.tool}).CompareWith(status.history).CanBeginStep(down[0]) {
			t.Errorf("%+v: the run cannot begin at %s", tt, down[0].From)
		}
	}
}

func TestGooseIgnoresSQLFilesWithoutVersion(t *testing.T) {
	for _, name := range []string{"schema.sql", "0_a.sql", "2-b.sql", "2.sql", "V2_b.sql", "2_b.SQL"} {
		status := compareSections(t, Goose, "1_a.sql "+name, "1")
		if len(status.Faults) > 0 {
			t.Errorf("%s: got the faults %q, want none", name, status.Faults)
		}
		if got := strings.Join(status.IgnoredFiles, " "); got != name {
			t.Errorf("%s: got the ignored files %q", name, got)
		}
	}
}

func TestOnlyUpSectionCountsAsEdited(t *testing.T) {
	applied := loadSections(t, Goose, map[string]string{"1_a.sql": gooseUp + selectOne}).Migrations[0].Up
	history := History{Rows: []HistoryRow{{Version: "1"}}}
	history.RecordedSteps = []RecordedStep{{Name: "1_a", Sum: applied.Sum}}

	for _, tt := range []struct{ name, content, want string }{
		{"1_a.sql", gooseUp + selectOne + "\n" + gooseDown + selectOne, "edited [], renamed []"},
		{"001_b.sql", gooseUp + "SELECT 1;\r\n", "edited [], renamed []"},
		{"1_a.sql", gooseUp + "SELECT 2;", "edited [1_a], renamed []"},
		{"2_b.sql", gooseUp + "SELECT 1;", "edited [], renamed [{2_b [1_a] false}]"},
	} {
		set := loadSections(t, Goose, map[string]string{tt.name: tt.content})
		status := set.CompareWith(history)
		if got := fmt.Sprintf("edited %v, renamed %v", status.Edited, status.Renamed); got != tt.want {
			t.Errorf("%q: got %s, want %s", tt.content, got, tt.want)
		}
		if set.Migrations[0].Up.WholeSum == applied.WholeSum {
			t.Errorf("%q: an approval of the earlier file would still count", tt.content)
		}
	}
}
