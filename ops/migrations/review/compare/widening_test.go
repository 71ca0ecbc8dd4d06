package compare

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit"
)

func TestRestrictionSaysWhetherItOnlyWidens(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	owner := connectAs(t, startServer(t), "app")
	application := workloadOf(`INSERT INTO a (kind, n, at, parent, share, price) VALUES ($1, $2, $3, $4, $5, $6)`)
	const schemaSQL = `CREATE DOMAIN percent AS int CHECK (VALUE <= 100); CREATE DOMAIN money2 AS numeric(10, 2);
		CREATE TABLE a (id serial PRIMARY KEY, at timestamp, share percent, price money2,
		kind varchar(9) CONSTRAINT kinds CHECK (kind IN ('x', 'y')), n int CONSTRAINT size CHECK (n BETWEEN 1 AND 5),
		parent int CONSTRAINT up REFERENCES a ON DELETE SET NULL)`

	for change, want := range map[string]bool{
		"DROP CONSTRAINT kinds, ADD CHECK (kind IN ('z', 'y', 'x'))":                  true,
		"DROP CONSTRAINT kinds, ADD CHECK (kind IN ('z', 'y'))":                       false,
		"DROP CONSTRAINT kinds, ADD CHECK (kind IN ('x', 'y') OR n = 1)":              true,
		"DROP CONSTRAINT kinds, ADD CHECK (kind IN ('x', 'y') AND n = 1)":             false,
		"DROP CONSTRAINT size, ADD CHECK (n BETWEEN 0 AND 9)":                         true,
		"DROP CONSTRAINT size, ADD CHECK (n BETWEEN 2 AND 9)":                         false,
		"DROP CONSTRAINT up, ADD FOREIGN KEY (parent) REFERENCES a ON DELETE CASCADE": true,
		"DROP CONSTRAINT up, ADD FOREIGN KEY (parent) REFERENCES a":                   false,
		"ADD FOREIGN KEY (n) REFERENCES a ON DELETE CASCADE":                          false,
		"ALTER at TYPE timestamptz":                                                   true,
		"ALTER at TYPE date":                                                          false,
		"ALTER share TYPE int":                                                        true,
		"ALTER share TYPE bigint":                                                     true,
		"ALTER share TYPE smallint":                                                   false,
		"ALTER price TYPE numeric":                                                    true,
		"ALTER price TYPE numeric(4, 2)":                                              false,
		"ALTER price TYPE percent":                                                    false,
	} {
		got := compareMigration(t, owner, application, schemaSQL, "ALTER TABLE a "+change).Restrictions
		if len(got) != 1 || got[0].OnlyWidens != want {
			t.Errorf("%s: got %+v, want one restriction that only widens: %t", change, got, want)
		}
	}
}
