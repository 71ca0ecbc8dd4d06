package dbserver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchdb"
)

const (
	// dateSuffixLength is the length of "_before_20261123" and "_undone_20261123".
	dateSuffixLength = 16
	// maxBaseName leaves space for a number after the date.
	maxBaseName = 63 - 3
)

// ListReplacedDatabases returns the databases that restores have replaced, newest first. liveName may be empty to list
// those of all live databases.
func ListReplacedDatabases(ctx context.Context, url ops.Secret, liveName string) ([]restore.RetainedDatabase, error) {
	return listRetainedDatabases(ctx, url, func(k restore.RetainedDatabase) bool {
		return k.DropAt.IsZero() && (liveName == "" || k.LiveName == liveName)
	})
}

// NameUse says what a name means on a server.
type NameUse struct {
	Exists      bool // a database has the name
	IsOwner     bool // the login is a member of its owner
	HasReplaced bool // the server retains a database that had the name
}

// ReadNameUse finds out whether a restore, an undo or a deletion can mean a database of this server.
func ReadNameUse(ctx context.Context, url ops.Secret, name string) (use NameUse, _ error) {
	s, err := Connect(ctx, restore.Target{URL: url}, "dbbot")
	if err != nil {
		return use, err
	}
	defer s.Close()

	const useSQL = `SELECT count(*) > 0, coalesce(bool_or(pg_has_role(datdba, 'MEMBER')), false)
		FROM pg_database WHERE datname = $1`
	if err := s.Conn.QueryRow(ctx, useSQL, name).Scan(&use.Exists, &use.IsOwner); err != nil {
		return use, ExplainServerError(err)
	}

	marks, err := s.readMarks(ctx)
	for _, mark := range marks {
		if mark.Purpose.IsRetained() && mark.LiveName == name {
			use.HasReplaced = true
		}
	}
	return use, err
}

// ListRestoredCopies returns the databases that were made to inspect backups.
func ListRestoredCopies(ctx context.Context, url ops.Secret) ([]restore.RetainedDatabase, error) {
	return listRetainedDatabases(ctx, url, func(k restore.RetainedDatabase) bool { return !k.DropAt.IsZero() })
}

func listRetainedDatabases(
	ctx context.Context, url ops.Secret, matches func(restore.RetainedDatabase) bool,
) ([]restore.RetainedDatabase, error) {
	s, err := Connect(ctx, restore.Target{URL: url}, "dbbot")
	if err != nil {
		return nil, err
	}
	defer s.Close()
	databases, err := s.listRetainedDatabases(ctx)
	return slices.DeleteFunc(databases, func(k restore.RetainedDatabase) bool { return !matches(k) }), err
}

// listRetainedDatabases returns all retained databases of the server, newest first.
func (s *Server) listRetainedDatabases(ctx context.Context) (databases []restore.RetainedDatabase, err error) {
	marks, err := s.readMarks(ctx)
	for name, mark := range marks {
		isCopy := mark.Purpose == restore.PurposeRestored && !mark.DropAt.IsZero()
		if !mark.Purpose.IsRetained() && !isCopy {
			continue
		}
		databases = append(databases, restore.RetainedDatabase{
			Name: name, LiveName: mark.LiveName, BackupID: mark.Backup, Request: mark.Request, Since: mark.At,
			IsUndone:  mark.Purpose == restore.PurposeUndone || mark.Purpose == restore.PurposeUndoneInPlace,
			IsInPlace: mark.Purpose.IsInPlace(),
			DropAt:    mark.DropAt, IsPartial: mark.IsPartial, Mark: mark,
		})
	}
	slices.SortFunc(databases, func(a, b restore.RetainedDatabase) int {
		return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(b.Name, a.Name))
	})
	for i := range databases {
		// The size is optional, because somebody may drop the database meanwhile.
		_ = s.Conn.QueryRow(ctx, "SELECT pg_database_size(oid) FROM pg_database WHERE datname = $1",
			databases[i].Name).Scan(&databases[i].Bytes)
	}
	return databases, err
}

const markedDatabasesSQL = `SELECT datname::text, comment
	FROM pg_database, shobj_description(oid, 'pg_database') comment
	WHERE comment LIKE '%{"dbbot":"%'`

// readMarks returns the marks of all databases that have one, by name.
func (s *Server) readMarks(ctx context.Context) (map[string]restore.Mark, error) {
	rows, _ := s.Conn.Query(ctx, markedDatabasesSQL) // CollectMap has its error
	comments, err := connect.CollectMap[string, string](rows)

	marks := map[string]restore.Mark{}
	for name, comment := range comments {
		if mark, isMarked := restore.ParseMark(comment); isMarked {
			marks[name] = mark
		}
	}
	return marks, ExplainServerError(err)
}

// FindRetainedDatabase returns the retained database with the given name, or an *ops.Error if there is none.
func (s *Server) FindRetainedDatabase(ctx context.Context, name string) (restore.RetainedDatabase, error) {
	databases, err := s.listRetainedDatabases(ctx)
	if err != nil {
		return restore.RetainedDatabase{}, err
	}
	if found, exists := ops.Find(databases, func(k restore.RetainedDatabase) bool { return k.Name == name }); exists {
		return found, nil
	}
	return restore.RetainedDatabase{}, &ops.Error{
		Message: fmt.Sprintf("There is no previous database %s.", ops.PrintableName(name)),
		Hint:    "Someone may have deleted it, or undone the restore.", Cause: restore.ErrNotRetained,
	}
}

// DropRetainedDatabase drops a retained database and ends its sessions. It returns the freed bytes. It refuses to drop
// any other database.
func DropRetainedDatabase(ctx context.Context, t restore.Target, name string) (freedBytes int64, _ error) {
	s, err := Connect(ctx, t, "dbbot")
	if err != nil {
		return 0, restore.WithContextCause(ctx, err)
	}
	defer s.Close()
	retained, err := s.FindRetainedDatabase(ctx, name)
	if err == nil {
		err = s.dropRetainedDatabase(ctx, retained)
	}
	if leftover := s.LeaveRoles(ctx, err); leftover != nil {
		err = errors.Join(leftover, err)
	}
	return retained.Bytes, restore.WithContextCause(ctx, err)
}

func (s *Server) dropRetainedDatabase(ctx context.Context, retained restore.RetainedDatabase) error {
	if err := s.RejoinRoles(ctx, retained); err != nil {
		return err
	}
	if err := s.Exec(ctx, createTimeout, scratchdb.DropSQL(retained.Name)); err != nil {
		return ExplainServerError(err)
	}
	if retained.DropAt.IsZero() {
		return nil
	}

	_, err := s.dropOrphanedRoles(ctx) // the memberships for a copy end with it
	return err
}

// FindFreeDatabaseName returns a name that no database has, with at most 63 bytes. wanted must end in a date, which
// FindFreeDatabaseName never truncates.
func (s *Server) FindFreeDatabaseName(ctx context.Context, wanted string) (string, error) {
	if excess := len(wanted) - maxBaseName; excess > 0 {
		dateStart := len(wanted) - dateSuffixLength
		wanted = strings.ToValidUTF8(wanted[:dateStart-excess], "") + wanted[dateStart:] // without half a character
	}
	for n := 1; ; n++ {
		name := wanted
		if n > 1 {
			name = fmt.Sprintf("%s_%d", wanted, n)
		}
		var isTaken bool
		err := s.Conn.QueryRow(ctx, "SELECT EXISTS (SELECT FROM pg_database WHERE datname = $1)", name).Scan(&isTaken)
		if err != nil || !isTaken {
			return name, err
		}
	}
}
