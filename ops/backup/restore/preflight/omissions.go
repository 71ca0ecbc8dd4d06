package preflight

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore/dbserver"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// Omissions decides which entries cannot or need not be restored on this server.
type Omissions struct {
	// extensions has the extensions that the role may not create, according to the catalogue. The value says whether
	// the extension is installed.
	extensions   map[string]bool
	missingRoles []string // roles of the backup that do not exist on this server
	foreignRoles []string // roles that dbbot's role is not a member of
	isSuperuser  bool
	// nobody will use the database, so it needs no owners, privileges and tablespaces, which PostgreSQL could reject
	IsScratch         bool
	omitsPublications bool // a publication has a foreign role as its owner, so all are omitted

	// SupabaseCopy is set for a new database at Supabase. No service uses it, so only the application's objects need
	// their owners and privileges.
	SupabaseCopy *fetch.Index

	FilledTables tableSet
}

// singleDatabaseExtensions are extensions that only one database of a server can have, with the schema of their
// objects. No restore creates them.
var singleDatabaseExtensions = map[string]string{"pg_cron": "cron"}

// isOfSingleDatabaseExtension reports whether an entry belongs to an omitted extension in singleDatabaseExtensions.
func (o Omissions) isOfSingleDatabaseExtension(e *archive.Entry) bool {
	for name, schema := range singleDatabaseExtensions {
		if _, isOmitted := o.extensions[name]; isOmitted && (e.Schema == schema || e.Name == "SCHEMA "+schema) {
			return true
		}
	}
	return false
}

// SubjectKind returns the kind of the object that a comment or privilege belongs to. It only knows the kinds that
// omissions needs.
func SubjectKind(e *archive.Entry) string {
	for _, kind := range []string{"DATABASE", "EXTENSION", "EVENT TRIGGER", "SUBSCRIPTION", "PUBLICATION", "POLICY"} {
		if strings.HasPrefix(e.Name, kind+" ") {
			return kind
		}
	}
	return ""
}

func (o Omissions) ShouldOmit(e *archive.Entry) bool {
	if o.isProviderAccess(e) {
		return true
	}

	if e.IsOfSessionOrDatabase() { // ApplyProperties sets these
		return true
	}

	switch e.Kind {
	case archive.KindTableData, "SEQUENCE SET":
		return o.isOfSingleDatabaseExtension(e)
	case "ACL":
		return o.IsScratch || o.isOfSingleDatabaseExtension(e) || SubjectKind(e) == "DATABASE"
	case "EXTENSION":
		return singleDatabaseExtensions[e.Name] != ""
	case "COMMENT", "SECURITY LABEL":
		kind := SubjectKind(e)
		// Creating an extension also writes its comment, which only its owner may change.
		return kind == "EXTENSION" || o.ShouldOmit(&archive.Entry{Kind: kind})
	case "SUBSCRIPTION", "SUBSCRIPTION TABLE": // two databases would receive the same changes
		return true
	case "PUBLICATION", "PUBLICATION TABLE", "PUBLICATION TABLES IN SCHEMA":
		return o.IsScratch || o.omitsPublications
	case "DEFAULT ACL":
		return o.IsScratch || o.hasForeignOwner(e) // only members may change a role's default privileges
	case "POLICY", "USER MAPPING":
		return o.IsScratch && len(o.missingRoles) > 0
	}
	return false
}

// isProviderAccess reports whether an entry of a copy at Supabase has privileges on objects outside the application.
func (o Omissions) isProviderAccess(e *archive.Entry) bool {
	isAccess := e.Kind == "DEFAULT ACL" || e.Kind == "ACL" && (e.Schema != "" || strings.HasPrefix(e.Name, "SCHEMA "))
	return isAccess && o.SupabaseCopy != nil && !o.SupabaseCopy.IsApplication[e.ID]
}

func (o Omissions) hasForeignOwner(e *archive.Entry) bool {
	return !o.isSuperuser && slices.Contains(o.foreignRoles, e.Owner)
}

// DetectForeignPublications sets omitsPublications, for which the archive's table of contents is needed.
func (o *Omissions) DetectForeignPublications(entries []*archive.Entry) {
	o.omitsPublications = slices.ContainsFunc(entries, func(e *archive.Entry) bool {
		return e.Kind == "PUBLICATION" && o.hasForeignOwner(e)
	})
}

// OmissionNotes returns a sentence about each omission that people should know.
func (o Omissions) OmissionNotes(entries []*archive.Entry) (notes []string) {
	for _, e := range entries {
		if !o.ShouldOmit(e) || o.isProviderAccess(e) {
			continue
		}
		name := ops.PrintableName(e.Name)
		switch {
		case e.Kind == "EXTENSION":
			notes = append(notes, "Not restored: the extension "+name+", "+jobsOmittedReason+".")
		case e.Kind == "PUBLICATION" && !o.IsScratch:
			notes = append(notes,
				"Not restored: the publication "+name+". "+
					"One publication belongs to a role that dbbot's role is not a member of.")
		case e.Kind == "DEFAULT ACL" && !o.IsScratch:
			notes = append(notes,
				"Not restored: the default privileges of "+ops.PrintableName(e.Owner)+", "+
					"because dbbot's role is not a member of it.")
		case e.Kind == "SUBSCRIPTION":
			notes = append(notes,
				"Not restored: the subscription "+name+", because two databases would receive the same changes.")
		case e.Kind == "POLICY":
			notes = append(notes,
				"Not restored: the policy "+ops.PrintableName(e.Name)+", "+
					"because some roles do not exist on this server.")
		case e.Kind == "USER MAPPING":
			notes = append(notes, "Not restored: a user mapping, because some roles do not exist on this server.")
		}
	}
	return notes
}

// jobsOmittedReason says why an extension in singleDatabaseExtensions is omitted.
const jobsOmittedReason = "with its jobs, because only one database of a server can have it. " +
	"Create both again where you need them"

// ExpectedInventory returns the part of a backup's inventory that a restore should produce. Definitions can only be
// compared between servers of the same major version.
func (o Omissions) ExpectedInventory(
	saved backup.Inventory, entries []*archive.Entry, sameMajor bool,
) backup.Inventory {
	want := saved
	want.ObjectCounts = maps.Clone(saved.ObjectCounts)
	want.ObjectDigests = maps.Clone(saved.ObjectDigests)
	if !sameMajor {
		want.ObjectDigests = nil
	}
	for _, e := range entries {
		if o.ShouldOmit(e) {
			delete(want.ObjectCounts, inventoryKinds[e.Kind])
			delete(want.ObjectDigests, inventoryKinds[e.Kind])
		}
	}
	want.Extensions = slices.DeleteFunc(slices.Clone(saved.Extensions), func(e backup.Extension) bool {
		return singleDatabaseExtensions[e.Name] != ""
	})
	return want
}

// inventoryKinds has the kinds in an inventory for the kinds of entries that may be omitted.
var inventoryKinds = map[string]string{"PUBLICATION": "publication", "POLICY": "policy"}

// missingPartsSQL returns four lists of names: extensions that only a superuser may create, extensions that are not
// installed, missing roles, and roles that dbbot's role is not a member of.
const missingPartsSQL = `WITH wanted AS (SELECT w.name, v.superuser AND NOT v.trusted AS super,
	e.name IS NOT NULL AS installed
	FROM unnest($1::text[]) w (name)
		LEFT JOIN pg_available_extensions e ON e.name = w.name
		LEFT JOIN pg_available_extension_versions v ON v.name = e.name AND v.version = e.default_version
		WHERE w.name <> 'plpgsql')
	SELECT (SELECT coalesce(array_agg(name), '{}') FROM wanted WHERE installed AND super AND NOT $3),
		(SELECT coalesce(array_agg(name), '{}') FROM wanted WHERE NOT installed),
		(SELECT coalesce(array_agg(name ORDER BY name COLLATE "C"), '{}') FROM unnest($2::text[]) name
			WHERE NOT EXISTS (SELECT FROM pg_roles WHERE rolname = name)),
		(SELECT coalesce(array_agg(rolname::text), '{}') FROM pg_roles WHERE NOT pg_has_role(oid, $4))`

// FindOmissions finds the parts of a backup that dbbot's role cannot create on this server, according to the system
// catalogue.
func FindOmissions(ctx context.Context, s *dbserver.Server, b backup.Backup) (Omissions, error) {
	omitted := Omissions{isSuperuser: s.IsSuperuser, extensions: map[string]bool{}}
	names := ops.Map(b.Contents.Extensions, func(e backup.Extension) string { return e.Name })
	var restricted, notInstalled []string
	err := s.Conn.QueryRow(ctx, missingPartsSQL, names, b.Roles, s.IsSuperuser, s.RequiredMembership()).
		Scan(&restricted, &notInstalled, &omitted.missingRoles, &omitted.foreignRoles)

	for _, name := range names {
		if singleDatabaseExtensions[name] != "" || slices.Contains(restricted, name) {
			omitted.extensions[name] = true
		} else if slices.Contains(notInstalled, name) {
			omitted.extensions[name] = false
		}
	}
	return omitted, dbserver.ExplainServerError(err)
}

// missingExtensions returns the extensions that are not installed and that data may need.
func (o Omissions) missingExtensions() (missing []string) {
	for name, isInstalled := range o.extensions {
		if !isInstalled && !slices.Contains(MonitoringExtensions, name) {
			missing = append(missing, name)
		}
	}
	return missing
}

// OmitsUsableExtension reports whether an extension is omitted that the application's objects may refer to.
func (o Omissions) OmitsUsableExtension() bool {
	isUsable := func(name string) bool { return !slices.Contains(MonitoringExtensions, name) }
	return slices.ContainsFunc(slices.Collect(maps.Keys(o.extensions)), isUsable)
}
