package rehearse

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/standin"
	"github.com/dbbot/dbbot/ops/migrations/snapshot"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// queueExtensionCheck makes the batch fail if a file has created what a stand-in should replace, although its text did
// not show that.
func queueExtensionCheck(batch *pgx.Batch) {
	batch.Queue("SELECT EXISTS (" + standin.RealFunctionsSQL + ")").QueryRow(func(row pgx.Row) error {
		var exists bool
		if err := row.Scan(&exists); err != nil || !exists {
			return err
		}
		return gap.New(gap.RealExtension)
	})
}

// replaceExtensionEntries lets a restore create the stand-ins instead of their extensions.
func (r *realDatabase) replaceExtensionEntries(entries []*archive.Entry) {
	for _, extension := range r.replacedExtensions {
		for _, e := range entries {
			if e.Kind == "EXTENSION" && e.Name == extension.Name {
				e.CreateSQL = standin.BuildInstallSQL(extension)
			}
		}
	}
}

// addStandIns is for a copy of a whole database, from which the real extensions were dropped. It leaves out those that
// the steps will create. One that cannot be created counts as missing.
func (s *scratchCopy) addStandIns(ctx context.Context, steps []lint.ParsedStep) error {
	var commands []string
	for _, e := range s.job.real.replacedExtensions {
		createsIt := func(part script.Statement) bool {
			return part.Node.GetCreateExtensionStmt().GetExtname() == e.Name
		}
		if !slices.ContainsFunc(listStatements(steps), createsIt) {
			commands = append(commands, standin.BuildInstallSQL(e))
		}
	}
	if len(commands) == 0 || s.source == fromDump {
		return nil
	}

	return tryCommands(ctx, s.conn, commands)
}

// queueSchema reads the schema of the scratch database, in which each stand-in appears as its extension. It leaves the
// session without a search path.
func (s *scratchCopy) queueSchema(batch *pgx.Batch) snapshot.Schema {
	batch.Queue(clearSearchPathSQL)
	objects := snapshot.QueueRead(batch)
	queueVisit(batch, standin.MembersSQL, func(member standin.Member) { s.replaceMember(objects, member) })
	return objects
}

func (s *scratchCopy) replaceMember(objects snapshot.Schema, member standin.Member) {
	maps.DeleteFunc(objects, func(key string, o snapshot.Object) bool {
		_, isInRealSchema := s.job.real.schema[key]
		isPart := o.Parent == member.Name && o.Kind != "trigger" && o.Kind != "policy"
		isValue := o.Kind == "enum value" && strings.HasPrefix(o.Name, member.Name+".")
		return (o.Name == member.Name || isPart || isValue) && !isInRealSchema
	})

	extension := snapshot.Object{Kind: "extension", Name: member.Extension}
	extension.Sum = s.job.real.schema[extension.Key()].Sum
	objects[extension.Key()] = extension

	s.standInMembers = append(s.standInMembers, member.Name)
	standIns := ops.SortedUnique(slices.Concat(s.gaps.ListObjects(gap.StandIns), []string{member.Extension}))
	s.gaps.SetDetail(gap.StandIns, standIns...)
	s.missing.extensions = ops.Subtract(s.missing.extensions, standIns)
}

// removeStandIns removes what a report says about the objects of stand-ins, except that jobs or secrets are dropped.
func (s *scratchCopy) removeStandIns(report *compare.Report) {
	for _, member := range s.standInMembers {
		report.RemoveObject(member)
	}

	isOfResponses := func(f lint.Finding) bool { return f.Table == standin.ResponsesTable }
	report.Findings = slices.DeleteFunc(report.Findings, isOfResponses)
}

// buildStandInSQL returns what the session of a file needs for its statements about extensions, or "".
func (f *fileRunner) buildStandInSQL(step lint.ParsedStep) string {
	isRewritten := func(s script.Statement) bool { return standin.Rewrite(s) != s.Text }
	if !slices.ContainsFunc(step.Script.Statements, isRewritten) {
		return ""
	}
	return ";\n" + standin.BuildSessionSQL(f.replacedExtensions)
}

// execStatement runs a statement of a file. What it does with an extension happens to the stand-in.
func (f *fileRunner) execStatement(ctx context.Context, s script.Statement) error {
	if f.findMissingExtension(s) != "" { // findNeededExtension allows only statements that change nothing
		return nil
	}

	sql := standin.Rewrite(s)
	err := f.exec(ctx, sql)
	if refusal, isRefused := errors.AsType[*pgconn.PgError](err); isRefused && sql != s.Text {
		refusal.Position = 0
		if len(standin.ListExtensions(s.Node)) > 0 { // the real statement raises it outside any function
			refusal.Where, refusal.Routine = "", ""
		}
	}
	return err
}

// findMissingExtension returns the extension of a statement if only the real database has it, otherwise "".
func (f *fileRunner) findMissingExtension(s script.Statement) string {
	isMissing := func(name string) bool { return slices.Contains(f.missingExtensions, name) && !standin.Exists(name) }
	name, _ := ops.Find(standin.ListExtensions(s.Node), isMissing)
	return name
}

// findNeededExtension returns nil unless the file changes an extension that only the real database has.
func (f *fileRunner) findNeededExtension(step lint.ParsedStep) *gap.Gap {
	for _, s := range step.Script.Statements {
		changesNothing := s.Node.GetCreateExtensionStmt().GetIfNotExists() || s.Node.GetCommentStmt() != nil
		if name := f.findMissingExtension(s); name != "" && !changesNothing {
			return gap.New(gap.NeedsExtension, name)
		}
	}
	return nil
}

func (s *scratchCopy) countHTTPRequest(_ *pgconn.PgConn, notice *pgconn.Notice) {
	if notice.Code == standin.RequestNoticeCode {
		s.httpRequests.Add(1)
	}
}
