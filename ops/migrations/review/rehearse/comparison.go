package rehearse

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/gap"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/lint/schema"
	"github.com/dbbot/dbbot/ops/migrations/review/probe"
	"github.com/dbbot/dbbot/ops/pg/connect"
	"github.com/dbbot/dbbot/ops/pg/script"
)

// snapshotTimeout limits each of the two examinations of the scratch database.
const snapshotTimeout = probe.Timeout + 30*time.Second

// readWorkload reads the application's statements. The role of the migrations usually sees only its own ones, so the
// role that monitors the database is asked too.
func (r *rehearsalRun) readWorkload(ctx context.Context) compare.Workload {
	relations := lint.MentionedRelations(r.steps)
	own := compare.ReadWorkload(ctx, r.real, r.real.history, relations...)
	if own.HiddenCount == 0 || r.options.MonitorURL == "" || r.options.MonitorURL == r.options.URL {
		return own
	}

	conn, err := connect.Open(ctx, connect.Options{URL: r.options.MonitorURL, Application: r.applicationName(), IsForReader: true})
	if err != nil {
		return own
	}
	defer connect.Close(conn)

	settings := map[string]string{"search_path": "pg_catalog", "statement_timeout": milliseconds(readTimeout), "transaction_read_only": "on"}
	all := compare.ReadWorkload(ctx, connect.Reader{Conn: conn, Settings: settings}, r.real.history, relations...)
	if all.UnreadReason == "" && all.Total >= own.Total {
		return all
	}
	return own
}

// hashApplication returns a checksum of what the comparison depends on besides the schema: the privileges, and the
// statements that may use the relations or functions of the files.
func (r *rehearsalRun) hashApplication() string {
	names := lint.MentionedNames(r.steps)
	for _, function := range probe.ListChangedFunctions(listStatements(r.steps)) {
		names = append(names, schema.RelationName{Name: function})
	}
	for _, table := range r.workload.PreferredNames { // these include the tables of indexes
		names = append(names, schema.RelationName{Name: table})
	}

	var ids []int64
	for _, statement := range r.workload.Statements {
		text := strings.ToLower(statement.Text)
		if slices.ContainsFunc(names, func(n schema.RelationName) bool { return strings.Contains(text, strings.ToLower(n.Name)) }) {
			ids = append(ids, statement.ID)
		}
	}
	slices.Sort(ids)

	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, r.real.rightsCommands, ids)))
}

// beginComparison examines the scratch database before the files run. The caller calls finish after they have all
// succeeded. The comparison is optional, so its errors only go to the trace and the log.
func (r *rehearsalRun) beginComparison(ctx context.Context, scratch *scratchDatabase) (finish func()) {
	application := compare.Application{
		Options: probe.Options{
			OwnerRole: r.real.role, SearchPath: r.real.currentSchemas, ExemptRoles: r.real.exemptRoles,
			ProviderSchemas: r.real.providerSchemas,
			HasRealRows:     r.trace.Copy.HasRows(),
		},
		NamedTables: lint.MentionedRelations(r.judgedSteps()), Migration: listStatements(r.judgedSteps()), Copy: r,

		IsGenerated: slices.ContainsFunc(r.steps, func(s lint.ParsedStep) bool { return s.Step.File().IsGenerated }),
	}
	if !r.isOnCopiedRows { // the rehearsal without rows has checked the statements
		application.Workload = r.workload
	}

	var before *compare.Snapshot
	err := r.examine(ctx, scratch, func(ctx context.Context, conn *pgx.Conn) (err error) {
		before, err = compare.TakeSnapshot(ctx, conn, application)
		return err
	})

	return func() {
		var report compare.Report
		if err == nil {
			err = r.examine(ctx, scratch, func(ctx context.Context, conn *pgx.Conn) (err error) {
				report, err = before.CompareWithPresent(ctx, conn)
				return err
			})
		}
		if limit, isReached := errors.AsType[*gap.Gap](context.Cause(ctx)); isReached {
			r.trace.Gaps.Set(gap.Comparison, limit)
			return
		}
		if errors.Is(err, context.DeadlineExceeded) {
			r.trace.Gaps.Set(gap.Comparison, gap.New(gap.SlowComparison))
			return
		}
		if err != nil {
			r.rehearser.log.Warn("rehearsal: no comparison", "database", r.options.Alias, "cause", ops.Redact(errorWithCause(err)))
			r.trace.Gaps.Set(gap.Comparison, gap.New(gap.UncomparedSchemas))
			return
		}

		report.UntriedRoles = slices.Compact(slices.Sorted(slices.Values(append(report.UntriedRoles, r.missing.roles...))))
		if len(r.missing.roles) > 0 { // the catalogues lack their privileges and policies
			report.Before, report.After = schema.Facts{}, schema.Facts{}
		}
		r.removeStandIns(&report)
		report.UnnamedDrops = listUnnamedDrops(r.trace.Schema.Changes, r.judgedSteps())
		r.trace.Comparison = &report
	}
}

// listStatements returns nil if a file could not be parsed.
func listStatements(steps []lint.ParsedStep) (statements []script.Statement) {
	for _, step := range steps {
		if len(step.Script.Statements) == 0 {
			return nil
		}
		statements = append(statements, step.Script.Statements...)
	}
	return statements
}

// Isolate is for the comparison.
func (r *rehearsalRun) Isolate(ctx context.Context) error {
	return dropExternalObjects(ctx, r.helperConn, &r.missing)
}

// FindMissingName is for the comparison.
func (r *rehearsalRun) FindMissingName(code, message string) string {
	if !slices.Contains(undefinedErrorCodes, code) {
		return ""
	}

	failure := Failure{Code: code, Message: message}
	name, _ := ops.Find(r.missing.names, failure.mentions)
	return name
}

// ListGaps is for the comparison.
func (r *rehearsalRun) ListGaps() []probe.Gap { return r.missing.gaps }

func (r *rehearsalRun) examine(ctx context.Context, scratch *scratchDatabase, read func(context.Context, *pgx.Conn) error) (err error) {
	ctx, cancel := context.WithTimeout(ctx, snapshotTimeout)
	defer cancel()

	if r.helperConn == nil {
		r.helperConn, err = r.openHelperSession(ctx, scratch)
		if err == nil {
			err = connect.ExecScript(ctx, r.helperConn, r.settingsSQL())
		}
	}
	if err != nil {
		return err
	}

	if err := read(ctx, r.helperConn); err != nil {
		return errors.Join(err, ctx.Err())
	}
	return nil
}
