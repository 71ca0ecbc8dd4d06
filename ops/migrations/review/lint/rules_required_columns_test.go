package lint

import (
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
)

func TestColumnThatWasRequiredBeforeBreaksNoInsert(t *testing.T) {
	const history = "CREATE TABLE tags (id int, name text NOT NULL, color text NOT NULL DEFAULT 'red')"
	const add = "ALTER TABLE tags ADD IF NOT EXISTS "

	for sql, want := range map[string]bool{
		add + "name text; ALTER TABLE tags ALTER name SET NOT NULL":                            false,
		add + "name text, ALTER name SET NOT NULL":                                             false,
		add + "color text; ALTER TABLE tags ALTER color SET NOT NULL":                          false,
		add + "color text; ALTER TABLE tags ALTER color DROP DEFAULT":                          true,
		add + "icon text; UPDATE tags SET icon = ''; ALTER TABLE tags ALTER icon SET NOT NULL": true,
	} {
		findings := CheckHistory([]ParsedStep{parseStep(history)}, [][]ParsedStep{{parseStep(sql)}}, schema.FolderFacts(false))
		got := slices.ContainsFunc(findings, func(f Finding) bool { return strings.Contains(f.Message, "is NOT NULL and has no default") })
		if got != want {
			t.Errorf("%s: got %+v, want a warning about INSERTs: %t", sql, findings, want)
		}
	}
}
