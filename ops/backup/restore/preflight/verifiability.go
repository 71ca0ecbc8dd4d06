package preflight

import (
	"context"
	"fmt"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
)

// FindVerifyObstacles returns the reasons why this server cannot restore the backup for a verification. They say
// nothing about the backup itself.
func FindVerifyObstacles(
	ctx context.Context, s *dbserver.Server, b backup.Backup, omitted Omissions,
) ([]string, error) {
	if s.Target.IsTemporary() { // it was started for the backup's needs
		return nil, nil
	}

	var plan Plan
	if older := s.DescribeOlderVersion(b); older != "" { // what it cannot create says nothing about the backup
		plan.addFault("%s", older)
	}
	if missing := omitted.missingExtensions(); len(missing) > 0 {
		plan.addFault("The server has no extension %s.", restore.JoinNames(missing))
	}
	if s.Target.ServerKind == scratchserver.Live && !s.CanCreateDatabases {
		plan.addFault("%s", describeMissingCreateDB(ctx, s))
	}
	if err := checkConnectionsAndReadSpace(ctx, s, b, &plan); err != nil {
		return nil, err
	}

	if shortage := plan.room.DescribeShortageForVerification(b.RestoredBytes()); shortage != "" {
		plan.addFault("%s", shortage)
	}
	return plan.Faults, nil
}

// CheckVerifiability says where a backup that is taken now would be restored for its verification, or why it would only
// be read. The finding has no title.
func CheckVerifiability(ctx context.Context, manifest backup.Manifest, t restore.Target) (ops.Finding, error) {
	s, err := dbserver.Connect(ctx, t, dbserver.ApplicationName(t, "foreseen"))
	if err != nil {
		return ops.Finding{}, restore.WithContextCause(ctx, err)
	}
	defer s.Close()

	b := backup.Backup{Manifest: manifest}
	omitted, err := FindOmissions(ctx, s, b)
	if err != nil {
		return ops.Finding{}, restore.WithContextCause(ctx, err)
	}
	obstacles, err := FindVerifyObstacles(ctx, s, b, omitted)
	if err != nil {
		return ops.Finding{}, restore.WithContextCause(ctx, err)
	}

	if !s.CanCreateDatabases && t.ServerKind != scratchserver.Live {
		return ops.Finding{Severity: ops.Critical, Summary: "fails. " + describeMissingCreateDB(ctx, s)}, nil
	}
	if len(obstacles) == 0 {
		return ops.Finding{Severity: ops.OK, Summary: "by a test restore on " + describeServer(s)}, nil
	}

	finding := ops.Finding{
		Severity: ops.Warning, Summary: "backups are only read, which proves less than a test restore",
		Fix: ops.Words(strings.Join(obstacles, " ")),
	}
	if !s.CanCreateDatabases {
		finding.Severity = ops.Critical
	}
	return finding, nil
}

func describeServer(s *dbserver.Server) string {
	switch s.Target.ServerKind {
	case scratchserver.Temporary:
		return fmt.Sprintf("a temporary PostgreSQL %d on dbbot's machine", s.Major)
	case scratchserver.Live:
		return "the live server " + s.Address() + ", which has room for it"
	}
	return s.Address() + ", the separate server of restore_url"
}
