package main

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestTerminalNamesTheRowsThatABackupLeavesOut(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	i := newInstallation(t)
	clustertest.Exec(t, i.databaseURL, "CREATE TABLE logs AS SELECT generate_series(1, 300) AS id")
	i.writeFile("dbbot.yml", strings.Replace(i.readConfig(), "backup: {", "backup: {without_rows: [logs, lgos], ", 1))
	live := clustertest.QueryText(t, i.databaseURL, "SELECT current_database()::text")

	const suffix = ", without the rows of logs"
	const sentence = "The rows of logs are not in this backup."
	const warning = "backup.without_rows names lgos, but there is no such table."
	for _, tt := range []struct {
		line string
		want []string
	}{
		{"check", []string{"ready: 1 table", suffix, warning}},
		{"backup now shop", []string{"was taken: 1 table", sentence, "WARNING: " + warning}},
		{"verify latest", []string{"equals its manifest", sentence}},
		{"backup list", []string{suffix, warning}},
		{"backup list --json", []string{`"without_rows":["public.logs"]`}},
		{"backup show latest", []string{suffix, "# " + sentence, warning}},
		{"backup show latest --json", []string{`"Format": 2`, `"WithoutRows": [`, `"Name": "public.logs"`}},
		{"restore latest into " + live + "_copy", []string{"WARNING: logs will be empty.", sentence}},
		{"restore latest into " + live + "_json --json", []string{`"WithoutRows":[{"Name":"public.logs"`}},
		{
			"restore latest over " + live + " --confirm " + live,
			[]string{"logs will be empty. Its 300 rows stay in the previous database.", "Every other table", sentence},
		},
	} {
		output, err := i.newCommand(thisVersion, strings.Fields(tt.line)...).CombinedOutput()
		if err != nil && tt.line != "check" {
			t.Errorf("dbbot %s: %v\n%s", tt.line, err, output)
		}

		text := strings.Join(strings.Fields(string(output)), " ")
		for _, want := range tt.want {
			if !strings.Contains(text, want) {
				t.Errorf("dbbot %s prints\n%s\nwant %q", tt.line, output, want)
			}
		}
	}
}
