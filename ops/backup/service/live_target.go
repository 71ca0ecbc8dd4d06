package service

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// resolveLiveTarget returns the live database as a restore target.
func (s *Service) resolveLiveTarget(
	ctx context.Context, database string, origin Origin,
) (target restore.Target, _ approval.DatabaseIdentity, err error) {
	config, _, err := s.openStore(ctx, database)
	if err != nil {
		return target, approval.DatabaseIdentity{}, err
	}
	return config.findLiveTarget(ctx, s.restoreTarget(database, origin))
}

// FindLiveServer returns the login that replaces the live database, and the database's name on its server.
func (d Database) FindLiveServer(ctx context.Context) (url ops.Secret, name string, _ error) {
	target, _, err := d.findLiveTarget(ctx, restore.Target{URL: d.RestoreURL})
	return target.URL, target.Name, err
}

// findLiveTarget completes a target that has the URL of restore_url. It keeps that URL if it leads to the live server.
func (d Database) findLiveTarget(
	ctx context.Context, target restore.Target,
) (_ restore.Target, _ approval.DatabaseIdentity, err error) {
	var live, restoreServer runningDatabase
	var restoreErr error
	ops.RunParallel(
		func() { live, err = readRunningDatabase(ctx, d.LiveURL) },
		func() { restoreServer, restoreErr = readRunningDatabase(ctx, target.URL) },
	)
	if connect.RefusalCode(err) == pgerrcode.InvalidCatalogName {
		return target, live.DatabaseIdentity, explainMissingDatabase(d.LiveURL, err)
	}
	if err != nil {
		return target, live.DatabaseIdentity, noAnswerError(d.Name, "its url", err)
	}

	setting := "restore_url"
	if restoreErr == nil && !live.isOnSameServer(restoreServer) && d.ReplaceURL != "" {
		owner, ownerErr := readRunningDatabase(ctx, d.ReplaceURL)
		if ownerErr != nil || !owner.isOnSameServer(restoreServer) { // url may lead to a replica
			target.URL = d.ReplaceURL
			setting = "migrate_url"
			restoreServer, restoreErr = owner, ownerErr
		}
	}
	if restoreErr != nil {
		return target, live.DatabaseIdentity, noAnswerError(d.Name, "its "+setting, restoreErr)
	}

	if !live.isOnSameServer(restoreServer) && !live.isReplicaOf(restoreServer) {
		return target, live.DatabaseIdentity, &ops.Error{
			Message: setting + " leads to another server than " + ops.PrintableName(d.Name) +
				", so the restore cannot replace it.",
			Hint: "Restore into a new database, or set migrate_url to the server of the live database.",
		}
	}
	target.Name = live.Database
	target.ReplacesLive = true
	target.OwnerRole = d.OwnerRole()
	return target, live.DatabaseIdentity, nil
}

// checkNotStateDatabase refuses to replace the database with dbbot's own tables. The backup would lack the running
// request and all recent approvals and records.
func (s *Service) checkNotStateDatabase(ctx context.Context, database string, live approval.DatabaseIdentity) error {
	if s.stateURL == nil {
		return nil
	}
	own, err := readRunningDatabase(ctx, s.stateURL())
	if err != nil {
		return &ops.Error{
			Message: "The database with dbbot's own tables does not answer.",
			Hint:    "For details: dbbot check", Cause: err,
		}
	}
	if own.DatabaseIdentity != live {
		return nil
	}
	return &ops.Error{
		Message: ops.PrintableName(database) + " contains dbbot's own tables. A restore would delete this request and the newest audit entries.",
		Hint:    "Set state.url to another database. Or stop dbbot, and restore at a terminal: dbbot restore --help",
	}
}

// MissingDatabaseError is the cause of an error if the server answers, but no longer has the live database.
type MissingDatabaseError struct {
	Name string // on the server
}

func (m *MissingDatabaseError) Error() string { return "the live database does not exist" }

func explainMissingDatabase(url ops.Secret, refusal error) error {
	address, fault := connect.ParseAddress(url)
	if fault != nil {
		return refusal
	}

	return &ops.Error{
		Message: "The database " + ops.PrintableName(address.Database) + " does not exist on its server.",
		Hint:    "Create an empty database with this name, and try again.",
		Cause:   &MissingDatabaseError{Name: address.Database},
	}
}

func noAnswerError(database, setting string, err error) error {
	return &ops.Error{
		Message: ops.PrintableName(database) + " does not answer over " + setting + ".",
		Hint:    "For details: dbbot check", Cause: err,
	}
}

// identityTimeout is for runs, which have no short deadline. It includes the login and a cold start.
const identityTimeout = 30 * time.Second

// runningDatabase has the start time of its server, because a physical copy outside Neon has the same identity.
type runningDatabase struct {
	approval.DatabaseIdentity
	startedAt time.Time
	isReplica bool
}

func (r runningDatabase) isOnSameServer(other runningDatabase) bool {
	return r.System == other.System && r.startedAt.Equal(other.startedAt)
}

func (r runningDatabase) isReplicaOf(other runningDatabase) bool {
	return r.isReplica && r.System == other.System
}

func readRunningDatabase(ctx context.Context, url ops.Secret) (d runningDatabase, err error) {
	ctx, cancel := context.WithTimeout(ctx, identityTimeout)
	defer cancel()
	conn, err := connect.Open(ctx, connect.Options{URL: url})
	if err != nil {
		return d, err
	}
	defer connect.Close(conn)

	const sql = "SELECT system_identifier::text, " + connect.NeonTimelineSQL +
		", current_database()::text, pg_postmaster_start_time(), pg_is_in_recovery() FROM pg_control_system()"
	var systemID, timeline, name string
	err = conn.QueryRow(ctx, sql).Scan(&systemID, &timeline, &name, &d.startedAt, &d.isReplica)
	d.DatabaseIdentity = approval.IdentifyDatabase(systemID, timeline, name)
	return d, err
}
