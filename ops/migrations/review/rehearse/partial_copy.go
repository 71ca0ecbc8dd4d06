package rehearse

import (
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/planner"
	"github.com/dbbot/dbbot/ops/migrations/review/compare"
	"github.com/dbbot/dbbot/ops/migrations/review/lint"
	"github.com/dbbot/dbbot/ops/migrations/review/namegraph"
	"github.com/dbbot/dbbot/ops/migrations/snapshot"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// Loading a copy and each reading of its catalogue take longer with every table. So the copy of a large schema lacks
// the tables that neither the files nor the application's statements can reach. These do not count as missing.

// maxTablesOfWholeCopy is the size up to which a copy has all tables, because omitting some would save little.
const maxTablesOfWholeCopy = 200

// omitUnreachableTables returns the entries that the copy needs.
func (s *scratchCopy) omitUnreachableTables(entries []*archive.Entry) []*archive.Entry {
	tables := ops.Filter(entries, func(e *archive.Entry) bool { return e.Kind == "TABLE" })
	if len(tables) <= s.job.rehearser.maxTablesOfWholeCopy {
		return entries
	}

	omitted := namegraph.ListUnreachableEntries(entries, s.describeUse())
	if len(omitted) == 0 {
		return entries
	}

	s.wanted = s.wanted.omitTables(omitted)
	isOmitted := ops.NewSet(omitted)
	return ops.Filter(entries, func(e *archive.Entry) bool { return !isOmitted[e] })
}

// describeUse includes the down files, which run in the copy for the reverses of earlier files.
func (s *scratchCopy) describeUse() namegraph.Use {
	var downSteps []planner.Step
	for _, parsed := range s.job.steps {
		if s.job.options.PreparesReverses && parsed.Step.Migration.IsReversible() {
			downSteps = append(downSteps, planner.Step{Migration: parsed.Step.Migration, Down: true})
		}
	}

	texts := ops.Map(s.job.workload.Statements, func(r compare.RecordedStatement) string { return r.Text })
	texts = append(texts, s.job.real.history.Name)
	if s.smallTables != nil {
		texts = append(texts, ops.Map(s.smallTables.copied, func(t liveTable) string { return t.Key })...)
		texts = append(texts, s.smallTables.keys...)
	}

	return namegraph.Use{
		Migration:   listStatements(slices.Concat(s.job.steps, lint.ParseSteps(downSteps))),
		OtherTexts:  texts,
		KeptSchemas: s.job.real.providerSchemas,
	}
}

// omitTables returns the reading of a schema without these entries. It does not change the shared reading.
func (s schemaReading) omitTables(entries []*archive.Entry) schemaReading {
	unquote := func(name string) string { return strings.ReplaceAll(name, `"`, "") }
	isOmitted := map[string]bool{} // by the unquoted name of a relation, with its schema
	for _, e := range entries {
		if e.Kind == "TABLE" {
			isOmitted[unquote(e.Schema+"."+e.Name)] = true
		}
	}

	isOmittedName := map[string]bool{}
	for _, o := range s.schema {
		if !isOmitted[unquote(o.Parent)] {
			continue
		}
		if name, isPart := strings.CutPrefix(o.Name, o.Parent+"."); isPart {
			isOmittedName[ops.UnquoteName(name)] = true
		} else { // an index or a sequence
			isOmitted[unquote(o.Name)] = true
		}
	}

	s.schema = maps.Clone(s.schema)
	maps.DeleteFunc(s.schema, func(_ string, o snapshot.Object) bool {
		return isOmitted[unquote(o.Name)] || isOmitted[unquote(o.Parent)]
	})
	s.names = ops.Filter(s.names, func(name string) bool { return !isOmittedName[name] })
	s.rightsCommands = ops.Filter(s.rightsCommands, func(c rightsCommand) bool { return !isOmitted[unquote(c.Object)] })
	return s
}
