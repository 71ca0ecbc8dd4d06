package service

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/dump"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// verifyOnChosenServer verifies a backup. If a temporary server fails, it continues as if there were none.
func (s *Service) verifyOnChosenServer(
	ctx context.Context, database string, source restore.Source, method backup.VerifyMethod, origin Origin,
	progress ops.Progress,
) (v backup.Verification, _ error) {
	if method != backup.VerifyByRestoring || source.LacksIdentity() {
		return verify.Backup(ctx, source, s.restoreTarget(database, origin), method, progress)
	}

	verifyOn := func(ctx context.Context, choice scratchserver.Choice) (err error) {
		v, err = verify.Backup(ctx, source, s.newVerifyTarget(database, origin, choice), method, progress)
		if v.NotRestoredReason != "" && choice.Obstacle != nil {
			reason := DescribeObstacle(choice.Obstacle)
			v.NotRestoredReason += " " + reason
			v.Notes = append(v.Notes, reason)
		}
		if v.NotRestoredReason == "" {
			choice.LogFallback(s.Log, "verification", database)
		}
		return err
	}

	started := time.Now()
	need := s.newVerifyNeed(ctx, database, source.Backup.Manifest)
	need.IsInBackground = true
	err := s.useVerifyServer(ctx, database, source.Backup.Manifest, need, verifyOn)

	hasServerFailed := errors.Is(err, verify.ErrTemporaryServer) || errors.Is(err, scratchserver.ErrDiskFull)
	if hasServerFailed && ctx.Err() == nil {
		failure := "The test restore failed there. " + ops.ErrorMessageWithHint(err, "")
		obstacle := &scratchserver.Obstacle{Message: failure, Cause: err}
		err = verifyOn(ctx, scratchserver.Choice{Kind: scratchserver.Live, Obstacle: obstacle})
		if v.NotRestoredReason == "" {
			v.Notes = append(v.Notes, DescribeObstacle(obstacle))
		}
	}
	v.Took = time.Since(started)
	return v, err
}

// useVerifyServer calls work with the server that tests the most. If only an extension keeps a backup from the
// temporary server, and the live one cannot restore it, the temporary one tests it without that extension.
func (s *Service) useVerifyServer(
	ctx context.Context, database string, m backup.Manifest, need scratchserver.Need,
	work func(context.Context, scratchserver.Choice) error,
) error {
	var gap *scratchserver.Obstacle
	err := s.Machine.Use(ctx, need, func(ctx context.Context, choice scratchserver.Choice) error {
		if choice.Obstacle.IsOfExtension() && !s.canVerifyOn(ctx, database, m, choice) {
			gap = choice.Obstacle
			return nil
		}
		return work(ctx, choice)
	})
	if gap == nil {
		return err
	}

	need.Extensions = ops.Map(need.Extensions, func(e scratchserver.Extension) scratchserver.Extension {
		e.IsRequired = false
		return e
	})
	return s.Machine.Use(ctx, need, func(ctx context.Context, choice scratchserver.Choice) error {
		choice.Obstacle = cmp.Or(choice.Obstacle, gap)
		return work(ctx, choice)
	})
}

func (s *Service) canVerifyOn(ctx context.Context, database string, m backup.Manifest, c scratchserver.Choice) bool {
	finding, err := preflight.CheckVerifiability(ctx, m, s.newVerifyTarget(database, Origin{}, c))
	return err == nil && finding.Severity == ops.OK
}

// DescribeObstacle says why a verification uses no temporary server, and what to do about it.
func DescribeObstacle(o *scratchserver.Obstacle) string {
	return strings.TrimSpace("dbbot cannot use a temporary server: " + o.Message + " " + o.Hint)
}

// readingRole lets the login look up names in all schemas, as a value of the type regclass may require.
var readingRole = scratchserver.Role{
	Name:        "dbbot_temporary_reader",
	Memberships: []scratchserver.Membership{{Role: "pg_read_all_data", Inherits: true}},
}

func (s *Service) newVerifyNeed(ctx context.Context, database string, m backup.Manifest) scratchserver.Need {
	need := s.newScratchNeed(ctx, database, m)
	need.HasSeparateServer = s.hasSeparateServer(ctx, database, m)
	need.AcceptsNewer = true
	need.AcceptsOtherLocale = true
	need.Roles = append(need.Roles, readingRole)
	need.Bytes += fetch.EstimateUnpackedBytes(m.Archive) // both prefer the same folders
	return need
}

func (s *Service) newVerifyTarget(database string, origin Origin, choice scratchserver.Choice) restore.Target {
	config := s.databases[database]
	target := s.restoreTarget(database, origin)

	if !config.IsRestoreServerNamed { // a named one may be the live server
		target.ServerKind = choice.Kind
	}
	if choice.Kind == scratchserver.Temporary {
		target.URL, target.RealRestoreURL = choice.URL, config.RestoreURL
	}
	return target
}

// hasSeparateServer asks the servers, because the live one may have several addresses.
func (s *Service) hasSeparateServer(ctx context.Context, database string, m backup.Manifest) bool {
	config := s.databases[database]
	if config.IsRestoreServerNamed || !config.HasOtherRestoreAddress {
		return config.IsRestoreServerNamed
	}

	var live, other runningDatabase
	var liveErr, otherErr error
	ops.RunParallel(
		func() { live, liveErr = readRunningDatabase(ctx, config.LiveURL) },
		func() { other, otherErr = readRunningDatabase(ctx, config.RestoreURL) },
	)
	switch {
	case otherErr != nil:
		return true // the verification reports that it does not answer
	case liveErr != nil:
		return other.System != m.Server.SystemID
	}
	return !live.isOnSameServer(other) && !live.isReplicaOf(other)
}

// CheckVerification finds out how a backup that is taken now would be verified. preview is the result of Preflight. The
// finding has no title. The obstacle is nil unless a temporary server is missing, or lacks an extension.
func (s *Service) CheckVerification(
	ctx context.Context, database string, preview dump.Preview,
) (finding ops.Finding, obstacle *scratchserver.Obstacle, _ error) {
	manifest := newExpectedManifest(database, preview)
	need := s.newVerifyNeed(ctx, database, manifest)

	check := func(ctx context.Context, choice scratchserver.Choice) (err error) {
		obstacle = choice.Obstacle
		finding, err = preflight.CheckVerifiability(ctx, manifest, s.newVerifyTarget(database, Origin{}, choice))
		return err
	}
	err := s.useVerifyServer(ctx, database, manifest, need, check)
	return finding, obstacle, err
}

// newExpectedManifest describes a backup before it is taken.
func newExpectedManifest(database string, preview dump.Preview) backup.Manifest {
	return backup.Manifest{
		Database: database, DatabaseProperties: preview.Properties,
		Archive:  backup.File{UncompressedSize: preview.TableBytes},
		Contents: backup.Inventory{Extensions: preview.Extensions},

		WithoutRows: preview.WithoutRows,
	}
}
