package rds

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/amazon"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/testkit/emulator"
	"github.com/dbbot/dbbot/ops/text/hostvar"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

var (
	requestedAt   = time.Date(2026, 12, 19, 14, 0, 0, 0, time.UTC)
	temporaryName = restorepoint.TemporaryCopyName(7, requestedAt)
	retainedName  = restorepoint.RetainedCopyName(9, requestedAt)
)

func anHourAgo() restorepoint.Point {
	return restorepoint.Point{At: time.Now().Add(-time.Hour).UTC().Truncate(time.Second)}
}

// Amazon makes restored servers public by default. A copy is not public, but after a restore in place the new server has the settings of
// the live one.
func TestRDSTemporaryCopiesAreNeverPubliclyAccessible(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		aurora     bool
		with, back []string // * marks a public server
	}{
		"an instance": {false, []string{"orders*", temporaryName}, []string{retainedName + "*", temporaryName, "orders*"}},
		"a cluster":   {true, []string{"orders", "orders-1*", temporaryName, temporaryName + "-1"}, []string{retainedName, "orders-1*", temporaryName, temporaryName + "-1", "orders", "orders-9-20261219-140000*"}},
	} {
		r := newEmulator(tt.aurora, 7)
		s := newTestServer(t, r)
		if err := s.CreateCopy(t.Context(), anHourAgo(), temporaryName, ignoreProgress); err != nil || !slices.Equal(r.ServerNames(), tt.with) {
			t.Errorf("%s: got %v, servers %q, want %q", name, err, r.ServerNames(), tt.with)
		}
		if err := s.RestoreInPlace(t.Context(), anHourAgo(), retainedName, ignoreProgress); err != nil ||
			!slices.Equal(r.ServerNames(), tt.back) {
			t.Errorf("%s: got %v, servers %q, want %q", name, err, r.ServerNames(), tt.back)
		}
	}
}

// A copy has the storage performance of the live database. DeleteCopy leaves nothing of it, because every part costs as much as the live
// one.
func TestRDSCopyInheritsStorageSettingsAndIsDeletedCompletely(t *testing.T) {
	t.Parallel()
	r := newEmulator(false, 7)
	err := newTestServer(t, r).CreateCopy(t.Context(), anHourAgo(), temporaryName, ignoreProgress)
	hasStorage := r.CreationParameter(temporaryName, "Iops") == "16000" && r.CreationParameter(temporaryName, "MaxAllocatedStorage") == "1000"
	hasLog := r.CreationParameter(temporaryName, "EnableCloudwatchLogsExports.member.1") == "postgresql"
	if err != nil || !hasStorage || !hasLog || r.CreationParameter(temporaryName, "CACertificateIdentifier") == "" {
		t.Errorf("error = %v, want a copy with the live server's storage, log exports and certificate", err)
	}
	r = newEmulator(true, 7)
	s := newTestServer(t, r)
	if err := errors.Join(s.CreateCopy(t.Context(), anHourAgo(), temporaryName, ignoreProgress), s.DeleteCopy(t.Context(), temporaryName)); err != nil {
		t.Fatal(err)
	}
	if past, err := s.ReadHistory(t.Context()); err != nil || past.HasCopy(temporaryName) || len(r.ServerNames()) != 2 {
		t.Errorf("servers = %q, %v, want only the live cluster and its instance", r.ServerNames(), err)
	}
}

// If the process dies before the names change, the new server remains as a temporary copy and is not public.
func TestInterruptedRDSRestoreLeavesPrivateTemporaryCopy(t *testing.T) {
	t.Parallel()
	for _, aurora := range []bool{false, true} {
		r := newEmulator(aurora, 7)
		s := newTestServer(t, r)
		ctx, cancel := context.WithCancel(t.Context())
		err := s.RestoreInPlace(ctx, anHourAgo(), retainedName, callAtPhase(t, "restoring at Amazon", func() {
			if past, err := s.ReadHistory(t.Context()); err != nil || !past.IsCopyBeingCreated(restorepoint.TemporaryCopyName(9, requestedAt)) {
				t.Errorf("copies during the restore = %+v, %v, want one being created", past.Copies, err)
			}
		}))
		if err != nil {
			t.Fatal(err)
		}
		r = newEmulator(aurora, 7)
		s = newTestServer(t, r)
		err = s.RestoreInPlace(ctx, anHourAgo(), retainedName, callAtPhase(t, "marking", cancel))
		prepared := restorepoint.TemporaryCopyName(9, requestedAt)
		if err == nil || !slices.Contains(r.ServerNames(), prepared) ||
			strings.Contains(strings.Join(r.ServerNames(), " "), "look-9-20261219-140000-1*") {
			t.Errorf("got %v, servers %q, want an error and a private temporary copy", err, r.ServerNames())
		}
		past, err := s.ReadHistory(t.Context())
		if err != nil || past.HasCopy(retainedName) || past.NoRestoreReason != "" || !past.HasCopy(prepared) {
			t.Errorf("history = %+v, %v, want only the temporary copy, and restores possible", past, err)
		}
		if err := s.DeleteCopy(t.Context(), prepared); err != nil {
			t.Error(err)
		}
	}
}

// Each step happens once, even if every answer is lost.
func TestRDSRestoreRunsOnceDespiteLostAnswers(t *testing.T) {
	t.Parallel()
	for _, aurora := range []bool{false, true} {
		r := newEmulator(aurora, 7)
		for range 12 {
			r.InjectFaults(emulator.InjectedFault{Method: emulator.AnyChange, LosesAnswer: true})
		}
		point := anHourAgo()
		err := newTestServer(t, r).RestoreInPlace(t.Context(), point, retainedName, ignoreProgress)
		isRestored := r.DataMoment("orders").Equal(point.At) && r.DataMoment(retainedName).IsZero()
		if err != nil || !isRestored || r.CountRequests(emulator.AnyCreateOrDelete) != 1 {
			t.Errorf("got %v, servers %q, data of %s, want one restore to %s",
				err, r.ServerNames(), r.DataMoment("orders"), point.At)
		}
	}
}

// callAtPhase returns a ProgressFunc that calls a function once, when the restore reaches a phase.
func callAtPhase(t *testing.T, phase string, call func()) restorepoint.ProgressFunc {
	t.Cleanup(func() {
		if call != nil {
			t.Errorf("the phase %q was not reported, want it once", phase)
		}
	})
	return func(progress string) {
		if strings.HasPrefix(progress, phase) && call != nil {
			call()
			call = nil
		}
	}
}

const (
	renameOldPhase = "renaming the live server"
	renameNewPhase = "giving its name"
)

// If the process dies while no server has the live name, another process can finish the restore.
func TestResumedRDSRestoreFinishesInterruptedRename(t *testing.T) {
	t.Parallel()
	for _, aurora := range []bool{false, true} {
		r, point := newEmulator(aurora, 7), anHourAgo()
		s := newTestServer(t, r)
		if err := s.ResumeRestore(t.Context()); err != nil || r.CountRequests(emulator.AnyChange) != 0 {
			t.Errorf("ResumeRestore without a restore = %v, want no error and no change", err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		err := s.RestoreInPlace(ctx, point, retainedName, callAtPhase(t, renameOldPhase, cancel))
		if !errors.Is(err, ops.ErrOutcomeUnclear) {
			t.Fatalf("error = %v, want ErrOutcomeUnclear", err)
		}
		past, err := s.ReadHistory(t.Context())
		isBlocked := past.NoRestoreReason != "" && past.NoCopyReason != "" && past.NewPointKind == restorepoint.NoPoint
		if err != nil || !past.HasCopy(retainedName) || !isBlocked || !strings.HasSuffix(past.Scope, " orders") {
			t.Errorf("history halfway = %+v, %v, want the retained copy and all changes blocked", past, err)
		}
		if err := s.DeleteCopy(t.Context(), restorepoint.TemporaryCopyName(9, requestedAt)); err == nil {
			t.Error("DeleteCopy of the future live server succeeded, want an error")
		}
		for range 10 {
			if err := s.ResumeRestore(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if !r.DataMoment("orders").Equal(point.At) || !r.DataMoment(retainedName).IsZero() {
			t.Errorf("servers = %q, data of %s, want data of %s", r.ServerNames(), r.DataMoment("orders"), point.At)
		}
		if past, err = s.ReadHistory(t.Context()); err != nil || past.NoRestoreReason != "" || !past.HasCopy(retainedName) ||
			past.Copies[0].NoDeleteReason == "" {
			t.Errorf("history afterwards = %+v, %v, want a protected retained copy, and restores possible", past, err)
		}
	}
}

// If Amazon refuses to give the live name to the new server, the old server gets it back.
func TestRefusedRDSRenameGivesOldServerItsNameBack(t *testing.T) {
	t.Parallel()
	r := newEmulator(false, 7)
	refuse := func() {
		r.InjectFaults(emulator.InjectedFault{Method: "ModifyDBInstance", Status: http.StatusConflict})
	}
	err := newTestServer(t, r).RestoreInPlace(t.Context(), anHourAgo(), retainedName, callAtPhase(t, renameOldPhase, refuse))
	if err == nil || !strings.HasPrefix(err.Error(), "Nothing was restored") || !r.DataMoment("orders").IsZero() ||
		r.DataMoment(restorepoint.TemporaryCopyName(9, requestedAt)).IsZero() {
		t.Errorf("got %v, servers %q, want nothing restored and the old server live", err, r.ServerNames())
	}
	r = newEmulator(false, 7)
	err = newTestServer(t, r).RestoreInPlace(t.Context(), anHourAgo(), retainedName,
		callAtPhase(t, renameOldPhase, func() { r.DeniedAction = "ModifyDBInstance" }))
	if !errors.Is(err, ops.ErrOutcomeUnclear) || !strings.Contains(err.Error(), "is called "+retainedName+" now") {
		t.Errorf("got %v, servers %q, want ErrOutcomeUnclear with the retained name", err, r.ServerNames())
	}
}

// dbbot notices missing rights before it changes the live server.
func TestMissingIAMRightIsReportedBeforeLiveServerChanges(t *testing.T) {
	t.Parallel()
	for _, action := range []string{"DescribeDBInstances", "DescribeDBSnapshots", "RestoreDBInstanceToPointInTime", "ModifyDBInstance", "AddTagsToResource"} {
		r := newEmulator(false, 7)
		r.DeniedAction = action
		err := newTestServer(t, r).RestoreInPlace(t.Context(), anHourAgo(), retainedName, ignoreProgress)
		refusal, ok := errors.AsType[*ops.Error](err)
		if !ok || !strings.Contains(refusal.Message, "rds:"+action+" is missing") || strings.Contains(refusal.MessageWithHint(), "123456789012") {
			t.Errorf("%s: error = %v, want the missing right, without the account id", action, err)
		}
		if !strings.HasPrefix(r.ServerNames()[0], "orders") {
			t.Errorf("%s: servers = %q, want orders unchanged", action, r.ServerNames())
		}
	}
}

func TestAmazonRefusalsAreExplained(t *testing.T) {
	t.Parallel()
	for wantText, change := range map[string]func(*Server, *emulator.RDS){
		"does not accept the secret": func(_ *Server, r *emulator.RDS) { r.Key = "another" },
		"has no instance or cluster": func(s *Server, _ *emulator.RDS) { s.config.Identifier = "nobody" },
		"while it is stopped":        func(_ *Server, r *emulator.RDS) { r.Stopped = true },
		"dbbot has no credentials": func(s *Server, _ *emulator.RDS) {
			s.service.SignRequest = func(r *http.Request, body []byte) error {
				return amazon.SignRequest(credentials.NewStaticV4("", "", ""), r, body, "rds", "")
			}
		},
		"received too many requests": func(_ *Server, r *emulator.RDS) {
			for range 3 {
				r.InjectFaults(emulator.InjectedFault{Method: "DescribeDBInstances", Status: http.StatusTooManyRequests})
			}
		},
	} {
		r := newEmulator(false, 7)
		s := newTestServer(t, r)
		change(s, r)
		past, err := s.ReadHistory(t.Context())
		if text := past.NoRestoreReason + ops.ErrorMessageWithHint(err, ""); !strings.Contains(text, wantText) ||
			strings.Contains(text, emulator.UnrequestedSecret) {
			t.Errorf("got %q, want %q and no secret", text, wantText)
		}
	}
}

// If the configuration names an instance instead of its cluster, dbbot refuses a restore, because that instance would keep the present
// data.
func TestRDSRestoreIsRefusedForSingleInstanceOfCluster(t *testing.T) {
	t.Parallel()
	r := newEmulator(true, 7)
	s := newTestServer(t, r)
	s.config.Identifier = "orders-1"
	past, err := s.ReadHistory(t.Context())
	if err != nil || past.Scope != "the cluster orders" || !strings.Contains(past.NoRestoreReason, "connects to one instance of") ||
		past.NoCopyReason != "" {
		t.Errorf("history = %+v, %v, want the restore refused for one instance of a cluster", past, err)
	}
	s.config.Identifier, s.config.UsedHost = "orders", "orders-1.c1.rds.amazonaws.com"
	if past, err := s.ReadHistory(t.Context()); err != nil || !strings.Contains(past.NoRestoreReason, "connects to one instance of") {
		t.Errorf("history = %+v, %v, want the restore refused for one instance of a cluster", past, err)
	}
}

func TestRDSRestoreHistoryReturnsRetentionAndOutageWarnings(t *testing.T) {
	t.Parallel()
	r := newEmulator(false, 7)
	r.AllowsIAMLogin, r.HasManagedPassword = true, true
	past, err := newTestServer(t, r).ReadHistory(t.Context())
	if err != nil || !strings.Contains(past.OutageWarning, "db-LIVE") ||
		!strings.Contains(past.OutageWarning, "Secrets Manager stores") ||
		!strings.Contains(past.OutageWarning, "with IAM login are then locked out") {
		t.Errorf("warning = %q, %v, want the resource id, Secrets Manager and IAM login", past.OutageWarning, err)
	}
	past, err = newTestServer(t, newEmulator(false, 7)).ReadHistory(t.Context())
	hasAutomaticPoint := len(past.Points) == 1 && past.Points[0].IsAutomatic
	if err != nil || past.Scope != "the instance orders" || past.NewPointKind != restorepoint.TimePoint || !hasAutomaticPoint ||
		past.Finding(hostvar.Advisor{}).Severity != ops.OK {
		t.Errorf("history = %+v, %v, want OK with time points and one automatic snapshot", past, err)
	}
	past, err = newTestServer(t, newEmulator(false, 0)).ReadHistory(t.Context())
	if err != nil || past.NewPointKind != restorepoint.SnapshotPoint || !past.EarliestMoment.IsZero() ||
		past.Finding(hostvar.Advisor{}).Severity != ops.Critical {
		t.Errorf("history without backups = %+v, %v, want critical, with snapshots only", past, err)
	}
	tooOld := restorepoint.Point{At: time.Now().Add(-48 * time.Hour)}
	if err := newTestServer(t, newEmulator(false, 1)).CreateCopy(t.Context(), tooOld, temporaryName, ignoreProgress); err == nil ||
		!strings.Contains(err.Error(), "keeps no data from") {
		t.Errorf("error = %v, want that the moment is too old", err)
	}
}

func TestRDSLogParserReturnsOnlyErrorLines(t *testing.T) {
	t.Parallel()
	lines, firstEntryAt := parseLog("2026-12-20 14:05:01 UTC::@:[123]:LOG:  checkpoint starting: time\n" +
		"2026-12-20 14:05:02 UTC:10.0.0.7(54321):shop@orders:[4711]:ERROR:  column \"note\" does not exist at character 8\n" +
		"2026-12-20 14:05:02 UTC:10.0.0.7(54321):shop@orders:[4711]:STATEMENT:  SELECT note\n\tFROM orders -- ERROR:  no\n" +
		"2026-12-20 14:05:02 UTC:10.0.0.8(1234):dbbot@orders:[4712]:ERROR:  permission denied for table pg_authid\n" +
		"2026-12-20 14:05:02 UTC:10.0.0.8(1234):dbbot@orders:[4712]:STATEMENT:  SELECT /* dbbot */ 1 FROM pg_authid\n" +
		"2026-12-20 14:05:03 UTC:::1(54321):shop@orders:[4711]:LOG:  it said ERROR:  no\n" +
		"2026-12-20 14:05:04 UTC:[local]:rdsadmin@rdsadmin:[12]:FATAL:  too many\r\nanything\n")
	if len(lines) != 2 || lines[0].Database != "orders" || lines[0].Severity != "ERROR" ||
		!strings.HasPrefix(lines[0].Message, "column") || lines[1].Severity != "FATAL" || lines[1].Message != "too many" ||
		!firstEntryAt.Equal(time.Date(2026, 12, 20, 14, 5, 1, 0, time.UTC)) {
		t.Errorf("got %+v, %s, want the ERROR and the FATAL, and the time of the first entry", lines, firstEntryAt)
	}
}

func TestCopyKeepsPortAndStorageType(t *testing.T) {
	t.Parallel()
	for isAurora, wantStorage := range map[bool]string{false: "gp3", true: "aurora-iopt1"} {
		r := newEmulator(isAurora, 7)
		if err := newTestServer(t, r).CreateCopy(t.Context(), anHourAgo(), temporaryName, ignoreProgress); err != nil {
			t.Fatal(err)
		}

		port, storage := r.CreationParameter(temporaryName, "Port"), r.CreationParameter(temporaryName, "StorageType")
		if port != "5433" || storage != wantStorage {
			t.Errorf("Aurora %t: got port %q and storage %q, want 5433 and %s", isAurora, port, storage, wantStorage)
		}
	}
}
