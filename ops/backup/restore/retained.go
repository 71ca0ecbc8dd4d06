package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/postgres/connect"
	"github.com/dbbot/dbbot/ops/postgres/scratchdb"
)

// RetainedDatabase is a database that a restore has left on the server. It is the former live database, closed for
// connections until somebody brings it back or drops it, or a copy that was made to inspect a backup.
type RetainedDatabase struct {
	Name     string
	LiveName string    // the live database that it was; empty for a copy
	BackupID backup.ID // the backup that was restored
	Request  int64
	Since    time.Time
	Bytes    int64
	IsUndone bool // the result of a restore that was undone
	// IsInPlace means that it has only the application that a restore has replaced inside the live database.
	IsInPlace bool
	DropAt    time.Time // when a copy is dropped automatically; zero for a replaced database
	IsPartial bool      // the copy has the rows of only some tables

	mark databaseMark
}

// ListReplacedDatabases returns the databases that restores have replaced, newest first. liveName may be empty to list those of
// all live databases.
func ListReplacedDatabases(ctx context.Context, url ops.Secret, liveName string) ([]RetainedDatabase, error) {
	return listRetainedDatabases(ctx, url, func(k RetainedDatabase) bool { return k.DropAt.IsZero() && (liveName == "" || k.LiveName == liveName) })
}

// ListRestoredCopies returns the databases that were made to inspect backups.
func ListRestoredCopies(ctx context.Context, url ops.Secret) ([]RetainedDatabase, error) {
	return listRetainedDatabases(ctx, url, func(k RetainedDatabase) bool { return !k.DropAt.IsZero() })
}

func listRetainedDatabases(ctx context.Context, url ops.Secret, matches func(RetainedDatabase) bool) ([]RetainedDatabase, error) {
	s, err := connectServer(ctx, Target{URL: url}, "dbbot")
	if err != nil {
		return nil, err
	}
	defer s.close()
	databases, err := s.listRetainedDatabases(ctx)
	return slices.DeleteFunc(databases, func(k RetainedDatabase) bool { return !matches(k) }), err
}

// listRetainedDatabases returns all retained databases of the server, newest first.
func (s *server) listRetainedDatabases(ctx context.Context) (databases []RetainedDatabase, err error) {
	marks, err := s.readMarks(ctx)
	for name, mark := range marks {
		isCopy := mark.Purpose == purposeRestored && !mark.DropAt.IsZero()
		if !mark.Purpose.isRetained() && !isCopy {
			continue
		}
		databases = append(databases, RetainedDatabase{
			Name: name, LiveName: mark.LiveName, BackupID: mark.Backup, Request: mark.Request, Since: mark.At,
			IsUndone: mark.Purpose == purposeUndone || mark.Purpose == purposeUndoneInPlace, IsInPlace: mark.Purpose.isInPlace(),
			DropAt: mark.DropAt, IsPartial: mark.IsPartial, mark: mark,
		})
	}
	slices.SortFunc(databases, func(a, b RetainedDatabase) int { return cmp.Or(b.Since.Compare(a.Since), cmp.Compare(b.Name, a.Name)) })
	for i := range databases {
		// The size is optional, because somebody may drop the database meanwhile.
		_ = s.conn.QueryRow(ctx, "SELECT pg_database_size(oid) FROM pg_database WHERE datname = $1", databases[i].Name).Scan(&databases[i].Bytes)
	}
	return databases, err
}

const markedDatabasesSQL = `SELECT datname::text, comment FROM pg_database, shobj_description(oid, 'pg_database') comment
	WHERE comment LIKE '%{"dbbot":"%'`

// readMarks returns the marks of all databases that have one, by name.
func (s *server) readMarks(ctx context.Context) (map[string]databaseMark, error) {
	rows, _ := s.conn.Query(ctx, markedDatabasesSQL) // CollectMap has its error
	comments, err := connect.CollectMap[string, string](rows)

	marks := map[string]databaseMark{}
	for name, comment := range comments {
		if mark, isMarked := parseMark(comment); isMarked {
			marks[name] = mark
		}
	}
	return marks, explainServerError(err)
}

// findRetainedDatabase returns the retained database with the given name, or an *ops.Error if there is none.
func (s *server) findRetainedDatabase(ctx context.Context, name string) (RetainedDatabase, error) {
	databases, err := s.listRetainedDatabases(ctx)
	if err != nil {
		return RetainedDatabase{}, err
	}
	if found, exists := ops.Find(databases, func(k RetainedDatabase) bool { return k.Name == name }); exists {
		return found, nil
	}
	return RetainedDatabase{}, &ops.Error{
		Message: fmt.Sprintf("There is no previous database %s.", ops.PrintableName(name)),
		Hint:    "Someone may have deleted it, or undone the restore.", Cause: ErrNotRetained,
	}
}

// ErrNotRetained means that the server has no retained database with that name.
var ErrNotRetained = errors.New("no such retained database")

// UndoReplacement makes a replaced database the live one again. The database that is live now is closed and retained with
// everything that was written since. Errors are *ops.Error or the cause of ctx. After an error, nothing has changed.
func UndoReplacement(ctx context.Context, t Target, name string, progress ops.Progress) (Report, error) {
	started := time.Now()
	s, report, err := connectLockAndCleanUp(ctx, t, "of "+backup.ID(name))
	if err != nil {
		return report, err
	}
	defer s.close()
	retained, err := s.findRetainedDatabase(ctx, name)
	if err != nil {
		return report, withContextCause(ctx, err)
	}
	s.target.Name = retained.LiveName
	if err := s.undoReplacement(ctx, retained, &report, progress); err != nil {
		return report, withContextCause(ctx, err)
	}
	report.Took = time.Since(started)
	return report, nil
}

func (s *server) undoReplacement(ctx context.Context, retained RetainedDatabase, report *Report, progress ops.Progress) error {
	if s.target.Name == s.conn.Config().Database && !retained.IsInPlace {
		return &ops.Error{
			Message: ops.PrintableName(retained.LiveName) + " cannot be renamed, because restore_url connects to it.",
			Hint:    "Use another database of the server in restore_url.",
		}
	}
	var isLocked bool
	err := s.conn.QueryRow(ctx, scratchdb.OwnerLockSQL("pg_try_advisory_lock", retained.Name)).Scan(&isLocked)
	if err != nil || !isLocked {
		return errors.Join(explainServerError(err), &ops.Error{
			Message: "Another request is already using " + ops.PrintableName(retained.Name) + ".",
		})
	}
	guard, err := s.lockLiveDatabase(ctx, retained.LiveName, progress)
	if err != nil {
		return err
	}
	defer connect.Close(guard)
	newName, err := s.findFreeDatabaseName(ctx, retained.LiveName+"_undone_"+time.Now().UTC().Format("20060102"))
	if err != nil {
		return explainServerError(err)
	}
	d := &scratchDatabase{server: s, name: retained.Name, mark: retained.mark}
	d.mark.IncompleteCount = 0
	if retained.IsInPlace {
		return d.undoInPlace(ctx, guard, newName, report, progress)
	}
	oldLivePurpose := purposeUndone
	if retained.IsUndone {
		oldLivePurpose = purposeReplaced
	}
	report.RetainedName, err = d.swapWithLiveDatabase(ctx, guard, newName, oldLivePurpose, report, progress)
	if errors.Is(err, ErrLiveClosed) {
		return err // the mark must stay, so that others find the closed database
	}
	if err != nil {
		d.mark = retained.mark
		return errors.Join(err, d.writeMark(context.WithoutCancel(ctx)))
	}
	report.Name = retained.LiveName
	return nil
}

// DropRetainedDatabase drops a retained database and ends its sessions. It returns the freed bytes. It refuses to drop any
// other database.
func DropRetainedDatabase(ctx context.Context, t Target, name string) (freedBytes int64, _ error) {
	s, err := connectServer(ctx, t, "dbbot")
	if err != nil {
		return 0, withContextCause(ctx, err)
	}
	defer s.close()
	retained, err := s.findRetainedDatabase(ctx, name)
	if err == nil {
		err = explainServerError(s.exec(ctx, createTimeout, scratchdb.DropSQL(retained.Name)))
	}
	return retained.Bytes, withContextCause(ctx, err)
}
