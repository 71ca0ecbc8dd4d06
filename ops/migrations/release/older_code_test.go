package release

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/migrations/planner"
)

const shopSQL = `CREATE TABLE users (id int PRIMARY KEY, email text UNIQUE, age int CHECK (age > 0));
	CREATE TABLE carts (id int, owner int REFERENCES users, code text, state text NOT NULL DEFAULT 'new');
	CREATE UNIQUE INDEX by_code ON carts (code);
	CREATE INDEX by_state ON carts (state);
	CREATE VIEW open_carts AS SELECT id, code FROM carts;`

// newRevertFacts returns a commit that reverts 2_change, which followed shopSQL. With a repair, the commit has the file
// again, and the repair has run too.
func newRevertFacts(change, repair string) Facts {
	var all []planner.Migration
	var history planner.History
	for i, name := range []string{"1_shop", "2_change", "3_repair"} {
		sql := []byte([]string{shopSQL, change, repair}[i])
		if len(sql) == 0 {
			break
		}

		file := &planner.File{SQL: sql, Sum: fmt.Sprintf("%x", sha256.Sum256(sql))}
		all = append(all, planner.Migration{Name: name, Up: file})
		history.Rows = append(history.Rows, planner.HistoryRow{Name: name, Checksum: file.Sum, Finished: &time.Time{}})
	}

	facts := Facts{
		Commit:   "1",
		Files:    planner.MigrationSet{Tool: planner.Prisma, Migrations: all[:1]},
		Released: &planner.MigrationSet{Tool: planner.Prisma, Migrations: all[:2]},
	}
	if repair != "" {
		facts.Files.Migrations = all
		facts.RestoredAlone = all[1:2]
	}
	facts.Status = facts.Files.CompareWith(history)
	return facts
}

const (
	addTag      = "ALTER TABLE carts ADD tag int;"
	dropDefault = "ALTER TABLE carts ALTER state DROP DEFAULT;"
	narrowView  = "DROP VIEW open_carts; CREATE VIEW open_carts AS SELECT id FROM carts;"
)

// changesByEffect has migrations by a part of the reason for which their revert waits.
var changesByEffect = map[string][]string{
	"": {
		addTag + "ALTER TABLE carts ADD FOREIGN KEY (tag) REFERENCES users",
		addTag + "CREATE UNIQUE INDEX ON carts (owner, tag)",
		addTag + "CREATE UNIQUE INDEX i ON carts (tag); ALTER TABLE carts ADD CONSTRAINT k UNIQUE USING INDEX i",
		addTag + "DO $$ BEGIN ALTER TABLE carts ADD UNIQUE (tag); EXCEPTION WHEN duplicate_object THEN END $$",
		addTag + "ALTER TABLE carts DROP CONSTRAINT IF EXISTS one_tag, ADD CONSTRAINT one_tag UNIQUE (tag)",
		"ALTER TABLE carts ADD tag int DEFAULT 1; ALTER TABLE carts ALTER tag DROP DEFAULT",
		dropDefault + "ALTER TABLE carts ALTER state SET DEFAULT 'open'",
		"DROP INDEX by_state",
		"DROP INDEX IF EXISTS by_owner; CREATE INDEX by_owner ON carts (owner)",
		"DROP INDEX by_code; ALTER TABLE carts ADD UNIQUE (code)",
		"ALTER TABLE users DROP CONSTRAINT users_age_check",
		"ALTER TABLE carts ALTER state DROP NOT NULL",
		"CREATE OR REPLACE VIEW open_carts AS SELECT id, code, state FROM carts",
		"DROP TABLE IF EXISTS tags; CREATE TABLE tags (id int); ALTER TABLE tags ADD UNIQUE (id)",
		"CREATE TABLE tags (id int PRIMARY KEY); ALTER TABLE tags DROP CONSTRAINT tags_pkey",
	},
	"rely on the key": {
		"DROP INDEX CONCURRENTLY IF EXISTS public.by_code",
		"DROP INDEX by_code; CREATE INDEX by_code ON carts (code)",
		"DROP INDEX by_code; CREATE UNIQUE INDEX by_code ON carts (code) WHERE state = 'new'",
		addTag + "DROP INDEX by_code; CREATE UNIQUE INDEX by_code ON carts (code, tag)",
		"ALTER TABLE users DROP CONSTRAINT users_email_key",
		"ALTER TABLE users DROP CONSTRAINT users_pkey CASCADE",
		"ALTER TABLE carts DROP CONSTRAINT carts_owner_fkey",
	},
	"cannot tell whether that was a key": {
		"DROP INDEX by_hand", "DROP INDEX other.by_state", "ALTER TABLE carts DROP CONSTRAINT IF EXISTS by_hand",
	},
	"the default of carts.state": {
		dropDefault,
		"ALTER TABLE carts ALTER state SET DEFAULT NULL",
		"ALTER TABLE carts ALTER state SET DEFAULT 'open';" + dropDefault,
		"ALTER TABLE carts ALTER state DROP IDENTITY IF EXISTS",
	},
	"may use the view open_carts": {
		narrowView + "DROP VIEW open_carts",
		"CREATE OR REPLACE VIEW open_carts AS SELECT id, code FROM carts; DROP VIEW open_carts",
	},
	"other columns of": {
		narrowView,
		"DROP VIEW IF EXISTS open_carts CASCADE; CREATE MATERIALIZED VIEW open_carts AS SELECT 1",
		"CREATE VIEW v AS SELECT 1; DROP VIEW open_carts; ALTER VIEW v RENAME TO open_carts",
		"DROP TABLE IF EXISTS users CASCADE; CREATE TABLE users (id int)",
	},
	"rows to carts that PostgreSQL refuses": {
		"ALTER TABLE carts ADD CONSTRAINT c CHECK (id > 0)",
		"CREATE UNIQUE INDEX ON carts (state)",
		addTag + "ALTER TABLE carts ADD UNIQUE NULLS NOT DISTINCT (tag)",
		addTag + "ALTER TABLE carts ADD PRIMARY KEY (tag)",
		addTag + "ALTER TABLE carts ADD CHECK (tag IS NOT NULL)",
		addTag + "ALTER TABLE carts ADD UNIQUE (id), ADD UNIQUE (tag)",
		addTag + "ALTER TABLE carts ADD UNIQUE (tag), ALTER tag SET DEFAULT 0",
		addTag + "ALTER TABLE carts ADD FOREIGN KEY (id, tag) REFERENCES tags MATCH FULL",
		addTag + "CREATE UNIQUE INDEX ON carts (coalesce(tag, 0))",
		addTag + "CREATE UNIQUE INDEX ON carts (id) WHERE tag IS NULL",
		addTag + "ALTER TABLE carts ADD UNIQUE (tag), DROP id; ALTER TABLE carts RENAME tag TO id",
		"ALTER TABLE carts DROP id, ADD id int, ADD UNIQUE (id)",
	},
}

func TestRevertWithoutRecordIsJudgedByItsText(t *testing.T) {
	for want, changes := range changesByEffect {
		for _, change := range changes {
			got := Decide(newRevertFacts(change, ""))
			if got.IsHeld() != (want != "") || !strings.Contains(got.Effect, want) {
				t.Errorf("%s: got %q, %q, want %q", change, got.Hold, got.Effect, want)
			}
		}
	}
}

func TestRestoredFileWaitsUntilMigrationUndoesIt(t *testing.T) {
	for change, repair := range map[string]string{
		"DROP INDEX by_code": "ALTER TABLE carts ADD UNIQUE (code)",
		"DROP INDEX by_hand": "CREATE UNIQUE INDEX by_hand ON carts (id)",
		dropDefault:          "ALTER TABLE carts ALTER state SET DEFAULT 'new'",
		narrowView:           "CREATE OR REPLACE VIEW open_carts AS SELECT id, code FROM carts",

		"DROP VIEW open_carts":                      "CREATE VIEW open_carts AS SELECT id, code FROM carts",
		"ALTER TABLE carts ADD UNIQUE (id)":         "ALTER TABLE carts DROP CONSTRAINT carts_id_key",
		"ALTER TABLE carts ALTER code SET NOT NULL": "ALTER TABLE carts ALTER code DROP NOT NULL",
		"ALTER TABLE carts ALTER id TYPE text":      "ALTER TABLE carts ALTER id TYPE int USING id::int",
		"ALTER TABLE carts ADD n int NOT NULL":      "ALTER TABLE carts DROP n",
		"ALTER TABLE carts RENAME TO baskets":       "ALTER TABLE baskets RENAME TO carts",
		"ALTER TYPE size RENAME VALUE 's' TO 'xs'":  "ALTER TYPE size RENAME VALUE 'xs' TO 's'",
	} {
		if got := Decide(newRevertFacts(change, repair)); got.IsHeld() {
			t.Errorf("%s, undone: got %+v, want no hold", change, got)
		}
		if got := Decide(newRevertFacts(change, "ALTER TABLE users ADD city text")); !got.AreFilesRestored {
			t.Errorf("%s, and another change: got %+v, want a hold", change, got)
		}
	}
}

func TestRestoredFileThatDbbotCannotReadWaitsDespiteNewMigration(t *testing.T) {
	const dynamic = "DO $$ BEGIN EXECUTE 'ALTER TABLE carts DROP ' || 'code'; END $$"

	got := Decide(newRevertFacts(dynamic, "ALTER TABLE users ADD city text"))

	if got.Hold != RevertedMigration {
		t.Errorf("hold = %q, want %q", got.Hold, RevertedMigration)
	}
	if got.Next != MergeFixOrAccept {
		t.Errorf("next step = %q, want that a person decides", got.Next)
	}
}
