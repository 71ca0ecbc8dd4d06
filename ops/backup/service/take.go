package service

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func (s *Service) dumpOptions(ctx context.Context, database string, origin Origin) (dump.Options, error) {
	d, o, err := s.openStore(ctx, database)
	if len(d.Recipients) == 0 && d.Identity != "" && len(backup.PublicKeys(d.Identity)) == 0 {
		return dump.Options{}, &ops.Error{
			Message: "The key for backups is not valid, so dbbot cannot encrypt this backup.",
			Hint:    "Use the whole line of age-keygen that begins with AGE-SECRET-KEY.",
		}
	}
	if origin.By == backup.ByMigration { // it must be able to undo any migration
		d.WithoutRows = nil
	}
	return dump.Options{
		WithoutRows: d.WithoutRows,

		URL: d.BackupURL, OwnerURLs: []ops.Secret{d.OwnerURL, d.RestoreURL}, Database: d.Name, Environment: d.Environment,
		Store: o.store, Catalogue: o.Catalogue, Recipients: d.Recipients, ParallelSessions: d.DumpSessions,
		History: d.History,
		By:      origin.By, Why: origin.Why, Request: origin.Request, RequestedAt: origin.RequestedAt,
	}, err
}

// Preflight checks whether a backup can be taken, and reports all obstacles at once: the cause of its error is
// dump.Faults.
func (s *Service) Preflight(ctx context.Context, database string) (dump.Preview, error) {
	options, err := s.dumpOptions(ctx, database, Origin{})
	if err != nil {
		return dump.Preview{}, err
	}
	preview, err := dump.Preflight(ctx, options)
	backups, _, _ := s.List(ctx, database) // dump.Preflight has reported the same error
	if warning := s.DescribeLowSpace(ctx, database, backups); warning != "" {
		preview.Notes = append(preview.Notes, warning)
	}
	return preview, markRetryableIfUnreachable(err)
}

// ReadLiveTables counts the rows of the live database, for a comparison with a backup.
func (s *Service) ReadLiveTables(ctx context.Context, database string) ([]backup.LiveTable, error) {
	options, err := s.dumpOptions(ctx, database, Origin{})
	if err != nil {
		return nil, err
	}
	return dump.ReadLiveTables(ctx, options)
}

// TakeBackup takes a backup. If ctx ends before that, nothing remains in the store.
func (s *Service) TakeBackup(ctx context.Context, database string, origin Origin, progress ops.Progress) (backup.Manifest, error) {
	options, err := s.dumpOptions(ctx, database, origin)
	if err != nil {
		return backup.Manifest{}, err
	}
	manifest, err := dump.TakeBackup(ctx, options, progress)
	if err == nil {
		// An error is harmless: Prune repeats this step, and deletes nothing if it fails.
		_ = s.keepBackupsWithLostRows(ctx, database)
	}
	return manifest, err
}

// ErrOtherDatabase means that a backup is not from the database that people approved. It is kept, but not verified.
var ErrOtherDatabase = errors.New("the backup is from another database than the approved one")

// TakeAndVerify takes a backup and verifies it as configured. It returns an error if the verification finds a problem. With an
// error, taken shows how far it got: it has no ID without a backup, and no LastVerification without a result.
func (s *Service) TakeAndVerify(ctx context.Context, database string, origin Origin, progress ops.Progress) (taken backup.Backup, _ error) {
	manifest, err := s.TakeBackup(ctx, database, origin, progress)
	if err != nil {
		return taken, err
	}
	taken.Manifest = manifest

	source := approval.DatabaseIdentity{System: manifest.Server.SystemID, Database: manifest.Server.DatabaseName}
	if origin.ApprovedDatabase != nil && *origin.ApprovedDatabase != source {
		return taken, ErrOtherDatabase
	}

	backups, _, err := s.List(ctx, database)
	if err != nil {
		return taken, err
	}
	config := s.databases[database]
	canDecrypt := config.Identity != "" || len(manifest.Recipients) == 0
	method := backup.ChooseVerifyMethod(config.VerifyPolicy, backups, canDecrypt, time.Now())
	verification, err := s.VerifyAndRecord(ctx, database, manifest.ID, method, origin, progress)
	if dump.IsConnectionLost(err) && ctx.Err() == nil {
		return taken, fmt.Errorf("%w (%w)", err, ops.ErrUnavailable)
	}
	if err != nil {
		return taken, err
	}

	taken.LastVerification = &verification
	if taken.FailedVerification() {
		return taken, &ops.Error{
			Message: fmt.Sprintf("The required backup %s failed verification: %s", manifest.ID, verification.Problems[0]),
			Hint:    "Details: /db backup show " + string(manifest.ID),
		}
	}
	return taken, nil
}

// RemoveOrphanedBackupParts removes the remains of backups whose process died: sessions in the database and unfinished files in
// the store. It returns a description of each.
func (s *Service) RemoveOrphanedBackupParts(ctx context.Context, database string) ([]string, error) {
	o, err := s.dumpOptions(ctx, database, Origin{})
	if err != nil {
		return nil, err
	}
	return dump.RemoveOrphanedBackupParts(ctx, o)
}

// CleanUpOrphanedJob removes the remains of a job whose process died: in the database, in the store, and on the server
// for restores. It returns a description of each.
func (s *Service) CleanUpOrphanedJob(ctx context.Context, database string, origin Origin) ([]string, error) {
	removed, removeError := s.RemoveOrphanedBackupParts(ctx, database)
	run, err := s.CleanUpAndFindRestoreOutcome(ctx, database, origin)
	return append(removed, run.Repairs...), markRetryableIfUnreachable(errors.Join(removeError, err))
}

// CleanUpOrphanedRestores removes the scratch databases of orphaned restores, verifications and rehearsals with rows.
func (s *Service) CleanUpOrphanedRestores(ctx context.Context, database string) (repairs []string, _ error) {
	d, configured := s.databases[database]
	if !configured {
		return nil, nil
	}
	repairs, err := dbserver.CleanUpOrphanedRestores(ctx, d.RestoreURL)
	for _, url := range []ops.Secret{d.ReplaceURL, d.RehearsalURL} {
		if url != "" {
			others, otherErr := dbserver.CleanUpOrphanedRestores(ctx, url)
			repairs, err = append(repairs, others...), errors.Join(err, otherErr)
		}
	}
	return repairs, err
}

// ErrNotRecorded means that a backup was verified, but the result could not be stored beside it.
var ErrNotRecorded = errors.New("the result of the verification could not be stored")

// VerifyAndRecord checks whether a backup can be restored, and stores the result beside it. If the error is ErrNotRecorded, the
// returned verification is valid all the same.
func (s *Service) VerifyAndRecord(
	ctx context.Context, database string, id backup.ID, method backup.VerifyMethod, origin Origin, progress ops.Progress,
) (v backup.Verification, err error) {
	leased, err := s.leaseBackup(ctx, database, id, backup.VerifierPrefix+readerName(origin))
	if err != nil {
		return v, err
	}
	defer leased.release()
	v, err = s.verifyOnChosenServer(ctx, database, leased.Source, method, origin, progress)
	if err != nil {
		return v, err
	}
	v.Notes = append(leased.notes, v.Notes...)
	v.ProvenKeys, _ = s.listProvenPublicKeys(ctx, database) // if this fails, dbbot check asks for the missing keys again
	if omitted := leased.Backup.WithoutRows; len(omitted) > 0 {
		v.Notes = append(v.Notes, strings.TrimSpace(omitted.Describe()+" "+omitted.DescribeViews()))
	}
	contents := leased.Backup.Contents
	if uncounted := contents.DescribeUncountedTables(); uncounted != "" {
		v.Notes = append(v.Notes, uncounted+" dbbot did not compare them.")
	}
	// A restore has shown which of the excluded rows the extensions bring back.
	if excluded := contents.DescribeExcludedExtensionRows(); excluded != "" && v.Method != backup.VerifyByRestoring {
		v.Notes = append(v.Notes, excluded)
	}
	err = s.withStore(ctx, database, func(o storeCatalogue) error { return o.RecordVerificationUnlessWeaker(ctx, id, v) })
	if err != nil {
		return v, fmt.Errorf("%w: %w", ErrNotRecorded, err)
	}
	return v, nil
}
