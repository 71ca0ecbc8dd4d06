package compare

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestOldColumnNameInStringOfTriggerIsReported(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")

	const (
		schemaFormat = `
			CREATE TABLE cards (id int PRIMARY KEY, pin text);
			CREATE FUNCTION watch() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN PERFORM %s; RETURN NEW; END $$;
			CREATE TRIGGER watch BEFORE UPDATE ON cards FOR EACH ROW EXECUTE FUNCTION watch(%s)`
		rename = "ALTER TABLE cards RENAME pin TO code"
		drop   = "ALTER TABLE cards DROP pin"
	)
	for _, tt := range []struct {
		expression, argument, migration string
		want                            bool
	}{
		{"jsonb_populate_record(NEW, jsonb_build_object('pin', 1))", "", rename, true},
		{"to_jsonb(NEW) - 'pin'", "", rename, true},
		{"to_jsonb(NEW) ->> 'pin'", "", drop, true},
		{"to_jsonb(NEW) ->> TG_ARGV[0]", "pin", drop, true},

		{"to_jsonb(NEW) - 'pin'", "", drop, false},
		{"to_jsonb(NEW) - 'pin' - 'code'", "", rename, false},
		{"'pinned' /* 'pin' */", "", rename, false},
		{"to_jsonb(NEW) ->> 'pin'", "", rename + "; DROP TRIGGER watch ON cards", false},
		{"jsonb_build_object('pin', NEW.pin)", "", rename, false}, // its error is reported
	} {
		schemaSQL := fmt.Sprintf(schemaFormat, tt.expression, tt.argument)
		got := formatMessages(compareMigration(t, owner, Application{}, schemaSQL, tt.migration).Findings)
		if strings.Contains(got, "A trigger on cards still names pin in a string.") != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}
