package losses

import (
	"testing"

	"github.com/dbbot/dbbot/ops/loss"
)

func TestApprovedSQLExplainsOnlyWhatItCanRemove(t *testing.T) {
	for sql, want := range map[string]loss.Approved{
		"ALTER TABLE a ADD note text; CREATE INDEX ON a (note)":       {},
		"UPDATE a SET note = 'TRUNCATE a' WHERE id = 7":               {},
		"BEGIN; ALTER TABLE a DROP note; COMMIT":                      {},
		"ALTER TABLE a RENAME b TO c":                                 {},
		"ALTER TABLE a RENAME CONSTRAINT b TO c":                      {},
		"ALTER INDEX a RENAME TO b":                                   {},
		"ALTER TABLE a RENAME TO b":                                   {Rows: true},
		"ALTER SCHEMA a RENAME TO b":                                  {Rows: true},
		"TRUNCATE a CASCADE":                                          {Rows: true},
		"DELETE FROM a":                                               {Rows: true},
		"DROP TABLE a, b":                                             {Rows: true},
		"DROP SCHEMA old CASCADE":                                     {Rows: true},
		"ALTER TABLE a DETACH PARTITION b":                            {Rows: true},
		"WITH d AS (DELETE FROM a RETURNING *) INSERT INTO b TABLE d": {Rows: true},
		"REVOKE UPDATE ON a FROM app":                                 {Privileges: true},
		"CALL clean_up()":                                             unknownEffect,
		"SELECT clean_up()":                                           unknownEffect,
	} {
		if got := judgeSQL([]byte(sql)); got != want {
			t.Errorf("%s: got %+v, want %+v", sql, got, want)
		}
	}
}
