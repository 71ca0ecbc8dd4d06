package main

import (
	"bytes"
	"cmp"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestLintRehearsalReportsRowsThatViolateNewConstraint(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	databases := programtest.TakeDatabases(t)
	shop := programtest.NewShop(t, databases)
	shop.RehearsalURL = clustertest.Start(t, nil).URL("postgres")
	env := func(name string) (string, bool) {
		unused := map[string]string{
			"DBBOT_AUDIT_KEY": strings.Repeat("only for tests. ", 4), "DBBOT_STATE_URL": shop.URL,
			"REDIS_URL": "redis://127.0.0.1", "REPORTING_URL": databases.ReaderURL("reporting"),
		}
		value := cmp.Or(shop.Variable(name), unused[name])
		return value, value != ""
	}
	cfg, err := config.Load("endtoend/testdata/rehearse.yml", env, config.Need{})
	if err != nil {
		t.Fatal(err)
	}
	clustertest.Exec(t, shop.URL, "INSERT INTO products (sku, name, price) VALUES ('a', 'Lamp', 4), ('b', 'Bowl', 4), ('c', 'Chair', 4)")
	backups := services.NewBackups(cfg)
	defer backups.Close()
	if _, err := backups.TakeAndVerify(t.Context(), "shop", service.Origin{By: "terminal"}, func(string, int64, int64) {}); err != nil {
		t.Fatal(err)
	}
	shop.WriteFile(t, "000004_gift_notes.up.sql", "ALTER TABLE products ADD CHECK (price > 5);")
	for database, want := range map[string]string{
		"shop": "3 rows of products break it.", "orders": "does not set rehearse: rows for orders",
	} {
		var out bytes.Buffer
		code := programtest.Program.Run(t.Context(), []string{"lint", "--all", "--config", "endtoend/testdata/rehearse.yml", "--rehearse", database, shop.Dir}, env, &out, &out)
		if code == 0 || !strings.Contains(out.String(), want) {
			t.Errorf("%s: exit %d, want a failure with %q:\n%s", database, code, want, &out)
		}
	}
}
