package gap

// These are about the replay of a folder, which has no real database.
var (
	HistoryFailed     = Kind{text: "The history does not replay."}
	HistoryEnded      = Kind{text: "The history does not replay beyond {file}."}
	NeedsRowsOrRights = Kind{text: "It may need rows or rights that the temporary database lacks."}
	FailedInReplay    = Kind{text: "PostgreSQL stopped {file} in line {line}: {message}."}
	OmittedStatement  = Kind{text: "Line {line} of {file}, {objects}, cannot run on a temporary server."}
	NotRunnable       = Kind{text: "{message}."}
)

// These leave a refusal in a replay, but the real database may accept the statement.
var (
	OtherServer     = Kind{text: "Another version or an extension may accept it."}
	EarlierOmission = Kind{text: "An earlier statement that did not run here may prevent that."}
	OtherHistory    = Kind{text: "Your database may have another schema than the earlier files create."}
)
