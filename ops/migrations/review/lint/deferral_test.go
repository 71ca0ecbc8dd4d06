package lint_test

import (
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
	"github.com/dbbot/dbbot/ops/migrations/review/livefacts"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const deferralSchemaSQL = `CREATE TABLE teams (id int PRIMARY KEY);
	CREATE TABLE users (
		id int PRIMARY KEY,
		number int GENERATED ALWAYS AS IDENTITY,
		name text NOT NULL,
		plan text NOT NULL DEFAULT 'free',
		fax text,
		phone text CHECK (phone IS NOT NULL),
		team int CONSTRAINT team_key REFERENCES teams ON DELETE SET NULL);
	CREATE UNIQUE INDEX fax_key ON users (fax);
	CREATE INDEX by_name ON users (name);
	CREATE TABLE likes (author int NOT NULL CONSTRAINT author_key REFERENCES users ON DELETE CASCADE);
	CREATE TABLE posts (author int CONSTRAINT author_key REFERENCES users ON DELETE RESTRICT)`

// filesByNeed is about the last file of each text. The sign | separates files.
var filesByNeed = map[breaking.NeedKind][]string{
	"": {
		"BEGIN; SET lock_timeout = 1000; ALTER TABLE users DROP fax, DROP plan, DROP number; COMMIT",
		"DROP INDEX fax_key, by_name; ALTER TABLE users DROP fax",
		"ALTER TABLE users DROP CONSTRAINT team_key; ALTER TABLE users DROP team; DROP TABLE teams",
		"ALTER TABLE likes DROP CONSTRAINT author_key; DROP TABLE likes",
		"ALTER TABLE likes DISABLE ROW LEVEL SECURITY; DROP POLICY own ON likes; DROP TABLE likes CASCADE",
		"ALTER TABLE users ALTER name DROP NOT NULL | ALTER TABLE users DROP name",
		"ALTER TABLE posts DROP CONSTRAINT author_key | DROP TABLE posts",
		"DROP VIEW totals; DROP FUNCTION add_up(); DROP TYPE mood",
	},
	breaking.NeedsNewName:     {"ALTER TABLE users RENAME fax TO telefax", "ALTER TABLE users RENAME TO people"},
	breaking.NeedsOtherChange: {"ALTER TABLE users DROP fax, ADD telefax text", "DELETE FROM likes", "DROP"},
	breaking.NeedsNoValue: {
		"ALTER TABLE users DROP name",
		"ALTER TABLE users ALTER plan DROP DEFAULT | ALTER TABLE users DROP plan",
	},
	breaking.NeedsNoRestriction: {
		"DROP INDEX fax_key",
		"ALTER TABLE users DROP CONSTRAINT team_key, DROP fax",
		"ALTER TABLE users DROP phone",
		"DROP TRIGGER guard ON public.users",
		"DROP TABLE posts",
		"DROP TABLE teams CASCADE",
	},
}

func TestOnlyDropsThatNewCodeDoesNotNeedCanFollowTheRelease(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, deferralSchemaSQL)

	conn, err := apply.Open(t.Context(), apply.Options{URL: ops.Secret(url), Tool: planner.Prisma})
	testkit.FailOnError(t, err)
	defer conn.Close()
	facts, err := livefacts.NewReader(conn).ReadFacts(t.Context(), nil)
	testkit.FailOnError(t, err)

	parse := func(sql string) script.Script { return script.Parse([]byte(sql)) }
	for want, texts := range filesByNeed {
		for _, text := range texts {
			needs := breaking.ListNeeds(facts, ops.Map(strings.Split(text, "|"), parse), nil)
			if got := needs[len(needs)-1]; got.Kind != want {
				t.Errorf("%s: got %+v, want %q", text, got, want)
			}
		}
	}
}
