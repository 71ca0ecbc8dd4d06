package rehearse

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

// lockNameAndDropOrphans takes the lock that shows that the rehearsal lives. It only logs errors about orphans.
func (r *rehearsal) lockNameAndDropOrphans(ctx context.Context, server *scratchServer) error {
	var isLocked bool
	var orphans []OrphanedDatabase
	var batch pgx.Batch
	batch.Queue(scratchdb.OwnerLockSQL("pg_advisory_lock", server.database)).Exec(func(pgconn.CommandTag) error {
		isLocked = true
		return nil
	})
	queueOrphanedDatabases(&batch, &orphans)

	err := server.adminConn.SendBatch(ctx, &batch).Close()
	if !isLocked {
		return err
	}
	_, dropErr := dropUnusedOrphans(ctx, server.adminConn, orphans)
	r.rehearser.logRemainingOrphans(r.options, errors.Join(err, dropErr))
	return nil
}

// OrphanedDatabase is a scratch database whose process has ended.
type OrphanedDatabase scratchdb.OrphanedDatabase

func (o OrphanedDatabase) String() string {
	text := o.Name
	if purpose, _, ok := strings.Cut(o.Comment, ". It may be dropped"); ok {
		text += " (" + purpose + ")"
	}
	if o.Sessions > 0 {
		text += ", used by " + ops.FormatCount(o.Sessions, "session")
	}
	return text
}

// findOrphanedDatabases finds orphaned scratch databases by name and comment.
func findOrphanedDatabases(ctx context.Context, c *pgx.Conn) (orphaned []OrphanedDatabase, err error) {
	var batch pgx.Batch
	queueOrphanedDatabases(&batch, &orphaned)
	err = c.SendBatch(ctx, &batch).Close()
	return orphaned, err
}

func queueOrphanedDatabases(batch *pgx.Batch, orphaned *[]OrphanedDatabase) {
	sql := scratchdb.BuildOrphanedSQL("starts_with(datname::text, '" + scratchPrefix + "')")
	queueVisit(batch, sql, func(database OrphanedDatabase) {
		if database.Comment == "" || strings.HasPrefix(database.Comment, "dbbot rehearsal") {
			database.Name = ops.PrintableName(database.Name)
			database.Comment = ops.RedactedExcerpt(database.Comment)
			*orphaned = append(*orphaned, database)
		}
	})
}

// dropUnusedOrphans drops the orphaned databases that no session uses, and returns the others. It leaves those of other
// roles to the configuration that has created them.
func dropUnusedOrphans(
	ctx context.Context, c *pgx.Conn, orphans []OrphanedDatabase,
) (used []OrphanedDatabase, err error) {
	for _, database := range orphans {
		if database.Sessions > 0 {
			used = append(used, database)
			continue
		}

		_, dropErr := c.Exec(ctx, scratchdb.DropSQL(database.Name))
		if dropErr != nil && !belongsToOtherRole(ctx, c, database.Name) {
			err = errors.Join(err, fmt.Errorf("%s: %w", database.Name, dropErr))
		}
	}
	return used, err
}

// belongsToOtherRole is false if the server does not say.
func belongsToOtherRole(ctx context.Context, c *pgx.Conn, database string) bool {
	const sql = "SELECT pg_catalog.pg_has_role(datdba, 'USAGE') FROM pg_catalog.pg_database WHERE datname = $1"
	var isOwn bool
	err := c.QueryRow(ctx, sql, database).Scan(&isOwn)
	return err == nil && !isOwn
}

// RemoveOrphanedDatabases returns an error if a scratch database of a dead process stays. It waits for the sessions of
// that process, which can outlast a quick restart.
func RemoveOrphanedDatabases(ctx context.Context, o Options) error {
	ctx, cancel := context.WithTimeout(ctx, orphanRemovalTimeout)
	defer cancel()

	options := o.scratchServerOptions("dbbot rehearsals")
	options.DedicatedSession = false // it takes no lock
	options.Settings = nil           // they could stay in a session of a pooler
	conn, err := connect.Open(ctx, options)
	if err != nil {
		return err
	}
	defer connect.Close(conn)

	for {
		orphans, findErr := findOrphanedDatabases(ctx, conn)
		used, dropErr := dropUnusedOrphans(ctx, conn, orphans)
		if err := errors.Join(findErr, dropErr); err != nil || len(used) == 0 {
			return ensureMessage(err, "The scratch databases of rehearsals could not be removed.", "See dbbot's log.")
		}
		if !ops.Sleep(ctx, time.Second) {
			return &ops.Error{Message: used[0].Name + " is still in use.", Hint: "End its sessions."}
		}
	}
}

// logRemainingOrphans does nothing without an error.
func (r *Rehearser) logRemainingOrphans(o Options, err error) {
	if err != nil {
		r.log.Warn("rehearsal: a scratch database of an earlier one stays",
			"database", o.Alias, "cause", ops.Redact(err.Error()))
	}
}

// FindAndDropOrphanedDatabases returns the scratch databases on the server for rehearsals whose process has ended.
// In the background it drops those that no session uses.
func (r *Rehearser) FindAndDropOrphanedDatabases(ctx context.Context, o Options) ([]OrphanedDatabase, error) {
	if o.AvoidsLiveServer {
		return nil, nil
	}

	c, err := connect.Open(ctx, o.scratchServerOptions("dbbot rehearsals"))
	if err != nil {
		return nil, err
	}
	databases, err := findOrphanedDatabases(ctx, c)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil || len(databases) == 0 || r.lifetime.Err() != nil {
		connect.Close(c)
		return databases, err
	}
	r.running.Go(func() {
		defer connect.Close(c)
		ctx, cancel := context.WithTimeout(r.lifetime, removeTimeout)
		defer cancel()
		_, err := dropUnusedOrphans(ctx, c, databases)
		r.logRemainingOrphans(o, err)
	})
	return databases, nil
}
