package script

import (
	"testing"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

func TestQuotedIdentifierIsAValidColumnName(t *testing.T) {
	for name, want := range map[string]string{
		"email": "email", "name": "name", "time": "time", "user": `"user"`, "createdAt": `"createdAt"`,
		"authorization": `"authorization"`, "left": `"left"`, "binary": `"binary"`, "like": `"like"`,
	} {
		got := sqltree.QuoteIdentifier(name)
		if _, err := pg.Parse("GRANT SELECT (" + got + ") ON orders TO reader"); err != nil || got != want {
			t.Errorf("%s: got %s, %v, want %s", name, got, err, want)
		}
	}
}
