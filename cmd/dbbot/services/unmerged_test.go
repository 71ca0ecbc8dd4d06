package services

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/apply"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/rehearse"
	"github.com/dbbot/dbbot/ops/migrations/runner"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func TestUnmergedFilesMeetLiveServerOnlyWithoutTemporaryServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE app CREATEDB", "CREATE EXTENSION xml2",
		"CREATE DATABASE spare OWNER app")
	url := ops.Secret(server.OwnerURL())
	spareURL := ops.Secret(strings.Replace(server.OwnerURL(), "/shop", "/spare", 1))
	steps := []apply.PreparedStep{migrations.PrepareStatement("CREATE VIEW x AS SELECT xml_valid('')")}

	for _, tt := range []struct {
		origin              review.Origin
		usesTemporaryServer bool
		rehearsalURL        ops.Secret
		wantReason          string
	}{
		{review.Unmerged, true, "", "xml2"},
		{review.Unmerged, true, spareURL, "rehearsal_url is on the server of shop."},
		{review.Unmerged, false, "", ""},
		{review.Merged, true, "", ""},
		{review.MergedWithoutRows, true, "", ""},
	} {
		rehearser := rehearse.New(slog.New(slog.DiscardHandler))
		rehearser.Machine = scratchserver.NewMachine(tt.usesTemporaryServer)
		options := rehearse.Options{Alias: "shop", URL: url, ScratchServerURL: tt.rehearsalURL}
		database := runner.Database{URL: url, Tool: planner.GolangMigrate, Rehearsal: &options}
		session := runner.New(map[string]runner.Database{"shop": database}, rehearser, nil).NewSession("shop")

		request := review.Request{Steps: steps, Database: session, CanRehearse: true, Origin: tt.origin}
		result, err := review.Run(t.Context(), request)
		session.Close()
		rehearser.Close()
		testkit.FailOnError(t, err)
		testkit.FailOnError(t, rehearser.Machine.Close())

		reason := result.Gaps.Find(gap.Skipped).String()
		if (result.Rehearsal.Copy.Place == rehearse.LiveServer) != (tt.wantReason == "") ||
			!strings.Contains(reason, tt.wantReason) {
			t.Errorf("%+v: rehearsed on %q, and not tried because of %q", tt, result.Rehearsal.Copy.Server, reason)
		}
	}
}

func TestDefaultRehearsesOnlyOnTemporaryServer(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartOwn(t)
	clustertest.Exec(t, server.SuperuserURL(), "ALTER ROLE app CREATEDB", "CREATE EXTENSION xml2")
	d := config.Database{
		Name:       "shop",
		URL:        ops.Secret(server.OwnerURL()),
		RestoreURL: ops.Secret(clustertest.NewDatabase(t)), // on another server
		Migrations: &config.Migrations{Tool: planner.GolangMigrate},
	}

	for _, tt := range []struct {
		sql                 string
		usesTemporaryServer bool
		wantReason          string
	}{
		{"CREATE TABLE x (id int)", true, ""},
		{"CREATE TABLE x (id int)", false, "temporary_server is false"},
		{"CREATE VIEW x AS SELECT xml_valid('')", true, "xml2"},
	} {
		rehearser := rehearse.New(slog.New(slog.DiscardHandler))
		rehearser.Machine = scratchserver.NewMachine(tt.usesTemporaryServer)
		session := NewMigrations(config.Config{Databases: []config.Database{d}}, rehearser, nil, nil).NewSession("shop")

		steps := []apply.PreparedStep{migrations.PrepareStatement(tt.sql)}
		request := review.Request{Steps: steps, Database: session, CanRehearse: true, Origin: review.Merged}
		result, err := review.Run(t.Context(), request)
		session.Close()
		rehearser.Close()
		testkit.FailOnError(t, err)
		testkit.FailOnError(t, rehearser.Machine.Close())

		isWanted := tt.wantReason == ""
		if result.HasPassedRehearsal() != isWanted ||
			(result.Rehearsal.Copy.Place == rehearse.TemporaryServer) != isWanted {
			t.Errorf("%+v: rehearsed on %q", tt, result.Rehearsal.Copy.Server)
		}
		if reason := result.Gaps.Find(gap.Skipped).String(); !strings.Contains(reason, tt.wantReason) {
			t.Errorf("%+v: not tried because of %q", tt, reason)
		}
	}
}
