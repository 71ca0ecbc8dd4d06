package rows_test

import (
	"testing"

	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/rows"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

// TestRunCommandParsesTypedSQLOrRefusesIt checks which call dbbot makes of typed SQL, or which answer it gives at once.
func TestRunCommandParsesTypedSQLOrRefusesIt(t *testing.T) {
	rules := policy.Policy{Entries: []policy.Entry{{Environments: []string{"*"}, Run: policy.StatementKinds{"upkeep", "rows", "rights", "schema"}}}}
	c := AllCommands(rows.Tools{Statements: stubStatementRunner{}, Policy: rules})
	for line, want := range map[string]string{
		"run ```UPDATE users\nSET active = false -- they left\nWHERE id = 3;``` orders": "run ```UPDATE users\nSET active = false -- they left\nWHERE id = 3``` orders",
		"run delete from carts where id = 4 orders -- ordered twice":                    `run delete from carts where id = 4 orders`,
		"run vacuum analyze users on orders":                                            `run vacuum analyze users orders`,
		`run "UPDATE users SET note = 'x' WHERE id = 3" orders`:                         `run UPDATE users SET note = 'x' WHERE id = 3 orders`,
		`run “INSERT INTO users SELECT * FROM carts” orders -- typo`:                    `run INSERT INTO users SELECT * FROM carts orders`,
		`run "orders" delete from carts where id = 4`:                                   `run delete from carts where id = 4 orders`,
		"run alter role app set jit = on orders":                                        `run alter role app set jit = on orders`,
		"run select setval('users_id_seq', max(id)) from users orders":                  `run select setval('users_id_seq', max(id)) from users orders`,
		"run update users set active = false limit 10 orders": `This is not valid SQL: syntax error at or near "limit" (line 1). ` +
			`Names with capital letters need quotation marks: /db run DELETE FROM "User" WHERE id = 17 orders`,
		"run delete from carts where id = 4 orders - ordered twice":         `run delete from carts where id = 4 orders`,
		"run delete from carts where id = 4 orders—ordered twice":           `run delete from carts where id = 4 orders`,
		"run update carts set n = n - 1 where note = 'a — b' orders --typo": "run ```update carts set n = n - 1 where note = 'a — b'``` orders",
		"run BEGIN; UPDATE a SET n = 1; DELETE FROM b; COMMIT; orders":      "run BEGIN; UPDATE a SET n = 1; DELETE FROM b; COMMIT orders",
		"run UPDATE a SET n = 1; VACUUM a orders":                           "Only INSERT, UPDATE and DELETE can run together in one request. Request each other statement on its own, or put them into a migration: /db help migrate up.",

		"run update carts set n = orders - 1 where id = 3 orders":          `run update carts set n = orders - 1 where id = 3 orders`,
		"run `delete from carts where id = 4` on orders - ordered twice":   `run delete from carts where id = 4 orders`,
		"run delete from carts where id = 4 on production - ordered twice": `Databases in production: orders. Did you mean /db run delete from carts where id = 4 orders?`,
		"run orders delete from carts where id = 4 - ordered twice": `This is not valid SQL: syntax error at or near "twice" (line 1). ` +
			`Put the reason after two dashes. Did you mean /db run delete from carts where id = 4 orders?`,
		"run orders update carts set n = total - discount wher id = 3": `This is not valid SQL: syntax error at or near "wher" (line 1). ` +
			`Names with capital letters need quotation marks: /db run DELETE FROM "User" WHERE id = 17 orders`,
		"run select pg_terminate_backend(12345) orders": "dbbot does not run this: it cannot be undone, or affects the whole server. Use /db terminate 12345 orders.",
		"run alter role bob password 'hunter22' orders": "Your message contains a password or key and is stored. Nothing was run. Change that password or key. " +
			`Set passwords with \password in psql, which sends only a hash.`,
		"run explain update users set x = 1 orders": "This statement only reads, and /db run is for changes. To see rows, use /db query with one SELECT. To see how PostgreSQL would run it, use /db explain.",
	} {
		bound, err := c.ParseLine(line)
		got := command.FormatCall(bound.Call)
		if err != nil {
			got = ops.ErrorMessageWithHint(err, "")
		}
		if got != want {
			t.Errorf("%s\ngot  %s\nwant %s", line, got, want)
		}
	}
}
