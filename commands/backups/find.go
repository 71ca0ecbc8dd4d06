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
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
)

// wantedBackup is a backup as a person named it.
type wantedBackup struct {
	target      ops.Target
	id          string // as typed, or latest if the person named none
	newDatabase string // the database that a restore creates
	isCopy      bool
	tables      []string // of a copy, as typed
}

// parseBackup finds out which backup a person means, and of which database. If the person names no database, the beginning of the id
// decides. Otherwise the backup belongs to the only database with backups.
func (t Tools) parseBackup(v command.Values) (w wantedBackup, target ops.Target, err error) {
	w.id, w.newDatabase = strings.ToLower(v.Word("id")), v.Word("name")
	if slices.Contains(command.LatestWords, w.id) {
		w.id = command.Latest
	}
	if databases := v.Databases(); len(databases) > 0 {
		w.target = databases[0]
	} else {
		w.target, err = t.findDatabaseOfBackup(w.id)
	}
	return w, w.target, err
}

// findDatabaseOfBackup returns the database to which the id of a backup belongs: "orders-2026" belongs to orders, unless there is a
// database orders-2026.
func (t Tools) findDatabaseOfBackup(id string) (found ops.Target, err error) {
	found = t.findDatabaseByIDPrefix(id)
	if found.Database != "" {
		return found, nil
	}
	withBackups := ops.Filter(t.Targets, func(d ops.Target) bool { return t.Databases[d.Database].Backups != nil })
	switch {
	case len(withBackups) == 1:
		return withBackups[0], nil
	case len(t.Targets) == 1:
		return t.Targets[0], nil
	}
	return found, parse.ErrAmbiguousBackup
}

// findDatabaseByIDPrefix returns the database with whose name an id begins. Of several it returns the one with the longest name. It
// returns a zero Target if there is none.
func (t Tools) findDatabaseByIDPrefix(id string) (found ops.Target) {
	for _, d := range t.Targets {
		if strings.HasPrefix(id, strings.ToLower(d.Database)+"-") && len(d.Database) > len(found.Database) {
			found = d
		}
	}
	return found
}

// findBackup finds the backup that a person named, and returns it with the other backups of its database.
func (t Tools) findBackup(ctx context.Context, target ops.Target, id string) (k databaseBackups, b backup.Backup, err error) {
	k, err = t.ReadDatabaseBackups(ctx, target)
	if err != nil {
		return k, b, explainStoreTimeout(err)
	}
	b, err = t.findBackupByIDOrTime(ctx, k, id)
	return k, b, err
}

// findBackupByIDOrTime finds the wanted backup and reads its contents.
func (t Tools) findBackupByIDOrTime(ctx context.Context, k databaseBackups, id string) (backup.Backup, error) {
	moment, isMoment, err := t.parseTimeOrLastRelease(ctx, k.Target, id)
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
	return t.readBackupContents(ctx, b)
}

func (d databaseBackups) findByIDPrefixOrLatest(id string) (backup.Backup, error) {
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
func (d databaseBackups) unknownBackupError(id string) error {
	if last, ok := parse.ParseRecentClockTime(id, time.Now()); ok {
		return &ops.Error{
			Message: "Which day do you mean by “" + answer.ShortName(id) + "”? The last one was " + last.Format(command.PointTimeFormat) + " (UTC).",
			Hint:    "Type the day and the time, as in that example.",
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

// findBackupBeforeOrOldest finds the newest backup from before a moment. If there is none, it takes the oldest backup.
func (t Tools) findBackupBeforeOrOldest(ctx context.Context, wanted wantedPoint) (databaseBackups, backup.Backup, error) {
	backups, b, err := t.findBackup(ctx, wanted.Target, strings.ToLower(wanted.TypedPoint))
	if errors.Is(err, errNoBackupBefore) {
		b, err = t.readBackupContents(ctx, backups.Backups[len(backups.Backups)-1])
	}
	return backups, b, err
}

var errNoBackupBefore = errors.New("all backups are younger")

// findNewestUsableBefore finds the newest backup that was taken before a moment and did not fail its verification.
func (d databaseBackups) findNewestUsableBefore(at time.Time) (backup.Backup, error) {
	i := slices.IndexFunc(d.Backups, func(b backup.Backup) bool { return !b.Started.After(at) && !b.FailedVerification() })
	if i >= 0 {
		return d.Backups[i], nil
	}
	return backup.Backup{}, ops.NewError(
		ops.Textf("No backup of %s is from before %v.", answer.ShortName(d.Target.Database), ops.Time(at)),
		ops.Textf("The oldest backup is %s.", d.Backups[len(d.Backups)-1].ID), errNoBackupBefore)
}

func (t Tools) parseTimeOrLastRelease(ctx context.Context, target ops.Target, word string) (at time.Time, isTime bool, _ error) {
	if word != command.LastReleaseWord {
		at, isTime = parse.ParseAbsoluteTime(word)
		return at, isTime, nil
	}
	for _, app := range command.FindAppsOfDatabase(t.Apps, target) {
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

// wantedPoint is a moment in the past of a database, as a person typed it.
type wantedPoint struct {
	Target     ops.Target
	TypedPoint string
}
