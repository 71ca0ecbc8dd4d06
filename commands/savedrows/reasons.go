package savedrows

import (
	"strings"

	"github.com/dbbot/dbbot/ops/rows/saved"
)

// A format has the placeholders {rows}, {column} and {rule}, and no full stop, because keys may follow.

// stayFormats have the beginning of a sentence for each Tense.
var stayFormats = [2]string{"Undo does not return {rows}, ", "Undo has not returned {rows}, "}

var causesOfStaying = map[saved.Reason]string{
	saved.Edited:       "because of later writes",
	saved.DeletedSince: "because of a later deletion",
	saved.Referenced:   "because other rows refer there now",
	saved.Taken:        "because later rows have the unique values",
	saved.Orphaned:     "because the parent is missing",
	saved.Refused:      "because of the constraint {rule}",
}

// reasonFormats have a sentence for each Tense. An empty one is the same as the forecast.
var reasonFormats = map[saved.Reason][2]string{
	saved.Unjudged: {
		"dbbot could not check whether all rows of {column} can return",
		"dbbot could not check whether all rows of {column} have returned",
	},
	saved.Overwritten:    {"This overwrites later changes to {rows}"},
	saved.LosesReference: {"The reference stays empty in {rows}, because its target was deleted since"},
	saved.Dangling: {
		"A foreign key may return as NOT VALID, because the parent of {rows} was deleted since",
		"Undo has not returned the reference of {rows}, because the parent was deleted since",
	},
	saved.Undeleted:     {"The dropped foreign key would have deleted {rows} with the rows above"},
	saved.MissesTrigger: {"Undo runs no triggers, so what they keep in {rows} may not fit any more"},

	saved.UnderConversion: {"{column} may stay in the converted form in {rows} added or edited since"},
	saved.UnderDefault:    {"{column} may keep the migration's default in {rows} added or edited since"},
	saved.UnderTrigger:    {"The earlier trigger {rule} did not run for {rows} added or edited since"},
	saved.LacksValue: {
		"{column} returns without NOT NULL, because it is unique, and has no value in {rows} added since",
		"{column} has returned without NOT NULL. Give it a value in {rows}",
	},
	saved.UnfitForType: {"Undo will fail, unless you first give {column} a value of its earlier type in {rows}"},
	saved.Narrowed:     {"The earlier type of {column} rounds or cuts its values in {rows} written since"},
	saved.WrittenLate: {
		"Undo has dropped what was just written to {column}, in {rows}. The table {rule} keeps that for a week",
	},
	saved.RemovedSince: {"Since the migration, {column} has lost its values in {rows}. The old values return"},
}

// explain returns why rows are named.
func explain(count saved.Count, tense Tense) string {
	return strings.NewReplacer(
		"{rows}", formatRowsOrCount(count),
		"{column}", DescribeColumn(count),
		"{rule}", count.Rule,
	).Replace(chooseFormat(count, tense))
}

// formatRowsOrCount omits the table if the sentence names it elsewhere.
func formatRowsOrCount(count saved.Count) string {
	if count.Column != "" || count.Reason == saved.WrittenLate || count.Reason == saved.RemovedSince {
		return FormatRowCount(count)
	}
	return formatRows(count)
}

func chooseFormat(count saved.Count, tense Tense) string {
	switch {
	case count.Reason == saved.Refused && count.Rule == "":
		return stayFormats[tense] + "because PostgreSQL or a trigger has refused the old values"
	case count.Reason == saved.Edited && count.IsDerived:
		return "Undo runs no triggers, so what they keep in {rows} edited since may not fit any more"
	case count.Reason == saved.WrittenLate && count.IsUnknown:
		return "{column} is too large to search for values written during the Undo. Those after the backup are lost"
	case count.Reason == saved.RemovedSince && count.IsUnknown:
		return "dbbot does not know whether values of {column} were removed since. They would return"
	case causesOfStaying[count.Reason] != "":
		return stayFormats[tense] + causesOfStaying[count.Reason]
	case reasonFormats[count.Reason][tense] != "":
		return reasonFormats[count.Reason][tense]
	}
	return reasonFormats[count.Reason][Forecast]
}
