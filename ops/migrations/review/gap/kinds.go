package gap

// Kind says why evidence is missing. Gap.String fills the fields of a gap into its sentence.
type Kind struct {
	text       string
	isFallback bool // the words of Gap.Err replace the text, if it has any
}

// These prevent a rehearsal.
var (
	FromFork = Kind{text: "No branch of the repository has this commit, so it may come from a fork. " +
		"dbbot sends such SQL to no database."}
	UnknownOrigin = Kind{text: "dbbot could not check whether the files come from a fork: {error}"}
	LocalMCP      = Kind{text: "dbbot mcp never rehearses. For that, ask in Slack, or use /db agent."}
	TurnedOff     = Kind{text: "The setting rehearse is off in dbbot.yml."}
	ResumedFile   = Kind{text: "The run continues in the middle of a file."}
	ReaderOnly    = Kind{text: "dbbot only rehearses for people who may request the migration."}
	Unmerged      = Kind{text: "dbbot does not try unmerged files on the live server."}
)

// These have an error.
var (
	NotPrepared = Kind{text: "It could not be prepared. See dbbot's log.", isFallback: true}
	NoAnswer    = Kind{text: "The database did not answer.", isFallback: true}
	NotCopied   = Kind{text: "The tables could not be copied. See dbbot's log.", isFallback: true}
	UnreadSizes = Kind{text: "The table sizes could not be read: {error}"}
)

// These are interruptions and limits.
var (
	Closing       = Kind{text: "dbbot is stopping."} // another process must repeat the rehearsal
	InternalError = Kind{text: "dbbot had an internal error. See its log."}
	ServerStopped = Kind{text: "The rehearsal server stopped it."}
	SlowDump      = Kind{text: "pg_dump cannot read the schema in {seconds} seconds. " +
		"Install {objects}, or run dbbot nearer to the database."}
	Timeout        = Kind{text: "It took longer than {seconds} seconds{untried}."}
	SlowComparison = Kind{text: "The rehearsal took too long{untried}."}
	DiskFull       = Kind{text: "The disk of dbbot's machine is nearly full{untried}."}
	UnknownGrowth  = Kind{text: "The size of the scratch database could not be read{untried}."}
	Growth         = Kind{text: "The rehearsal wrote more than {limit}{untried}."}
	TempFiles      = Kind{text: "The rehearsal needed more than {limit} of temporary files{untried}."}
	SmallServer    = Kind{text: "The rehearsal needed more memory or space than a temporary server has{untried}."}
	LiveLimit      = Kind{text: "For a higher limit, set rehearsal_url to another server."}
)

// These withdraw a result, because it may come from a difference between the copy and the real database.
var (
	LessMemory     = Kind{text: "The copy has less maintenance_work_mem than the real database."}
	LacksData      = Kind{text: "The copy lacks {objects}, which the file may need."}
	LacksCode      = Kind{text: "The copy lacks {objects}."}
	LacksName      = Kind{text: "The copy lacks {names}, which the real database has."}
	LacksRows      = Kind{text: "The copy has no rows, and the file needs those of {names}."}
	LacksFile      = Kind{text: "An earlier file was not rehearsed, and may create what this one needs."}
	StandInVersion = Kind{text: "The copy has a stand-in for an extension, whose version may differ."}
	OtherRights    = Kind{text: "dbbot's role has other rights in the copy than in the real database."}
	PartialCopy    = Kind{
		text: "The database is too large to copy all tables, and a trigger or function may need the others.",
	}
	UsesEmptyTables = Kind{text: "It also uses {names}. The database is too large to copy these rows."}
	UsesOmittedRows = Kind{text: "The backup leaves out the rows of {objects}, and the result may depend on them."}
	FailedInCopy    = Kind{text: "PostgreSQL stopped {file} there: {message}."}
	FailedOnRows    = Kind{text: "PostgreSQL says: {message}."}
	WaitingSkipped  = Kind{text: "The earlier migration {file} was not rehearsed."}
	WaitingFailed   = Kind{text: "The earlier migration {file} failed in the rehearsal: {message}."}
)

// These leave a failure, but the real database may accept the statement.
var (
	OtherRows          = Kind{text: "The scratch database has other rows than the real one."}
	NoRows             = Kind{text: "The scratch database has no rows, and the statement may need some."}
	InsideFunction     = Kind{text: "The error came from a function or a DO block, which may depend on rows."}
	FewerObjects       = Kind{text: "The scratch database lacks some objects of the real one."}
	EarlierFileSkipped = Kind{text: "An earlier file was not rehearsed."}
	OtherVersion       = Kind{text: "The rehearsal server has another version."}
	OtherSchema        = Kind{text: "The schema of the scratch database differs slightly."}
)

// These are about a file that does not run.
var (
	FileSkipped      = Kind{text: "{file} was not rehearsed."}
	ActsOutside      = Kind{text: "Line {line}, {objects}, acts outside the database."}
	MayActOutside    = Kind{text: "dbbot could not analyse the file, which may act outside the database: {objects}."}
	RealExtension    = Kind{text: "It creates an extension that acts outside the database."}
	ChangesShared    = Kind{text: "It changes objects that all databases share."}
	CommitsUnchecked = Kind{text: "It commits by itself, and runs code that may change the server's roles."}
	NeedsExtension   = Kind{text: "It needs the extension {names}, which the scratch database lacks."}
)

// These are about the rows of small tables.
var (
	LargeTable = Kind{text: "{objects} has {bytes}, and dbbot copies up to {limit} in total."}
	HiddenRows = Kind{text: "Row security or a missing right hides rows of {objects} from the role of the migrations."}
	SlowFiles  = Kind{text: "The files take too long for a rehearsal."}
	LongLocks  = Kind{text: "dbbot stopped the files after {duration} on a copy. " +
		"The real run holds its locks that long, or longer."}
	ManyTables          = Kind{text: "Triggers, functions or foreign keys lead to too many other tables."}
	ChangesSharedOnRows = Kind{text: "With rows, a file changes objects that all databases share."}
)

// These are about the effect on the application.
var (
	UncomparedSchemas = Kind{text: "dbbot could not compare the schemas. See its log."}
	SchemaNeedsRows   = Kind{
		text: "The files need rows to change the schema, so dbbot could not check the application afterwards.",
	}
	UncomparedValues = Kind{text: "dbbot could not compare the values before and after the files."}
	UntriedPolicies  = Kind{text: "dbbot could not try the policies as {objects}."}
	MissingCode      = Kind{text: "The copy lacks {first}, so dbbot could not try all code that this change affects."}
	UntriedCode      = Kind{
		text: "dbbot could not try {names}. The code is too slow, writes too much, or cannot be read.",
	}
	NoWorkload = Kind{
		text:       "pg_stat_statements has no statement of these tables that dbbot can repeat.",
		isFallback: true,
	}
)

// These have the Part Detail.
var (
	MissingObjects = Kind{text: "The scratch database lacked {list}."}
	OtherLocale    = Kind{text: "It was not tried with the locale {names}."}
	StandIns       = Kind{text: "Stand-ins that do nothing replaced {objects}. " +
		"Requests, schedules and the commands of jobs were not checked."}
	OmittedRows           = Kind{text: "The rows of {objects} were not tried, because the backup leaves them out."}
	UntriedUpdates        = Kind{text: "A limit stopped dbbot from trying later updates of all rows in {names}."}
	UncomparedDefinitions = Kind{text: "dbbot could not compare the old and the new definitions."}
)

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
