package lint

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/pg/catalog"
)

var triggerExamples = []ruleExample{{
	rule:     SideEffectsRule,
	reported: []string{"UPDATE stamped SET note = 'none' WHERE note IS NULL"},
	accepted: []string{"UPDATE small SET note = 'none' WHERE note IS NULL", "DELETE FROM stamped WHERE total = 0"},
}}

func addTouchTrigger(table schema.Table) schema.Table {
	table.Triggers = []catalog.ActiveTrigger{{Name: "touch", Events: []string{"UPDATE"}}}
	return table
}

func TestWithoutCopyTheFiredTriggersAreNamed(t *testing.T) {
	const fill, disable = "UPDATE small SET note = 'x' WHERE note IS NULL;", "ALTER TABLE small DISABLE TRIGGER "
	for _, c := range []struct {
		sql, want string
		level     Level
	}{
		{fill, "the trigger touch.", Warning},
		{"UPDATE small SET total = 1 WHERE total IS NULL", "the triggers priced, touch.", Warning},
		{"DELETE FROM small WHERE total = 1", "the trigger archive.", Warning},
		{"WITH filled AS (" + strings.TrimSuffix(fill, ";") + ") SELECT 1", "the trigger touch.", Warning},
		{"UPDATE small SET note = 'x' WHERE id = 7", "the trigger touch.", Note},
		{disable + "touch; ALTER TABLE small ENABLE TRIGGER USER;" + fill, "the trigger touch.", Warning},
		{disable + "archive;" + fill, "the trigger touch.", Warning},

		{sql: disable + "touch;" + fill},
		{sql: disable + "USER;" + fill},
		{sql: "DROP TRIGGER touch ON public.small;" + fill},
		{sql: "SET LOCAL session_replication_role = replica;" + fill},
		{sql: "ALTER TABLE small ADD points int DEFAULT 1"},
	} {
		facts := sampleFacts()
		small := facts.Tables["public.small"]
		small.Indexes = facts.Tables["public.big"].Indexes[:1] // the primary key
		small.Triggers = []catalog.ActiveTrigger{
			{Name: "archive", Events: []string{"DELETE"}},
			{Name: "priced", Events: []string{"UPDATE"}, Columns: []string{"total"}},
			{Name: "touch", Events: []string{"INSERT", "UPDATE"}},
		}
		facts.Tables["public.small"] = small

		found := findingsOfRule(SideEffectsRule, Check([]ParsedStep{parseStep(c.sql)}, facts))

		if WorstUnallowedLevel(found) != c.level || c.level != "" && !strings.HasSuffix(found[0].Message, c.want) {
			t.Errorf("%s: got\n%s\nwant %q as a %s", c.sql, formatFindings(found), c.want, c.level)
		}
	}
}
