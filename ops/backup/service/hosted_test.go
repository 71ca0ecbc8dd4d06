package service

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	"github.com/dbbot/dbbot/ops/testkit/hosted"
)

func newHostedService(t *testing.T, server hosted.Server) *Service {
	t.Helper()
	url := ops.Secret(server.OwnerURL())
	clustertest.Exec(t, url.Reveal(), "CREATE TABLE public.orders AS SELECT generate_series(1, 20) AS id")
	s := New(nil, Database{Name: "shop", StoreURL: "file://" + t.TempDir(), LiveURL: url, BackupURL: url, RestoreURL: url, VerifyPolicy: "each"})
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func TestSupabaseBackupIsRestoredUnlessFreePlanMayLackRoom(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	s := newHostedService(t, hosted.StartSupabase(t))
	taken, err := s.TakeAndVerify(t.Context(), "shop", Origin{}, ignoreProgress)
	if v := taken.LastVerification; err != nil || v.Method != backup.VerifyByRestoring || len(v.IncompleteObjects) > 0 {
		t.Fatalf("verification = %+v, %v; want a restore in which no object of the application differs", v, err)
	}

	source, target := restore.Source{Backup: taken}, s.restoreTarget("shop", Origin{})
	source.Store, _ = s.Store(t.Context(), "shop")
	source.Backup.Server.Bytes = 420e6
	for diskBytes, want := range map[int64]backup.VerifyMethod{0: backup.VerifyByReading, 2e9: backup.VerifyByReading, 8e9: backup.VerifyByRestoring} {
		target.ReadLiveSpace = func(context.Context) (usedBytes, limitBytes int64) { return 0, diskBytes }
		v, err := verify.Backup(t.Context(), source, target, backup.VerifyByRestoring, ignoreProgress)
		if err != nil || v.Method != want || strings.Contains(v.NotRestoredReason, "free plan") != (want == backup.VerifyByReading) {
			t.Errorf("disk of %d bytes: verification = %+v, %v; want the method %s", diskBytes, v, err, want)
		}
	}
}

func TestFullNeonBranchIsOnlyReadAndRefusesRestore(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	server := hosted.StartNeon(t)
	s := newHostedService(t, server)
	server.SetNeonLimit(t, 20)

	taken, err := s.TakeAndVerify(t.Context(), "shop", Origin{}, ignoreProgress)
	if v := taken.LastVerification; err != nil || v.Method != backup.VerifyByReading || v.NotRestoredReason == "" {
		t.Fatalf("verification = %+v, %v; want it only read, with the reason", v, err)
	}
	preview, err := s.PreviewRestore(t.Context(), "shop", taken.ID, Destination{Name: "copy"})
	if err != nil || len(preview.Faults) != 1 || !strings.Contains(preview.Faults[0], "0 bytes left") || !preview.LacksSpace {
		t.Errorf("faults of a restore = %q, %v; want that there is no room", preview.Faults, err)
	}

	backupPreview, err := s.Preflight(t.Context(), "shop")
	if err != nil {
		t.Fatal(err)
	}
	findings, err := s.CheckRestorability(t.Context(), "shop", backupPreview)
	isCritical := func(f ops.Finding) bool { return f.Severity == ops.Critical }
	if err != nil || findings[0].Severity != ops.Warning || !strings.Contains(findings[0].Summary, "0 bytes left") || slices.ContainsFunc(findings, isCritical) {
		t.Errorf("findings = %+v, %v; want a warning about the space, and nothing that keeps dbbot from starting", findings, err)
	}
}
