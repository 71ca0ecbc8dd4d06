package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// harmfulFile is a migration, and what an earlier release said about it.
type harmfulFile struct {
	SQL      string       `yaml:"sql"`
	Verdict  ops.Severity `yaml:"verdict"`
	WillFail bool         `yaml:"will_fail"`
	Warning  string       `yaml:"warning"`
}

func TestHarmfulFilesKeepTheirWarningsWithEarlierConfiguration(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()

	var files []harmfulFile
	testkit.FailOnError(t, yaml.Unmarshal([]byte(readEarlierFile(t, "warnings.yml")), &files))
	variables := createEarlierShop(t)

	for _, file := range files {
		t.Run(file.SQL, func(t *testing.T) {
			plan := planWithEarlierConfiguration(t, variables, file.SQL)

			if plan.Severity < file.Verdict {
				t.Errorf("verdict = %s, want %s", plan.Severity, file.Verdict)
			}
			if strings.HasPrefix(plan.Headline, "Will fail") != file.WillFail {
				t.Errorf("headline = %q, want a predicted failure: %t", plan.Headline, file.WillFail)
			}
			if warnings := joinWarnings(plan); !strings.Contains(warnings, file.Warning) {
				t.Errorf("want %q, got\n%s", file.Warning, warnings)
			}
		})
	}

	const harmlessSQL = "UPDATE customers SET age = age + 1 WHERE id = 1; ALTER TABLE customers ALTER age TYPE int2;"
	if plan := planWithEarlierConfiguration(t, variables, harmlessSQL); plan.Severity != ops.OK {
		t.Errorf("a harmless file is %s, want OK:\n%s", plan.Severity, joinWarnings(plan))
	}
}

func readEarlierFile(t *testing.T, name string) string {
	t.Helper()

	text, err := os.ReadFile(filepath.Join("testdata", "cd844fc7", name))
	testkit.FailOnError(t, err)
	return string(text)
}

// createEarlierShop returns the variables of the configuration. The owner of the tables is no superuser.
func createEarlierShop(t *testing.T) map[string]string {
	t.Helper()

	adminURL := clustertest.NewDatabase(t)
	database := clustertest.QueryText(t, adminURL, "SELECT quote_ident(current_database())")
	owner, ownerURL := clustertest.NewRole(t, adminURL, "app", "CREATEDB CREATEROLE")
	_, monitorURL := clustertest.NewRole(t, adminURL, "monitor", "IN ROLE pg_monitor")

	clustertest.Exec(t, adminURL, "ALTER DATABASE "+database+" OWNER TO "+owner)
	clustertest.Exec(t, ownerURL, readEarlierFile(t, "shop.sql"))
	clustertest.Exec(t, adminURL, "UPDATE pg_class SET reltuples = 5e7, relpages = 5e5 WHERE relname = 'events'")

	return map[string]string{
		"SHOP_DATABASE_URL": monitorURL,
		"MIGRATE_URL":       ownerURL,
		"BACKUP_URL":        ownerURL,
		"RESTORE_URL":       ownerURL,
		"DBBOT_AUDIT_KEY":   strings.Repeat("a1b2c3d4", 8),
	}
}

func planWithEarlierConfiguration(t *testing.T, variables map[string]string, sql string) answer.Document {
	t.Helper()

	dir := t.TempDir()
	path := filepath.Join(dir, "dbbot.yml")
	programtest.WriteFile(t, path, strings.ReplaceAll(readEarlierFile(t, "dbbot.yml"), "/srv/shop", dir))
	programtest.WriteFile(t, filepath.Join(dir, "migrations", "1_change.up.sql"), sql)

	_, output, errorOutput := programtest.Run(t, variables, "ask", "-c", path, "--json", "migrate", "plan", "shop")

	var plan answer.Document
	if err := json.Unmarshal([]byte(output), &plan); err != nil {
		t.Fatalf("%v, want a plan:\n%s%s", err, output, errorOutput)
	}
	return plan
}

// joinWarnings omits the section about the file, because it also has the notes.
func joinWarnings(plan answer.Document) string {
	var lines []string
	for _, section := range plan.Sections {
		if section.Severity >= ops.Warning && section.ID != "migration" {
			lines = append(lines, section.Summary)
			lines = append(lines, section.Lines...)
		}
	}
	return strings.Join(lines, "\n")
}
