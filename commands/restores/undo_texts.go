package restores

// retainedTexts describes a retained database, and what undoing and deleting mean for it.
type retainedTexts struct {
	data           string // what the database has
	dataSince      string // the same, before the time since which the database is retained
	event          string // what has replaced it
	afterDeletion  string // what is impossible without it
	warning        string // the same on the card of the deletion
	buttonName     string // of the button that makes it live again
	buttonQuestion string
	planTitle      string // before the name of the live database
	doneTitle      string // before the name of the live database
	resultTitle    string
}

// chooseRetainedTexts tells the two kinds of retained database apart. An undo retains the restored data, so a second
// undo makes that live again.
func chooseRetainedTexts(isUndone bool) retainedTexts {
	if isUndone {
		return retainedTexts{
			data:           "the restored data",
			dataSince:      "the restored data, which was live until",
			event:          "the undo",
			afterDeletion:  "After that, the restore cannot be redone.",
			warning:        "After this, nobody can redo the restore.",
			buttonName:     "Redo restore",
			buttonQuestion: "Redo the restore?",
			planTitle:      "Redo the restore of ",
			doneTitle:      "Redid the restore of ",
			resultTitle:    "Restore redone",
		}
	}

	return retainedTexts{
		data:           "the data from before the restore",
		dataSince:      "the data from before the restore of",
		event:          "the restore",
		afterDeletion:  "After that, the restore cannot be undone.",
		warning:        "After this, nobody can undo the restore.",
		buttonName:     "Undo restore",
		buttonQuestion: "Undo the restore?",
		planTitle:      "Undo the restore of ",
		doneTitle:      "Undid the restore of ",
		resultTitle:    "Restore undone",
	}
}

// DescribeRetainedData says which data a retained database has.
func DescribeRetainedData(isUndone bool) string { return chooseRetainedTexts(isUndone).data }
