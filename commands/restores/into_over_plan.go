package restores

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/backups"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// RestorePlan is what people approve: which backup is restored, on which server, under which name.
type RestorePlan struct {
	Alias         string    `json:"alias"` // the database's name in the configuration
	Location      string    `json:"location"`
	ID            backup.ID `json:"id"`
	ArchiveSum    string    `json:"sum"`
	ReplacesLive  bool      `json:"over"`
	SystemID      string    `json:"system"` // of the destination server
	DatabaseName  string    `json:"name"`
	ServerVersion string    `json:"version"`
	NewRoles      []string  `json:"roles"` // roles that the restore creates
	Owner         string    `json:"owner"` // of all objects; empty if they keep their owners

	ReplacesSchemaInPlace bool     `json:"in_place,omitempty"` // at Supabase; older plans there replaced only rows
	Tables                []string `json:"tables,omitempty"`   // of a copy, as typed

	RemovedUsers int64 `json:"removed_users,omitempty"` // at most; see restore.DataLoss

	UndoneMigrations []toolhistory.Change `json:"undone_migrations,omitempty"` // of which the card has warned

	Erasures
}

// approvalCovers reports whether the new plan is the same. It may remove fewer accounts, and undo no migration.
func (r RestorePlan) approvalCovers(newPlan RestorePlan) bool {
	r.RemovedUsers = min(r.RemovedUsers, newPlan.RemovedUsers)
	if len(newPlan.UndoneMigrations) == 0 {
		r.UndoneMigrations = newPlan.UndoneMigrations
	}
	return reflect.DeepEqual(r, newPlan)
}

func describeRestoreDifference(was, is RestorePlan) string {
	roles := ""
	if !slices.Equal(was.NewRoles, is.NewRoles) {
		roles = "The missing roles have changed since the approval."
	}

	schema := ""
	if is.ReplacesSchemaInPlace && !was.ReplacesSchemaInPlace {
		schema = "The approval was only for rows, but this version of dbbot also replaces the schema."
	}

	users := ""
	if is.RemovedUsers > was.RemovedUsers {
		users = fmt.Sprintf("The restore would now remove %s, but the approval was for %d. "+
			"Turn off sign-ups in Supabase's dashboard first.",
			answer.FormatGroupedCount(is.RemovedUsers, "new account"), was.RemovedUsers)
	}

	migrations := ""
	if len(is.UndoneMigrations) > 0 && !reflect.DeepEqual(was.UndoneMigrations, is.UndoneMigrations) {
		migrations = "The restore would now undo other migrations than the approved plan says."
	}

	erasures := is.DescribeNewUpdates(was.Erasures)
	if !slices.Equal(was.Deletions, is.Deletions) {
		erasures = "The restore would now bring back the deleted rows of other requests than the approved plan says."
	}

	return cmp.Or(backups.DescribeOtherBackup(was.ID, is.ID), roles, schema, users, migrations, erasures)
}

// notRestoredView says that a restore that failed or was cancelled changed nothing. leftovers describe what could not
// be removed.
func (r RestorePlan) notRestoredView(leftovers []string) answer.View {
	text := answer.Text{{Text: "dbbot did not create "}, answer.LiteralName(r.DatabaseName)}
	ending := ". The partial restore is deleted."
	if r.ReplacesLive {
		text = answer.Text{answer.LiteralName(r.DatabaseName), {Text: " is unchanged"}}
		ending = ". dbbot deleted the partial restore."
	}
	if len(leftovers) > 0 {
		ending = ". " + ops.Printable(strings.Join(leftovers, " "), answer.MaxSpanRunes)
	}

	view := answer.View{Title: "Nothing changed", Lead: append(text, answer.Span{Text: ending})}
	return view.WithShortTitle("Nothing was restored")
}

// checkRestorable returns the reason why a backup cannot be restored. Only a verified backup may replace the live
// database. A restore into a new database may use any other, because it is itself a test of the backup.
func checkRestorable(d backups.DatabaseBackups, b backup.Backup, replacesLive bool) error {
	switch {
	case !d.CanDecrypt(b.Recipients):
		return &ops.Error{
			Message: string(b.ID) + " is encrypted, and dbbot has no key to decrypt it.",
			Hint:    "Set DBBOT_AGE_IDENTITY to the key, or run `dbbot restore` on a machine that has the key.",
		}
	case b.FailedVerification() && !b.FailedOnlyForMissingRows(): // approvers see missing rows, and may decide
		return &ops.Error{
			Message: string(b.ID) + " failed verification: " + backups.SummarizeFaults(b.LastVerification.Problems),
			Hint:    d.DescribeOtherVerified(b.ID),
		}
	case replacesLive && b.LastVerification == nil:
		return &ops.Error{
			Message: string(b.ID) + " was never verified, so it cannot replace a live database.",
			Hint:    d.DescribeOtherVerified(b.ID) + " To verify this one: /db backup verify " + string(b.ID),
		}
	}
	return nil
}
