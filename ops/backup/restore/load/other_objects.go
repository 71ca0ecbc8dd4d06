package load

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/backup/restore/preflight"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// A backup also has objects of the provider, of extensions and of dbbot. A customer's role cannot restore all of them, which says
// nothing about the backup.

// belongsToApplication reports whether the application may lack something without the entry's object.
func (r *restoreRun) belongsToApplication(e *archive.Entry) bool {
	schema := e.Schema
	switch e.Kind {
	case "TRIGGER", "POLICY": // applications add them to the provider's tables, and the archive has only the table's owner
		return true
	case "SCHEMA":
		schema = e.Name
	case "EXTENSION":
		extensions := r.archive.Source.Backup.Contents.Extensions
		if i := slices.IndexFunc(extensions, func(x backup.Extension) bool { return x.Name == e.Name }); i >= 0 {
			schema = extensions[i].Schema
		}
		isNotNeededHere := r.Target.IsTemporary() && !preflight.MayRowsNeedExtension(e.Name)
		if isNotNeededHere || slices.Contains(preflight.MonitoringExtensions, e.Name) {
			return false
		}
	}

	schemaOwner := ""
	isItsSchema := func(s *archive.Entry) bool { return s.Kind == "SCHEMA" && s.Name == schema }
	if i := slices.IndexFunc(r.archive.Entries, isItsSchema); i >= 0 {
		schemaOwner = r.archive.Entries[i].Owner
	}
	return ownership.IsApplicationObject(schema, schemaOwner, e.Owner)
}

// addRefusedRows reports a table whose rows PostgreSQL has refused. Rows outside the application count as missing only if people
// will use the restored database.
func (r *restoreRun) addRefusedRows(ctx context.Context, e *archive.Entry, failure error) error {
	r.outcome.refusedTables = append(r.outcome.refusedTables, [2]string{e.Schema, e.Name})
	object := restore.NewIncompleteObject("table "+e.Schema+"."+e.Name, "not filled", "", failure)
	sentence := fmt.Sprintf("The rows of %s are missing: %s (%s).", object.Object, object.Why, object.SQLState)

	isOwn := r.belongsToApplication(e) && !r.findExtensionData()[e.ID]
	if isOwn && !r.ownsTable(ctx, CopiedTableName(e.CopySQL)) {
		r.outcome.UncreatedTables = append(r.outcome.UncreatedTables, object)
	}

	isLoss := isOwn
	if !isOwn {
		var err error
		if isLoss, err = r.archive.HasRows(ctx, e); err != nil {
			return err
		}
	}

	isUnused := r.omissions.IsScratch || r.omissions.SupabaseCopy != nil && !ownership.IsServiceSchema(e.Schema)
	if isOwn || isLoss && !isUnused {
		r.outcome.IncompleteTables = append(r.outcome.IncompleteTables, sentence)
		return nil
	}

	r.outcome.otherObjects = append(r.outcome.otherObjects, object)
	if isLoss {
		r.outcome.IncompleteOthers = append(r.outcome.IncompleteOthers, sentence)
	}
	return nil
}

// maxNamedOtherObjects limits the note, because a provider's schemas can have hundreds of objects.
const maxNamedOtherObjects = 5

// moveOtherObjectsToNote replaces the incomplete objects outside the application with one note. An object that protects data stays if the
// database replaces the live one.
func (r *restoreRun) moveOtherObjectsToNote() {
	becomesLive := r.Target.ReplacesLive && !r.omissions.IsScratch
	isOther := func(o backup.IncompleteObject) bool {
		return o.IsOutsideApplication && !(o.ProtectsData && becomesLive)
	}
	others := append(r.outcome.otherObjects, ops.Filter(r.outcome.IncompleteObjects, isOther)...)
	r.outcome.IncompleteObjects = slices.DeleteFunc(r.outcome.IncompleteObjects, isOther)
	if len(others) == 0 {
		return
	}

	named := others[:min(len(others), maxNamedOtherObjects)]
	sentences := ops.Map(named, func(o backup.IncompleteObject) string { return ops.Capitalize(o.String()) })
	if len(others) > len(named) {
		sentences = append(sentences, fmt.Sprintf("There are %d such differences in all.", len(others)))
	}
	r.outcome.Notes = append(r.outcome.Notes,
		"Outside the application's own objects, a restore differs. "+strings.Join(sentences, " "))
}
