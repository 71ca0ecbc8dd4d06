package services

import (
	"slices"
	"testing"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestReviewReportsChangesOfTheConfiguredHistory(t *testing.T) {
	t.Parallel()
	url := clustertest.NewDatabase(t)
	clustertest.Exec(t, url, "CREATE TABLE versions (version bigint PRIMARY KEY, dirty boolean NOT NULL)",
		"CREATE SCHEMA wiki CREATE TABLE versions (id int)")
	database := runner.Database{URL: ops.Secret(url), Tool: planner.GolangMigrate, Table: "versions"}
	session := runner.New(map[string]runner.Database{"orders": database}, nil, nil).NewSession("orders")
	defer session.Close()

	for sql, want := range map[string]bool{"TRUNCATE versions": true, "TRUNCATE wiki.versions": false} {
		steps := []apply.PreparedStep{migrations.PrepareStatement(sql)}
		result, err := review.Run(t.Context(), review.Request{Steps: steps, Database: session})

		got := slices.ContainsFunc(result.Findings, func(f lint.Finding) bool { return f.Rule == "tools-own-table" })
		if err != nil || got != want {
			t.Errorf("%s: findings = %+v, %v; want one about the history: %t", sql, result.Findings, err, want)
		}
	}
}
