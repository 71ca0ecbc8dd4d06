package rehearse

import (
	"context"
	"errors"
	"slices"

	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/rows/relation"

	pg "github.com/pganalyze/pg_query_go/v6"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/scratchserver"
	"github.com/dbbot/dbbot/ops/pg/script"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// Folder is a history of migrations, from which a replay builds the schema.
type Folder struct {
	Earlier []lint.ParsedStep
	Plans   [][]lint.ParsedStep // the new files; each plan is history for the next one

	IsOfSupabase   bool
	MayLackObjects bool // the database may have objects that no file creates
}

// Replay says how far PostgreSQL has tried the new files of a folder.
type Replay struct {
	Major      int // of the server; 0 if none has started
	TriedCount int
	Gaps       gap.List
}

// Replay runs the earlier files of a folder in an empty database on a temporary server, and then the new ones. It has
// the guards and limits of a rehearsal. The steps of folder.Plans get their refusals, and the traces of changed types.
func (r *Rehearser) Replay(ctx context.Context, folder Folder) Replay {
	job := r.newRehearsal(Options{}, slices.Concat(folder.Earlier, slices.Concat(folder.Plans...)), rehearsalTimeout)
	job.real = newAssumedDatabase(folder)
	replay := &replayRun{job: job, folder: folder}

	trace := job.runUntilClosed(ctx, func(ctx context.Context) (record, error) {
		err := job.useChosenServer(ctx, folder.describeNeed(job.steps), replay.replayOn)
		return record{Steps: make([]Step, replay.begunCount)}, err // so that a limit names the file
	})
	replay.Gaps = append(replay.Gaps, trace.Gaps...)
	return replay.Replay
}

// newAssumedDatabase has the settings that a rehearsal would read from the real database.
func newAssumedDatabase(folder Folder) *realDatabase {
	real := &realDatabase{searchPath: `"$user", public`, timeZone: "UTC", maintenanceBytes: 64 << 20}
	if folder.IsOfSupabase {
		real.searchPath += ", extensions"
	}
	return real
}

type replayRun struct {
	Replay
	job    *rehearsal
	db     *scratchCopy
	folder Folder

	creatableExtensions []string
	omittedSQL          string // the statements that have not run, so that their objects are missing
	begunCount          int    // of files
	lacksExtension      bool
}

func (r *replayRun) replayOn(ctx context.Context, choice scratchserver.Choice) error {
	if choice.Kind != scratchserver.Temporary {
		return explainMissingServer(choice)
	}

	options := connect.Options{DisplayName: "The temporary server", CancelTimeout: cancelTimeout}
	server, err := openTemporaryServer(ctx, options, choice)
	if err != nil {
		return err
	}
	server.database = scratchPrefix + newID()
	r.db = r.job.newCopy(server, fromDump)
	defer r.db.close()

	if err := r.createDatabase(ctx); err != nil {
		const message = "The database on the temporary server could not be created."
		return ensureMessage(err, message, ops.RedactedExcerpt(err.Error()))
	}

	r.Major = choice.Major
	if err = r.db.limitSize(ctx, r.runFolder); err != nil {
		return errors.Join(errInterrupted, err)
	}
	return nil
}

// creatableExtensionsSQL lists the extensions that files can create, although they run without a superuser.
const creatableExtensionsSQL = `SELECT name::text FROM pg_available_extension_versions WHERE trusted
	EXCEPT SELECT extname::text FROM pg_extension`

func (r *replayRun) createDatabase(ctx context.Context) (err error) {
	scratch := r.db.server
	if _, err := scratch.adminConn.Exec(ctx, "CREATE DATABASE "+scratch.database+" TEMPLATE template0"); err != nil {
		return err
	}
	if err = r.db.openSession(ctx); err != nil {
		return err
	}

	r.creatableExtensions, err = relation.QueryTexts(ctx, r.db.conn, creatableExtensionsSQL)
	if err != nil {
		return err
	}

	commands := []string{ // a role can become an owner only where it may create objects
		"GRANT CREATE ON DATABASE " + scratch.database + " TO PUBLIC",
		"GRANT ALL ON SCHEMA public TO PUBLIC",
		"ALTER DEFAULT PRIVILEGES GRANT ALL ON SCHEMAS TO PUBLIC",
	}
	if r.folder.IsOfSupabase {
		commands = append(commands, standin.BuildSupabaseSQL())
	}
	return connect.ExecScript(ctx, r.db.conn, commands...)
}

// runFolder stops where the history fails, because later files would meet another schema than in the real database.
func (r *replayRun) runFolder(ctx context.Context) error {
	runner, err := r.db.newFileRunner(ctx, &Observation{})
	if err != nil {
		return err
	}
	for _, step := range r.folder.Earlier {
		trace, err := r.runFile(ctx, runner, step)
		if err != nil {
			return err
		}
		if trace.Failure != nil {
			r.Gaps.Add(gap.Stopped, &gap.Gap{Kind: gap.HistoryFailed, Next: trace.Failure.toGap(step)})
			return nil
		}
	}

	for i, plan := range r.folder.Plans {
		isNewest := i == len(r.folder.Plans)-1
		hasHistory := i > 0 || len(r.folder.Earlier) > 0
		hasPassed, err := r.runPlan(ctx, plan, !isNewest || !hasHistory)
		if err != nil {
			return err
		}
		if !hasPassed && !isNewest {
			r.Gaps.Add(gap.Stopped, &gap.Gap{Kind: gap.HistoryEnded, File: plan[len(plan)-1].Step.Migration.Name})
			return nil
		}
	}
	return nil
}

// runPlan goes on after a file that fails, so that one run finds the refusals of all files.
// It returns true if none has failed.
func (r *replayRun) runPlan(ctx context.Context, plan []lint.ParsedStep, mayLackObjects bool) (bool, error) {
	runner, err := r.db.newFileRunner(ctx, &Observation{}) // it traces the relations that exist now
	if err != nil {
		return false, err
	}

	hasPassed := true
	for i := range plan {
		step := &plan[i]
		trace, err := r.runFile(ctx, runner, *step)
		if err != nil {
			return false, err
		}

		r.recordResult(step, trace, mayLackObjects || r.folder.MayLackObjects)
		if trace.Failure != nil {
			hasPassed = false
			r.omittedSQL += string(step.Step.File().SQL)
		}
	}
	return hasPassed, nil
}

// runFile returns the trace of one file, without its statements that cannot run here.
func (r *replayRun) runFile(ctx context.Context, runner *fileRunner, step lint.ParsedStep) (*Observation, error) {
	r.begunCount++

	step.Script.Statements = slices.Clone(step.Script.Statements)
	for i, s := range step.Script.Statements {
		if r.cannotRun(s) {
			r.omittedSQL += s.Text
			r.lacksExtension = r.lacksExtension || s.Node.GetCreateExtensionStmt() != nil
			step.Script.Statements[i] = replaceWithNoOperation(s)
		}
	}

	if reason := step.Script.RefusalReason; reason != "" { // it may be a program that creates anything
		r.folder.MayLackObjects = true
		return &Observation{Steps: []Step{{Gap: &gap.Gap{Kind: gap.NotRunnable, Message: reason}}}}, nil
	}

	runner.trace = &Observation{}
	if err := runner.runSteps(ctx, []lint.ParsedStep{step}); err != nil {
		return nil, err
	}
	if skip := runner.trace.Steps[0].Gap; skip != nil {
		if skip.Kind == gap.RealExtension { // the file may have committed it, so no other file may follow
			return nil, &gap.Gap{Kind: gap.FileSkipped, File: step.Step.Migration.Name, Next: skip}
		}
		r.omittedSQL += string(step.Step.File().SQL)
	}
	if runner.trace.allStepsPassed() {
		return runner.trace, nil
	}

	if err := runner.exec(ctx, "ROLLBACK"); err != nil {
		return nil, err
	}
	return runner.trace, runner.refreshFileNodes(ctx)
}

// recordResult gives the linter what PostgreSQL has shown about a new file, and names what it has not tried.
func (r *replayRun) recordResult(step *lint.ParsedStep, trace *Observation, mayLackObjects bool) {
	name := step.Step.Migration.Name
	if skip := trace.Steps[0].Gap; skip != nil {
		r.Gaps.Add(gap.File, &gap.Gap{Kind: gap.FileSkipped, File: name, Next: skip})
		return
	}
	if f := trace.Failure; f != nil && f.needsRowsOrRights(*step) {
		r.Gaps.Add(gap.File, &gap.Gap{Kind: gap.NeedsRowsOrRights, Next: f.toGap(*step)})
		return
	}

	r.TriedCount++
	if trace.Failure != nil {
		step.Refusal = r.judgeRefusal(trace.Failure, *step, mayLackObjects)
	}

	step.Traces = make([]*lint.StatementTrace, len(step.Script.Statements))
	for i, s := range step.Script.Statements {
		traced, isTraced := trace.StatementAt(0, i)
		switch {
		case r.cannotRun(s):
			line := step.Step.File().SourceLine(s.Line)
			r.Gaps.Add(gap.File, &gap.Gap{Kind: gap.OmittedStatement, File: name, Line: line, Objects: []string{s.Tag}})
		case isTraced && changesOnlyTypes(s): // the rules cannot know whether that rewrites the rows
			step.Traces[i] = &traced.Trace
		}
	}
}

func changesOnlyTypes(s script.Statement) bool {
	commands := sqltree.AlterCommands(s.Node)
	isOther := func(c *pg.AlterTableCmd) bool { return c.GetSubtype() != pg.AlterTableType_AT_AlterColumnType }
	return len(commands) > 0 && !slices.ContainsFunc(commands, isOther)
}

// The files of a replay can create neither roles nor most extensions. So the server gets those that they name before
// any file runs, and the statements that would create them are left out.

// describeNeed asks for the newest server, with the roles and extensions that the files name.
func (f Folder) describeNeed(steps []lint.ParsedStep) scratchserver.Need {
	need := scratchserver.Need{
		AcceptsNewer:       true,
		AcceptsOtherLocale: true,
		Login:              "postgres",
		JoinsAllRoles:      true,
		Bytes:              maxSmallTableBytes,
		Settings:           map[string]string{"temp_file_limit": "1GB"},
	}

	var roles []string
	if f.IsOfSupabase {
		roles = []string{"anon", "authenticated", "service_role"}
	}
	for _, s := range lint.ListStatements(steps) {
		roles = append(roles, listRoles(s.Node)...)
		need.Extensions = addCreatedExtension(need.Extensions, s.Node.GetCreateExtensionStmt())
	}

	for _, name := range ops.SortedUnique(roles) {
		if !slices.Contains([]string{"", "public", "none"}, name) {
			need.Roles = append(need.Roles, scratchserver.Role{Name: name})
		}
	}
	return need
}

// listRoles may return empty and reserved names.
func listRoles(n *pg.Node) (names []string) {
	names = ops.Map(schema.ListParts[*pg.RoleSpec](n), (*pg.RoleSpec).GetRolename)
	return append(names, n.GetCreateRoleStmt().GetRole())
}

// addCreatedExtension accepts a nil statement.
func addCreatedExtension(all []scratchserver.Extension, created *pg.CreateExtensionStmt) []scratchserver.Extension {
	hasName := func(e scratchserver.Extension) bool { return e.Name == created.GetExtname() }
	if created == nil || slices.ContainsFunc(all, hasName) {
		return all
	}

	home := script.FindOption(created.GetOptions(), "schema").GetArg().GetString_().GetSval()
	return append(all, scratchserver.Extension{Name: created.GetExtname(), Schema: home})
}

// cannotRun reports whether a statement acts outside the database, or needs a superuser for an extension.
func (r *replayRun) cannotRun(s script.Statement) bool {
	alone := lint.ParsedStep{Script: script.Script{Statements: []script.Statement{s}}}
	return findExternalAccess(alone) != nil || slices.ContainsFunc(standin.ListExtensions(s.Node), r.needsSuperuser)
}

func (r *replayRun) needsSuperuser(extension string) bool {
	return !standin.Exists(extension) && !slices.Contains(r.creatableExtensions, extension)
}

// replaceWithNoOperation keeps the place of a statement in its file and its transaction.
func replaceWithNoOperation(s script.Statement) script.Statement {
	replacement := script.Parse([]byte("RESET application_name")).Statements[0]
	replacement.ForbidsTransaction = s.ForbidsTransaction
	replacement.IsFollowedByCommit = s.IsFollowedByCommit
	return replacement
}
