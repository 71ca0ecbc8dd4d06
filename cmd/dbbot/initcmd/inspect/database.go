// Package inspect reads the facts that questions and plans need, from databases, Slack and other services. It only
// reads. Read database.go first.
package inspect

import (
	"context"
	"time"

	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/plan"
	"github.com/dbbot/dbbot/cmd/dbbot/initcmd/wish"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/history"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/rules/audit"
	"github.com/dbbot/dbbot/ops/state/storage"
)

// Open connects without a pooler.
func Open(ctx context.Context, owner wish.Login) (*pgx.Conn, error) {
	return openAddress(ctx, owner.DirectURL(), owner)
}

// TryOwner returns why dbbot cannot use a connection string.
func TryOwner(ctx context.Context, url ops.Secret) error {
	owner, err := wish.ParseLogin(url)
	if err != nil {
		return err
	}

	conn, err := openAddress(ctx, url, owner)
	if err == nil {
		connect.Close(conn)
	}
	return err
}

func openAddress(ctx context.Context, url ops.Secret, owner wish.Login) (*pgx.Conn, error) {
	options := connect.Options{URL: url, DisplayName: owner.Describe(), URLSetting: "the connection string"}
	conn, err := connect.Open(ctx, options)
	if connect.RefusalCode(err) == pgerrcode.InvalidPassword {
		// The usual hint is for dbbot's own roles, and changes the password.
		return nil, &ops.Error{
			Message: owner.Describe() + " refused the password of " + ops.PrintableName(owner.RoleName()) + ".",
			Hint:    "Copy the connection string again, with the password shown.",
		}
	}
	return conn, err
}

func queryRow(ctx context.Context, login wish.Login, sql string, results ...any) error {
	conn, err := Open(ctx, login)
	if err != nil {
		return err
	}
	defer connect.Close(conn)
	return conn.QueryRow(ctx, sql).Scan(results...)
}

func ReadStatistics(ctx context.Context, login wish.Login) (statistics plan.Statistics, _ error) {
	const sql = `SELECT pg_catalog.current_setting('pg_stat_statements.max', true) IS NOT NULL,
		EXISTS (SELECT FROM pg_catalog.pg_extension WHERE extname = 'pg_stat_statements')`
	err := queryRow(ctx, login, sql, &statistics.IsLoaded, &statistics.HasExtension)
	return statistics, err
}

// HasAuditLog reports whether a dbbot has its tables in the database.
func HasAuditLog(ctx context.Context, owner wish.Login) (exists bool, _ error) {
	err := queryRow(ctx, owner, "SELECT pg_catalog.to_regclass('dbbot.audit') IS NOT NULL", &exists)
	return exists, err
}

// TryAuditKey returns why a key does not fit the audit log in the database.
func TryAuditKey(ctx context.Context, owner wish.Login, secret ops.Secret) error {
	key, err := audit.NewKey(secret)
	if err != nil {
		return err
	}

	conn, err := Open(ctx, owner)
	if err != nil {
		return err
	}
	defer connect.Close(conn)
	return storage.CheckAuditKey(ctx, conn, key)
}

// ListWithoutStatistics finds the databases that have not got pg_stat_statements together with the roles.
func ListWithoutStatistics(ctx context.Context, databases []wish.Database) []wish.Database {
	return ops.Filter(databases, func(d wish.Database) bool {
		login, err := d.FindAnyLogin()
		if err != nil {
			return false
		}

		statistics, err := ReadStatistics(ctx, login)
		return err == nil && !statistics.HasExtension
	})
}

// NeonIdentity is what a server at Neon knows about itself.
type NeonIdentity struct {
	IsNeon              bool
	ProjectID, BranchID string
	Host                string
}

// ReadNeonIdentity returns the zero value for a server that does not answer. dbbot check reports that server.
func ReadNeonIdentity(ctx context.Context, d wish.Database) (identity NeonIdentity) {
	login, err := d.FindAnyLogin()
	if err != nil {
		return identity
	}
	identity.Host = login.WithoutPooler().Host

	const sql = `SELECT coalesce(pg_catalog.current_setting('neon.timeline_id', true), '') <> '',
		coalesce(pg_catalog.current_setting('neon.project_id', true), ''),
		coalesce(pg_catalog.current_setting('neon.branch_id', true), '')`
	if err := queryRow(ctx, login, sql, &identity.IsNeon, &identity.ProjectID, &identity.BranchID); err != nil {
		return NeonIdentity{}
	}
	return identity
}

// FindOtherTool asks the database if only the names of files have suggested the tool. It ignores errors, because each
// plan asks again.
func FindOtherTool(ctx context.Context, d wish.Database, folder planner.Folder) *planner.OtherToolHistory {
	if !folder.Tool.Definition().HasCommonFileNames || d.Owner.Address == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	conn, err := Open(ctx, d.Owner)
	if err != nil {
		return nil
	}
	defer connect.Close(conn)

	table, _ := planner.ConfiguredHistoryTable(folder.Tool, d.Owner.URL, folder.Table)
	reading, _ := history.NewSource(folder.Tool, table, d.Name, d.Owner.URL).Read(ctx, conn)
	return reading.FindOtherTool()
}

// historyTimeout includes the login and a cold start.
const historyTimeout = 20 * time.Second
