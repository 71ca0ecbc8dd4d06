package worldtest

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func (c *Conversation) removeMigrationFile(path string) {
	c.T.Helper()
	if err := os.Remove(filepath.Join(c.World.Shop.Dir, path)); err != nil {
		c.T.Fatal(err)
	}
}

// forgetBaselineSQL empties a baseline that a background check has recorded, but not that of a request.
const forgetBaselineSQL = `DO $$ BEGIN
	UPDATE dbbot_migrations.steps SET objects = NULL WHERE request = 0 AND coalesce(objects ->> 'request', '0') = '0';
	EXCEPTION WHEN undefined_table THEN END $$`

// ExecInShop lets conversations prepare their tables, without a message about drift in the next minute.
func (c *Conversation) ExecInShop(sql string) {
	c.T.Helper()
	statements := []string{sql}
	verb, _, _ := strings.Cut(sql, " ")
	if slices.Contains([]string{"CREATE", "ALTER", "DROP", "GRANT", "REVOKE"}, verb) {
		statements = []string{forgetBaselineSQL, sql, forgetBaselineSQL}
	}
	clustertest.Exec(c.T, c.World.Shop.URL, statements...)
}

func (c *Conversation) RepeatInShop(times, sql string) {
	c.T.Helper()
	n, err := strconv.Atoi(times)
	if err != nil {
		c.T.Fatal(err)
	}
	clustertest.Exec(c.T, c.World.Shop.URL, slices.Repeat([]string{sql}, n)...)
}

// expectShopValue expects one value from a query in the shop's database.
func (c *Conversation) expectShopValue(want, sql string) {
	c.T.Helper()
	var got *string
	err := clustertest.Connect(c.T, c.World.Shop.URL).QueryRow(context.Background(),
		"SELECT ("+sql+")::text").Scan(&got)
	if err != nil {
		c.T.Fatalf("%s\n%v", c.Line, err)
	}
	if got == nil {
		got = new(string)
	}
	if text := cmp.Or(*got, "nothing"); text != want {
		c.T.Errorf("%s\nresult = %s, want %s", c.Line, text, want)
	}
}

// AddQueryShop creates a shop with backups and a role for queries.
func (w *World) AddQueryShop(t *testing.T, databases programtest.Databases) {
	t.Helper()
	w.File, w.Shop = findConfig("query.yml"), programtest.NewPrismaShop(t, databases)
	w.Shop.BackupURL, w.Shop.Store = databases.BackupURL(w.Shop.Database), t.TempDir()
	role := "dbbot_query_" + w.Shop.Database // the grants to other names would count as drift
	login := " LOGIN PASSWORD '" + clustertest.SCRAMVerifier(programtest.Password) + "'"
	clustertest.Exec(t, databases.Server.URL("postgres"), "CREATE ROLE "+role+login)
	w.Shop.QueryURL = clustertest.URLForRole(t, w.Shop.URL, role, programtest.Password)
}
