package inplace

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/backup/restore/load"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// mainServiceTables say by schema whether a service of Supabase is in use. A restore fills only a service that is not.
var mainServiceTables = map[string]string{
	ownership.AuthSchema:    "auth.users",
	ownership.StorageSchema: "storage.objects",
}

// findDataWithRows returns the data entries outside the application that have rows, in the archive's order.
func findDataWithRows(ctx context.Context, a *fetch.Archive) (entries []*archive.Entry, _ error) {
	index := fetch.NewIndex(a.Entries)
	for _, e := range a.Entries {
		isOtherData := e.Kind == archive.KindTableData && !index.IsApplication[e.ID]
		if !isOtherData || ownership.IsServiceHistory(load.CopiedTableName(e.CopySQL)) {
			continue
		}
		hasRows, err := a.HasRows(ctx, e)
		if err != nil {
			return nil, err
		}
		if hasRows {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// findTablesInUse returns which of some tables exist and have rows that the role can read, by quoted name.
func (r *replacementRun) findTablesInUse(ctx context.Context, names []string) (map[string]bool, error) {
	const inUseSQL = `SELECT c.oid::regclass::text, CASE WHEN has_table_privilege(c.oid, 'SELECT') AND NOT row_security_active(c.oid)
			THEN query_to_xml(format('SELECT 1 FROM %s LIMIT 1', c.oid::regclass), false, true, '')::text <> '' ELSE false END
		FROM pg_class c WHERE c.oid::regclass::text = ANY ($1)`
	rows, _ := r.live.Query(ctx, inUseSQL, names) // CollectMap has the error
	return connect.CollectMap[string, bool](rows)
}

// stageServiceRows copies the backup's rows of unused services into temporary tables, before anything is locked. It returns the
// statements that insert them. It reports the rows outside the application that will still be missing.
func (r *replacementRun) stageServiceRows(ctx context.Context, a *fetch.Archive) (fillSQL []string, _ error) {
	entries, err := findDataWithRows(ctx, a)
	if err != nil {
		return nil, err
	}
	nameOf := func(e *archive.Entry) string { return load.CopiedTableName(e.CopySQL) }
	isInUse, err := r.findTablesInUse(ctx, slices.AppendSeq(ops.Map(entries, nameOf), maps.Values(mainServiceTables)))
	if err != nil {
		return nil, err
	}

	if r.replacesUsers {
		maps.DeleteFunc(isInUse, func(name string, _ bool) bool {
			return strings.HasPrefix(name, ownership.AuthSchema+".")
		})
	}

	isFilled := map[string]bool{} // by schema
	for _, e := range entries {
		mainTable, isService := mainServiceTables[e.Schema]
		isFilled[e.Schema] = isFilled[e.Schema] || isService && !isInUse[mainTable] && !isInUse[nameOf(e)]
	}
	r.changedServiceTables = ops.Filter(r.serviceTables, func(t savedTable) bool { return isFilled[t.Schema] })

	var staging stagedTables
	for _, t := range r.serviceTables {
		e, hasRows := ops.Find(entries, func(e *archive.Entry) bool { return nameOf(e) == t.QuotedName })
		if hasRows && isFilled[t.Schema] {
			fillSQL = append(fillSQL, staging.add(e, t))
			isInUse[t.QuotedName] = true
			r.fillsUsers = r.fillsUsers || t.QuotedName == mainServiceTables[ownership.AuthSchema]
		} else if hasRows && t.QuotedName == mainServiceTables[ownership.AuthSchema] {
			staging.add(e, t)
		}
	}
	for _, e := range a.Entries {
		if e.Kind == "SEQUENCE SET" && isFilled[e.Schema] {
			fillSQL = append(fillSQL, buildServiceSequenceSQL(e))
		}
	}

	if err := connect.ExecScript(ctx, r.live, staging.createSQL...); err != nil {
		return nil, err
	}
	if _, err := copyData(ctx, a, r.live, staging.entries); err != nil {
		return nil, err
	}

	r.reportMissingRows(ops.Filter(entries, func(e *archive.Entry) bool { return !isInUse[nameOf(e)] }), isFilled)
	isOfAuth := func(e *archive.Entry) bool { return e.Schema == ownership.AuthSchema }
	if slices.ContainsFunc(staging.entries, isOfAuth) && !isFilled[ownership.AuthSchema] {
		err = r.reportMissingUsers(ctx)
	}
	return fillSQL, err
}

// setServiceSequenceSQL never moves a sequence back, because a rollback would not undo that. Its parameters are the
// name of the sequence and the statement that sets it.
const setServiceSequenceSQL = `DECLARE sequence regclass := to_regclass(%s); issued bigint; BEGIN
	IF has_sequence_privilege(sequence, 'UPDATE') THEN
		IF has_sequence_privilege(sequence, 'SELECT, USAGE') THEN issued := pg_sequence_last_value(sequence); END IF;
		EXECUTE %s;
		IF issued IS NOT NULL THEN PERFORM setval(sequence, greatest(issued, pg_sequence_last_value(sequence))); END IF;
	END IF; END`

// buildServiceSequenceSQL sets a sequence if this version of the service has it, and if the role may.
func buildServiceSequenceSQL(e *archive.Entry) string {
	body := fmt.Sprintf(setServiceSequenceSQL, ops.QuoteLiteral(quoteEntryName(e)), ops.QuoteLiteral(e.CreateSQL))
	return "DO " + ops.QuoteLiteral(body)
}

// stagedTables are temporary tables with the columns of the backup. A newer version of a service may have other columns.
type stagedTables struct {
	createSQL []string
	entries   []*archive.Entry
}

// add returns the statement that inserts the staged rows into the live table.
func (s *stagedTables) add(e *archive.Entry, live savedTable) (insertSQL string) {
	var definitions, common []string
	_, columns, _ := strings.Cut(e.CopySQL, " (")
	columns, _, _ = strings.Cut(columns, ") FROM stdin")
	for column := range strings.SplitSeq(columns, ", ") {
		if columnType, exists := live.ColumnTypes[column]; exists {
			definitions, common = append(definitions, column+" "+columnType), append(common, column)
		} else {
			definitions = append(definitions, column+" text")
		}
	}

	name := "pg_temp." + connect.QuoteIdent(e.Schema+"_"+e.Name)
	staged := *e
	staged.CopySQL = "COPY " + name + " FROM stdin;"
	s.entries = append(s.entries, &staged)
	s.createSQL = append(s.createSQL, "DROP TABLE IF EXISTS "+name, "CREATE TABLE "+name+" ("+joinSQL(definitions)+")")

	const fillSQL = "INSERT INTO %s (%s) OVERRIDING SYSTEM VALUE SELECT %[2]s FROM %s ON CONFLICT DO NOTHING"
	return fmt.Sprintf(fillSQL, live.QuotedName, joinSQL(common), name)
}

// reportMissingRows names tables that have rows only in the backup. Those of a service in use change all the time.
func (r *replacementRun) reportMissingRows(entries []*archive.Entry, isFilled map[string]bool) {
	var names []string
	for _, e := range entries {
		switch {
		case e.Schema == ownership.VaultSchema:
			r.addRemainingWork("The secrets in Vault are not restored. Enter them again in Supabase's dashboard")
		case e.Schema == ownership.CronSchema, e.Schema == ownership.StateSchema:
		case ownership.IsServiceSchema(e.Schema) && !isFilled[e.Schema]:
		default:
			names = append(names, e.Schema+"."+e.Name)
		}
	}
	if len(names) > 0 {
		r.report.Notes = append(r.report.Notes, "Outside the application, the rows of "+ops.JoinNames(names, len(names))+" are not restored.")
	}
}

func (r *replacementRun) addRemainingWork(sentence string) {
	r.report.IncompleteObjects = append(r.report.IncompleteObjects, backup.IncompleteObject{Object: sentence})
}

// listRemainingWork reports what else the team must bring back. dbbot starts no cron job, because a job may call the old project.
func (r *replacementRun) listRemainingWork(ctx context.Context, a *fetch.Archive) error {
	b := a.Source.Backup
	isOfStorage := func(t savedTable) bool { return t.Schema == ownership.StorageSchema }
	if b.Server.SystemID != r.SystemID {
		r.report.Notes = append(r.report.Notes, "No backup has the files in Storage, Edge Functions, or the settings of Auth and the API. "+
			"Bring them into this project, and give the application its new address and keys.")
		if err := r.reportRoleSettings(ctx, a.Source); err != nil {
			return err
		}
	} else if slices.ContainsFunc(r.changedServiceTables, isOfStorage) {
		r.report.Notes = append(r.report.Notes, "No backup has the files in Storage. Upload those that were deleted.")
	}
	if b.Contents.LargeObjects > 0 {
		r.addRemainingWork("Large objects are not restored")
	}

	jobs, err := a.ListCronJobs(ctx)
	if len(jobs) == 0 {
		return err
	}
	rows, _ := r.live.Query(ctx, "SELECT jobid::text, coalesce(jobname::text, '') FROM cron.job")
	var id, name string
	_, _ = pgx.ForEachRow(rows, []any{&id, &name}, func() error { // without pg_cron, all jobs are missing
		existing := fetch.OmittedCronJob(map[string]string{"jobid": id, "jobname": name})
		jobs = slices.DeleteFunc(jobs, func(job backup.IncompleteObject) bool { return job.Object == existing.Object })
		return nil
	})
	r.report.IncompleteObjects = append(r.report.IncompleteObjects, jobs...)
	return err
}
