package load

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

type EntryScript struct {
	*archive.Entry
	placementSQL string   // sets the tablespace and access method; may be empty
	statements   []string // can fail independently of each other
	ownerSQL     string   // sets the owner; may be empty
	failedState  string   // the object's state if a statement fails; empty: left out
}

// buildEntryScript builds the SQL for an entry (like _printTocEntry in pg_backup_archiver.c).
func (r *restoreRun) buildEntryScript(e *archive.Entry) EntryScript {
	e = r.applyShortcuts(e)
	p := EntryScript{Entry: e, statements: []string{strings.TrimSpace(e.CreateSQL)}}
	if !r.omissions.IsScratch {
		if r.omissions.SupabaseCopy == nil || !ownership.IsProviderRole(e.Owner) {
			p.ownerSQL = e.ChangeOwnerSQL(connect.QuoteIdent(e.Owner))
		}
		if e.Tablespace != "" && r.SystemID == r.archive.Source.Backup.Server.SystemID {
			p.placementSQL = "SET LOCAL default_tablespace = " + connect.QuoteIdent(e.Tablespace) + "; "
		}
	}
	p.placementSQL += e.AccessMethodSQL()
	switch {
	case slices.Contains(kindsWithColumns, e.Kind):
		// Separate statements, so that the table exists even if the server lacks something that a column needs.
		p.statements = strings.Split(strings.ReplaceAll(p.statements[0], ";\nALTER TABLE ", ";\x00ALTER TABLE "), "\x00")
	case p.isLargeObject():
		p.statements = nil
		for _, oid := range strings.Fields(largeObjectIDs(e)) {
			p.statements = append(p.statements, "SELECT pg_catalog.lo_create("+oid+");")
			if !r.omissions.IsScratch {
				p.statements = append(p.statements, alterLargeObject+oid+" OWNER TO "+connect.QuoteIdent(e.Owner)+";")
			}
		}
	case e.Kind == "ACL" || e.Kind == "DEFAULT ACL":
		p.statements = nil
		for statement := range strings.SplitSeq(r.expandLargeObjectGrants(e), ";\n") {
			statement = strings.TrimSuffix(strings.TrimSpace(statement), ";")
			if statement != "" {
				p.statements = append(p.statements, statement+";")
			}
		}
	}
	return p
}

// kindsWithColumns are the kinds of entries whose statements first create an object and then change its columns.
var kindsWithColumns = []string{"TABLE", "MATERIALIZED VIEW"}

// alterLargeObject begins the statement that sets the owner of a large object.
const alterLargeObject = "ALTER LARGE OBJECT "

// isLargeObject reports whether the entry creates large objects. Since PostgreSQL 17, one entry can create many of
// them.
func (e EntryScript) isLargeObject() bool { return e.Kind == "BLOB" || e.Kind == "BLOB METADATA" }

// largeObjectIDs returns the OIDs of the large objects of an entry, separated by spaces.
func largeObjectIDs(e *archive.Entry) string {
	if e.Kind == "BLOB" {
		return e.Name
	}
	return e.CreateSQL
}

// expandLargeObjectGrants returns the privileges of an entry for each of its large objects. The archive contains them
// only for the first one.
func (r *restoreRun) expandLargeObjectGrants(e *archive.Entry) string {
	if !strings.HasPrefix(e.Name, "LARGE OBJECTS ") {
		return e.CreateSQL
	}
	metadata, hasMetadata := ops.Find(r.archive.Entries, func(m *archive.Entry) bool {
		return slices.Index(e.Dependencies, m.ID) == 0
	})
	if !hasMetadata {
		return ""
	}

	grants, oids := "", strings.Fields(metadata.CreateSQL)
	for _, oid := range oids {
		grants += strings.ReplaceAll(e.CreateSQL, " ON LARGE OBJECT "+oids[0]+" ", " ON LARGE OBJECT "+oid+" ")
	}
	return grants
}

// kindNames are the names of kinds for people, if they differ from the archive's lower-case name.
var kindNames = map[string]string{
	"FK CONSTRAINT": "foreign key", "CHECK CONSTRAINT": "constraint", "MATERIALIZED VIEW DATA": "materialized view", "DEFAULT ACL": "",
	"ACL": "access to", "BLOB": "large object", "BLOB METADATA": "large objects", "ROW SECURITY": "row level security of", "SEQUENCE SET": "sequence",
	"SEQUENCE OWNED BY": "sequence", "INDEX ATTACH": "index", "TABLE ATTACH": "partition",
	archive.KindTableData: "table",
}

// kindsNamedByTable are the kinds whose entry names begin with the name of their table.
var kindsNamedByTable = map[string]bool{
	"FK CONSTRAINT": true, "CHECK CONSTRAINT": true, "CONSTRAINT": true, "TRIGGER": true, "RULE": true, "POLICY": true, "DEFAULT": true,
}

// DisplayName returns the name of the entry's object for people: "foreign key has_parent of public.child".
func (e EntryScript) DisplayName() string {
	kindName, hasName := kindNames[e.Kind]
	if !hasName {
		kindName = strings.ToLower(e.Kind)
	}
	name := e.Name
	if e.Kind == "ACL" || e.Kind == "COMMENT" { // "TABLE orders"
		objectKind, rest, _ := strings.Cut(name, " ")
		name = strings.ToLower(objectKind) + " " + rest
	} else if e.Schema != "" {
		name = e.Schema + "." + name
	}
	if table, object, hasTable := strings.Cut(name, " "); hasTable && kindsNamedByTable[e.Kind] {
		name = object + " of " + table
	}
	return strings.TrimSpace(kindName + " " + name)
}
