package lint

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/breaking"
)

func TestFindChangesListsNetEffectOfMigrations(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name string
		sql  []string // a file each
		want string
	}{
		{"harmless", []string{"CREATE TABLE gifts (id int); ALTER TABLE orders ADD COLUMN gift text; CREATE INDEX ON orders (gift)"}, ""},
		{"a column", []string{"ALTER TABLE orders DROP COLUMN note, DROP COLUMN IF EXISTS total"}, "1 dropped orders.note; 1 dropped orders.total"},
		{"in another schema, in capitals", []string{`ALTER TABLE billing."Bills" DROP "dueDate"`}, "1 dropped billing.Bills.dueDate"},
		{"public goes without saying", []string{"ALTER TABLE public.orders DROP note"}, "1 dropped orders.note"},
		{"and is there again", []string{"ALTER TABLE orders DROP COLUMN note", "ALTER TABLE orders ADD COLUMN note text"}, ""},
		{"a column that came and went", []string{"ALTER TABLE orders ADD x int NOT NULL", "ALTER TABLE orders DROP x"}, ""},
		{"tables", []string{"DROP TABLE carts, billing.bills CASCADE"}, "1 dropped the table billing.bills; 1 dropped the table carts"},
		{"a table of the steps' own", []string{"CREATE TABLE a (x int NOT NULL); ALTER TABLE a DROP x; DROP TABLE a"}, ""},
		{"a renamed column", []string{"ALTER TABLE orders RENAME note TO remark"}, "1 renamed orders.note to remark"},
		{"renamed, then dropped", []string{"ALTER TABLE orders RENAME note TO remark", "ALTER TABLE orders DROP remark"}, "2 dropped orders.note"},
		{"renamed and back", []string{"ALTER TABLE orders RENAME note TO remark; ALTER TABLE orders RENAME remark TO note"}, ""},
		{"a renamed table, and its column", []string{"ALTER TABLE orders RENAME TO purchases; ALTER TABLE purchases DROP note"}, "1 renamed the table orders to purchases; 1 dropped orders.note"},
		{"a view under the old name", []string{"ALTER TABLE orders RENAME TO purchases; CREATE VIEW orders AS SELECT * FROM purchases"}, ""},
		{"moved", []string{"ALTER TABLE orders SET SCHEMA shop"}, "1 renamed the table orders to shop.orders"},
		{"must be filled", []string{"ALTER TABLE orders ADD state text NOT NULL"}, "1 required orders.state"},
		{"fills itself", []string{"ALTER TABLE orders ADD a int NOT NULL DEFAULT 1, ADD b int GENERATED ALWAYS AS IDENTITY, ADD c bigserial NOT NULL"}, ""},
		{"as Prisma does it", []string{"ALTER TABLE orders ADD a int NOT NULL DEFAULT 1", "ALTER TABLE orders ALTER a DROP DEFAULT"}, "2 required orders.a"},
		{"filled, then demanded", []string{"ALTER TABLE orders ADD a int; UPDATE orders SET a = 1; ALTER TABLE orders ALTER a SET NOT NULL"}, "1 required orders.a"},
		{
			"a table that exists hides nothing",
			[]string{"ALTER TABLE orders DROP note", "CREATE TABLE IF NOT EXISTS orders (id int)"},
			"1 dropped orders.note",
		},
		{"a helper table", []string{"DROP TABLE IF EXISTS ids; CREATE TABLE ids (id int); DROP TABLE ids"}, ""},
		{"a type", []string{"ALTER TABLE orders ALTER total TYPE int"}, "1 retyped orders.total to int"},
		{
			"other things",
			[]string{"DROP FUNCTION total(int); DROP TYPE mood; ALTER TYPE size RENAME VALUE 's' TO 'small'; DROP INDEX i; DROP SEQUENCE q"},
			"1 dropped the function total; 1 dropped the type mood; 1 renamed the value s of size to small; 1 dropped the sequence q",
		},
		{"a block", []string{"DO $$ BEGIN ALTER TABLE orders DROP note; EXCEPTION WHEN undefined_column THEN null; END $$"}, "1 dropped orders.note"},
		{"what cannot be read", []string{"DO $$ BEGIN EXECUTE 'DROP TABLE ' || 'x'; END $$", "ALTER TABEL x", "SELECT 1"}, "unread 1, 2"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			var steps []breaking.AppliedFile
			for i, sql := range tt.sql {
				steps = append(steps, breaking.AppliedFile{Name: fmt.Sprint(i + 1), SQL: []byte(sql)})
			}
			all, unread := breaking.FindChanges(steps)
			var descriptions []string
			for _, b := range all {
				one := b.Migration + " " + string(b.Kind) + " " + b.Object
				if b.NewValue != "" {
					one += " to " + b.NewValue
				}
				descriptions = append(descriptions, one)
			}
			if len(unread) > 0 {
				descriptions = append(descriptions, "unread "+strings.Join(unread, ", "))
			}
			if got := strings.Join(descriptions, "; "); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}

func TestChangeDescriptionNamesObjectAndMigration(t *testing.T) {
	t.Parallel()
	all, _ := breaking.FindChanges([]breaking.AppliedFile{
		{Name: "20261201_drop_note", SQL: []byte("ALTER TABLE orders DROP COLUMN note")},
	})
	if len(all) != 1 || all[0].String() != "This code may use orders.note, which 20261201_drop_note dropped." || !all[0].BreaksOlderCode() {
		t.Errorf("got %v, want one change that breaks older code, as a sentence", all)
	}
}
