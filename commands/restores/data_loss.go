package restores

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/backup/restore"
)

// DescribeDataLoss lists how the tables of the live database differ from the backup. It omits the schema of table names if all tables are
// in public.
func DescribeDataLoss(loss restore.DataLoss) (sentences []string) {
	displayName := func(table string) string { return strings.TrimPrefix(table, "public.") }
	isOutsidePublic := func(table string) bool { return !strings.HasPrefix(table, "public.") }
	hasOtherSchema := slices.ContainsFunc(loss.ChangedTables, func(t restore.TableChange) bool { return isOutsidePublic(t.Name) }) ||
		slices.ContainsFunc(slices.Concat(loss.MissingTables, loss.DroppedTables), isOutsidePublic)
	if hasOtherSchema {
		displayName = func(table string) string { return table }
	}
	for _, table := range loss.ChangedTables {
		live := answer.FormatGroupedCount(table.LiveRows, "row")
		switch {
		case table.LiveRows < 0:
			live = "an unknown number of rows"
		case table.IsEstimate:
			live = "about " + live
		}
		sentences = append(sentences, fmt.Sprintf("%s has %s now, and %s in the backup.",
			displayName(table.Name), live, answer.FormatGroupedCount(table.BackupRows, "row")))
	}
	for _, table := range loss.MissingTables {
		sentences = append(sentences, displayName(table)+" is not in the backup.")
	}
	for _, table := range loss.DroppedTables {
		sentences = append(sentences, displayName(table)+" is only in the backup, and returns.")
	}
	return sentences
}

// InPlaceRestoreText says what a restore over a Supabase project does.
const InPlaceRestoreText = "dbbot replaces the application's schema, rows, privileges and policies, and blocks reads and writes meanwhile. " +
	"It fills auth only if none of the backup's users exists, and storage only if it is empty."

// InPlaceUndoText says what the undo of such a restore does.
const InPlaceUndoText = "dbbot brings it back, and blocks reads and writes meanwhile. It keeps the current data."

// DescribeNewUsers says what happens to those who signed up at Supabase after the backup.
func DescribeNewUsers(loss restore.DataLoss) string {
	return "auth.users has " + answer.FormatGroupedCount(loss.NewUsers, "user") + " more than in the backup. " +
		"New users keep their login, but lose their rows, such as a profile."
}

// DescribeRemovedUsers says that the users of the backup replace those who signed up at Supabase after a reset.
func DescribeRemovedUsers(loss restore.DataLoss) string {
	return "Removes " + answer.FormatGroupedCount(loss.RemovedUsers, "new account") + ". " +
		"None of the backup's users exists, so they replace everything in auth. An undo brings the new accounts back."
}

// DescribeReplacedUsers is DescribeRemovedUsers for the result.
func DescribeReplacedUsers(result restore.Report) string {
	return "The backup's users have replaced " + answer.FormatGroupedCount(result.RemovedUsers, "new account") + ". " +
		"An undo brings the new accounts back."
}
