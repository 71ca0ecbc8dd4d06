package check

import (
	"context"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestCheckNamesServerOfVerification(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := clustertest.NewDatabase(t)
	machine := scratchserver.NewMachine(true)
	defer func() { testkit.FailOnError(t, machine.Close()) }()

	for _, tt := range []struct {
		machine  *scratchserver.Machine
		rights   string
		diskSize int64
		want     string
	}{
		{machine, "NOCREATEDB", 0, "OK: by a test restore on a temporary PostgreSQL"},
		{nil, "CREATEDB", 1 << 40, "OK: by a test restore on the live server"},
		{nil, "CREATEDB", 0, "warning: backups are only read"},
		{nil, "NOCREATEDB", 1 << 40, "critical: backups are only read"},
	} {
		_, restoreURL := clustertest.NewRole(t, url, "restorer", tt.rights)
		d := config.Database{
			Name: "shop", URL: ops.Secret(url), RestoreURL: ops.Secret(restoreURL), DiskSize: tt.diskSize,
			Backup: &config.Backup{Store: "file://" + t.TempDir()},
		}
		checker := installationChecker{config.Config{Databases: []config.Database{d}}}

		got := formatFindings(collectFindings(t, func(ctx context.Context, report checkReport) {
			checker.checkCanTakeBackups(ctx, report, d, tt.machine)
		}))

		hasReason := strings.Contains(got, "no temporary server: temporary_server is false")
		isCriticalAsWanted := strings.Contains(got, "critical") == strings.Contains(tt.want, "critical")
		if !strings.Contains(got, tt.want) || hasReason != (tt.machine == nil) || !isCriticalAsWanted {
			t.Errorf("want %q, and a reason only for the live server:\n%s", tt.want, got)
		}
	}
}

func TestCheckNamesServerOfRehearsals(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	url := ops.Secret(clustertest.NewDatabase(t))
	machine := scratchserver.NewMachine(true)
	defer func() { testkit.FailOnError(t, machine.Close()) }()

	for _, tt := range []struct {
		machine  *scratchserver.Machine
		rehearse config.Rehearsal
		want     string
	}{
		{machine, config.RehearseSchema, "OK: on a temporary PostgreSQL"},
		{nil, config.RehearseSchema, "note: no temporary server: temporary_server is false"},
		{machine, config.RehearseByDefault, "OK: on a temporary PostgreSQL"},
		{nil, config.RehearseByDefault, "note: impossible, so no plan is tried"},
		{machine, config.RehearseNever, "note: off, so no plan is tried"},
	} {
		migrations := &config.Migrations{Tool: "prisma", Rehearse: tt.rehearse}
		d := config.Database{Name: "shop", URL: url, Migrations: migrations}
		checker := installationChecker{config.Config{Databases: []config.Database{d}}}

		got := formatFindings(collectFindings(t, func(ctx context.Context, report checkReport) {
			checker.checkRehearsalServer(ctx, report, d, tt.machine)
		}))

		if !strings.Contains(got, tt.want) || (got == "") != (tt.want == "") {
			t.Errorf("findings = %q, want %q", got, tt.want)
		}
	}
}
