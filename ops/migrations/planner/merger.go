package planner

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// ErrNoFolder means that a commit was read, and lacks the folder.
var ErrNoFolder = fmt.Errorf("the commit has no such folder: %w", fs.ErrNotExist)

// MissingFolderError is the cause of an error about a commit that has no files in the folder.
type MissingFolderError struct {
	Commit Commit
	Cause  error // ErrNoFolder, or nil if a link or a submodule has taken the folder's place
}

func (m *MissingFolderError) Error() string {
	return "no migrations in the commit " + m.Commit.ShortID()
}

func (m *MissingFolderError) Unwrap() error { return m.Cause }

// IsFolderMissing reports whether dbbot has read a commit, and found no folder in it. No other attempt can help.
func IsFolderMissing(err error) bool { return errors.As(err, new(*MissingFolderError)) }

// Push is one update of a branch, as the repository's host has recorded it. A merged pull request is one push,
// however many commits it has.
type Push struct {
	Before string // the branch's commit; empty if the push created the branch
	After  string
	Login  string // of the account that pushed; empty if unknown
	// IsPersonal is false for a merge queue or a force push, which can bring what other people have merged.
	IsPersonal bool
}

// Merge says how migrations have reached their branch.
type Merge struct {
	Commit Commit // of the last push that changed them, or the branch's newest commit if that push is unknown
	// MergerEmail is empty unless the host confirms that this person has merged every version of all of them.
	MergerEmail string
}

// mergeSearchTimeout is the time after which FindMerge reads no further commit.
const mergeSearchTimeout = 20 * time.Second

// FindMerge finds out who merged the due migrations of head, which is the content of the folder. It follows the pushes
// back to a folder without these migrations. The result is also valid with an error, which says why it has no merger.
func (f Folder) FindMerge(ctx context.Context, head MigrationSet, due []Migration) (Merge, error) {
	if f.Repository == nil || head.Commit == nil {
		return Merge{}, nil
	}

	ctx, cancel := context.WithTimeout(ctx, mergeSearchTimeout)
	defer cancel()

	changes, err := f.listChangingPushes(ctx, head, due)
	if len(changes) == 0 {
		return Merge{Commit: *head.Commit}, err
	}

	last := changes[0]
	merge := Merge{Commit: last.commit}
	mayBeSomebodyElse := func(change changingPush) bool {
		return !change.IsPersonal || change.Login == "" || change.Login != last.Login
	}
	if err != nil || slices.ContainsFunc(changes, mayBeSomebodyElse) {
		return merge, err
	}

	// Anybody can write any address into a commit, so it must belong to the account that pushed.
	author, err := f.Repository.FindAuthorLogin(ctx, last.commit.ID)
	if err == nil && strings.EqualFold(author, last.Login) {
		merge.MergerEmail = last.commit.Email
	}
	return merge, err
}

// changingPush is a push that has added, edited or renamed a due migration.
type changingPush struct {
	Push
	commit Commit
}

// listChangingPushes returns the newest push first. With an error, the list is incomplete.
func (f Folder) listChangingPushes(ctx context.Context, head MigrationSet, due []Migration) ([]changingPush, error) {
	pushes, err := f.Repository.ListPushes(ctx, *head.Commit)
	if err != nil || len(pushes) == 0 {
		return nil, err
	}

	var changes []changingPush
	after := head
	for _, push := range pushes {
		if push.After != after.Commit.ID || push.Before == "" || ctx.Err() != nil {
			break
		}

		f.Revision = push.Before
		before, err := f.Load()
		isNewProject := errors.Is(err, ErrNoFolder) && len(due) == len(head.Migrations) // not a moved folder
		if err != nil && !isNewProject {
			return changes, err
		}

		versions := before.listPossibleVersions(head, due)
		if !slices.Equal(versions, after.listPossibleVersions(head, due)) {
			changes = append(changes, changingPush{Push: push, commit: *after.Commit})
		}
		if len(versions) == 0 {
			return changes, nil
		}
		after = before
	}
	return changes, &ops.Error{Message: "dbbot could not find every push of these migrations.", Cause: ctx.Err()}
}

// listPossibleVersions identifies everything in m that may have become one of the due migrations of head. That includes
// files that had another name, and files that the tool ignored or refused.
func (m MigrationSet) listPossibleVersions(head MigrationSet, due []Migration) []string {
	isUnrelated := ops.NewSet(slices.Concat(Names(head.Migrations), head.IgnoredFiles, head.Faults))
	for _, migration := range due {
		delete(isUnrelated, migration.Name)
	}

	versions := ops.Filter(slices.Concat(m.IgnoredFiles, m.Faults), func(s string) bool { return !isUnrelated[s] })
	for _, migration := range m.Migrations {
		if migration.Up != nil && !isUnrelated[migration.Name] {
			versions = append(versions, migration.Name+" "+migration.Up.Sum)
		}
	}
	return versions
}
