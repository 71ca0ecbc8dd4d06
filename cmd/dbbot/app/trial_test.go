package app

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestPlanNeedsOnlyTheApplicationsFolderAndWritesNothing(t *testing.T) {
	shop := programtest.NewPrismaShop(t, programtest.TakeDatabases(t))
	const objectsSQL = "SELECT concat((SELECT count(*) FROM pg_class), ' ', (SELECT count(*) FROM pg_namespace))"
	url := strings.TrimSuffix(shop.URL, programtest.PrismaParameters)
	before := clustertest.QueryText(t, url, objectsSQL)

	variables := []string{"DATABASE_URL", "export POSTGRES_URL", "DIRECT_URL", "POSTGRES_PRISMA_URL"}
	questions := []string{"migrate plan", "Migrate Plan", "pending migrations", "migrate history"}
	for i, tt := range []struct {
		files []string
		code  int
		want  []string
	}{
		{[]string{"db/migrations/1_notes.up.sql"}, 0, []string{"CREATE TABLE notes", "For a rehearsal", "db/migrations"}},
		{[]string{"packages/db/prisma/migrations/20260101000000_notes/migration.sql"}, 0, []string{"CREATE TABLE notes"}},
		{[]string{"a/migrations/1_notes.up.sql", "b/migrations/1_notes.up.sql"}, 2, []string{"a/migrations", "in one of them"}},
		{nil, 2, []string{"in your application's folder"}},
	} {
		t.Chdir(t.TempDir())
		programtest.WriteFile(t, ".env", variables[i]+"=\""+shop.URL+"\"\r\n")
		for _, file := range tt.files {
			testkit.FailOnError(t, os.MkdirAll(filepath.Dir(file), 0o700))
			programtest.WriteFile(t, file, "CREATE TABLE notes (id bigint PRIMARY KEY);")
		}

		code, out, errs := programtest.Run(t, nil, strings.Fields("ask --env-file .env "+questions[i])...)
		for _, want := range tt.want {
			if code != tt.code || !strings.Contains(out+errs, want) {
				t.Errorf("%v: exit %d, want %d and %q:\n%s%s", tt.files, code, tt.code, want, errs, out)
			}
		}
	}

	if after := clustertest.QueryText(t, url, objectsSQL); after != before {
		t.Errorf("relations and schemas = %s, want %s as before", after, before)
	}
}

func TestTrialAvoidsPoolerButNeverChangesDatabase(t *testing.T) {
	for _, tt := range []struct{ url, direct, want string }{
		{"postgres://app:a@ep-one-pooler.eu.aws.neon.tech/shop", "", "@ep-one.eu.aws.neon.tech"},
		{"postgres://app:a@db.example.com:6432/shop", "postgres://app:a@db.example.com:5433/shop", ":5433/shop"},
		{"postgres://app:a@db.example.com:6432/shop", "postgres://app:a@db.example.com:5433/other", ":6432/shop"},
		{"postgres://app:a@localhost/shop", "postgres://app:a@db.example.com/shop", "@localhost"},
		{"postgres://app:a@localhost/shop?schema=sales", "", "schema=sales"},
	} {
		env := func(name string) (string, bool) {
			value := map[string]string{"DATABASE_URL": tt.url, "DIRECT_URL": tt.direct}[name]
			return value, value != ""
		}
		if got := findDirectURL(ops.Secret(tt.url), env).Reveal(); !strings.Contains(got, tt.want) {
			t.Errorf("%+v: address = %s", tt, got)
		}
	}
}
