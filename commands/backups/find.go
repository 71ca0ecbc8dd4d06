package backups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/commands/requests"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/rules/task"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// Finder reads the backups of the configured databases, and finds the one that a person means.
type Finder struct {
	Targets      []ops.Target                // the configured databases
	Databases    map[string]command.Database // by name
	Apps         []command.App
	Advisor      hostvar.Advisor
	BackupReader BackupReader
	Requests     requests.RequestReader // nil if changes are not configured
	TaskRecords  task.Store             // nil like Requests

	ServiceStartedAt time.Time // zero at a terminal, where nothing takes scheduled backups
}

// WantedBackup is a backup as a person named it.
type WantedBackup struct {
	Target ops.Target
	ID     string // as typed, or latest if the person named none
}

// ParseBackup finds out which backup a person means, and of which database. If the person names no database, the
// beginning of the id decides. Otherwise the backup belongs to the only database with backups.
func (f Finder) ParseBackup(v command.Values) (w WantedBackup, target ops.Target, err error) {
	w.ID = strings.ToLower(v.Word("id"))
	if slices.Contains(command.LatestWords, w.ID) {
		w.ID = command.Latest
	}
	if databases := v.Databases(); len(databases) > 0 {
		w.Target = databases[0]
	} else {
		w.Target, err = f.findDatabaseOfBackup(w.ID)
	}
	return w, w.Target, err
}

// findDatabaseOfBackup returns the database to which the id of a backup belongs: "orders-2026" belongs to orders, unless there is a
// database orders-2026.
func (f Finder) findDatabaseOfBackup(id string) (found ops.Target, err error) {
	found = f.FindDatabaseByIDPrefix(id)
	if found.Database != "" {
		return found, nil
	}
	withBackups := ops.Filter(f.Targets, func(d ops.Target) bool { return f.Databases[d.Database].Backups != nil })
	switch {
	case len(withBackups) == 1:
		return withBackups[0], nil
	case len(f.Targets) == 1:
		return f.Targets[0], nil
	}
	return found, parse.ErrAmbiguousBackup
}

// FindDatabaseByIDPrefix returns the database with whose name an id begins. Of several it returns the one with the
// longest name. It returns a zero Target if there is none.
func (f Finder) FindDatabaseByIDPrefix(id string) (found ops.Target) {
	for _, d := range f.Targets {
		if strings.HasPrefix(id, strings.ToLower(d.Database)+"-") && len(d.Database) > len(found.Database) {
			found = d
		}
	}
	return found
}

// FindBackup finds the backup that a person named, and returns it with the other backups of its database.
func (f Finder) FindBackup(
	ctx context.Context, target ops.Target, id string,
) (k DatabaseBackups, b backup.Backup, err error) {
	k, err = f.ReadDatabaseBackups(ctx, target)
	if err != nil {
		return k, b, explainStoreTimeout(err)
	}
	b, err = f.findBackupByIDOrTime(ctx, k, id)
	return k, b, err
}

// findBackupByIDOrTime finds the wanted backup and reads its contents.
func (f Finder) findBackupByIDOrTime(ctx context.Context, k DatabaseBackups, id string) (backup.Backup, error) {
	moment, isMoment, err := f.ParseTimeOrLastRelease(ctx, k.Target, id)
	var b backup.Backup
	switch {
	case err != nil:
	case isMoment && len(k.Backups) > 0:
		b, err = k.findNewestUsableBefore(moment)
	default:
		b, err = k.findByIDPrefixOrLatest(id)
	}
	if err != nil {
		return b, err
	}
	return f.readBackupContents(ctx, b)
}

func (d DatabaseBackups) findByIDPrefixOrLatest(id string) (backup.Backup, error) {
	if len(d.Backups) == 0 {
		return backup.Backup{}, &ops.Error{
			Message: fmt.Sprintf("There is no backup of %s in %s.", answer.ShortName(d.Target.Database), d.Rules.StoreLocation),
			Hint:    "/db backup now " + command.QuoteArg(d.Target.Database) + " takes a backup.",
		}
	}
	found := ops.Filter(d.Backups, func(b backup.Backup) bool {
		return strings.HasPrefix(string(b.ID), id) ||
			strings.HasPrefix(strings.TrimPrefix(string(b.ID), d.Target.Database+"-"), id)
	})
	exact := slices.IndexFunc(found, func(b backup.Backup) bool { return string(b.ID) == id })
	switch {
	case id == command.Latest:
		return d.Backups[0], nil
	case exact >= 0:
		return found[exact], nil
	case len(found) == 0:
		return backup.Backup{}, d.unknownBackupError(id)
	case len(found) == 1:
		return found[0], nil
	}
	return backup.Backup{}, &ops.Error{
		Message: fmt.Sprintf("%s begin with “%s”: %s.",
			ops.FormatCount(len(found), "backup"), ops.Printable(id, answer.MaxEchoedRunes), answer.JoinNames(backupIDs(found))),
		Hint: "Type more of the id.",
	}
}

// unknownBackupError suggests backups with a similar id, or else the newest ones.
func (d DatabaseBackups) unknownBackupError(id string) error {
	if last, ok := parse.ParseRecentClockTime(id, time.Now()); ok {
		return &ops.Error{
			Message: "Which day do you mean by “" + answer.ShortName(id) + "”? The last one was " + last.Format(command.PointTimeFormat) + " (UTC).",
			Hint:    "Type the day and the time, as in that example.",
		}
	}
	if d.Rules.IsLocalFolder { // the others are from before other changes
		return &ops.Error{
			Message: "There is no copy “" + ops.Printable(id, answer.MaxEchoedRunes) + "”.",
			Hint: "Without a store, dbbot keeps a copy for 35 days, if it has room: /db backup list " +
				command.QuoteArg(d.Target.Database),
		}
	}
	similarIDs := answer.SimilarNames(id, backupIDs(d.Backups))
	if len(similarIDs) == 0 {
		similarIDs = backupIDs(d.Backups[:min(len(d.Backups), answer.MaxSimilarNames)])
	}
	return &ops.Error{
		Message: fmt.Sprintf("There is no backup “%s” of %s.", ops.Printable(id, answer.MaxEchoedRunes), answer.ShortName(d.Target.Database)),
		Hint:    "Did you mean " + strings.Join(similarIDs, ", or ") + "? /db backup list " + command.QuoteArg(d.Target.Database) + " shows all.",
	}
}

func backupIDs(backups []backup.Backup) []string {
	return ops.Map(backups, func(b backup.Backup) string { return string(b.ID) })
}

// FindBackupBeforeOrOldest finds the newest backup from before a moment. If there is none, it takes the oldest backup.
func (f Finder) FindBackupBeforeOrOldest(
	ctx context.Context, target ops.Target, point string,
) (DatabaseBackups, backup.Backup, error) {
	backups, b, err := f.FindBackup(ctx, target, strings.ToLower(point))
	if errors.Is(err, errNoBackupBefore) {
		b, err = f.readBackupContents(ctx, backups.Backups[len(backups.Backups)-1])
	}
	return backups, b, err
}

var errNoBackupBefore = errors.New("all backups are younger")

// findNewestUsableBefore finds the newest backup that was taken before a moment and did not fail its verification.
func (d DatabaseBackups) findNewestUsableBefore(at time.Time) (backup.Backup, error) {
	i := slices.IndexFunc(d.Backups, func(b backup.Backup) bool { return !b.Started.After(at) && !b.FailedVerification() })
	if i >= 0 {
		return d.Backups[i], nil
	}
	return backup.Backup{}, ops.NewError(
		ops.Textf("No backup of %s is from before %v.", answer.ShortName(d.Target.Database), ops.Time(at)),
		ops.Textf("The oldest backup is %s.", d.Backups[len(d.Backups)-1].ID), errNoBackupBefore)
}

func (f Finder) ParseTimeOrLastRelease(
	ctx context.Context, target ops.Target, word string,
) (at time.Time, isTime bool, _ error) {
	if word != command.LastReleaseWord {
		at, isTime = parse.ParseAbsoluteTime(word)
		return at, isTime, nil
	}
	for _, app := range command.FindAppsOfDatabase(f.Apps, target) {
		r, err := command.FetchDeployments(ctx, app)
		if err != nil {
			return at, false, err
		}
		if releasedAt := r.FindLastReleaseTime(); !releasedAt.IsZero() {
			return releasedAt.UTC(), true, nil
		}
	}
	return at, false, &ops.Error{
		Message: "dbbot does not know when the last release that uses " + answer.ShortName(target.Database) + " went live.",
		Hint:    "Type a time instead, such as 2h.",
	}
}
