package restore

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/backup"
)

// omissions decides which entries cannot or need not be restored on this server.
type omissions struct {
	// extensions has the extensions that the role may not create, according to the catalogue. The value says whether the
	// extension is installed.
	extensions        map[string]bool
	missingRoles      []string // roles of the backup that do not exist on this server
	foreignRoles      []string // roles that dbbot's role is not a member of
	isSuperuser       bool
	isScratch         bool // nobody will use the database, so it needs no owners, privileges and tablespaces, which PostgreSQL could reject
	omitsPublications bool // a publication has a foreign role as its owner, so all are omitted

	// supabaseCopy is set for a new database at Supabase. No service uses it, so only the application's objects need their owners
	// and privileges.
	supabaseCopy *archiveIndex

	filledTables tableSet
}

// singleDatabaseExtensions are extensions that only one database of a server can have, with the schema of their
// objects. No restore creates them.
var singleDatabaseExtensions = map[string]string{"pg_cron": "cron"}

// isOfSingleDatabaseExtension reports whether an entry belongs to an omitted extension in singleDatabaseExtensions.
func (o omissions) isOfSingleDatabaseExtension(e *archive.Entry) bool {
	for name, schema := range singleDatabaseExtensions {
		if _, isOmitted := o.extensions[name]; isOmitted && (e.Schema == schema || e.Name == "SCHEMA "+schema) {
			return true
		}
	}
	return false
}

// subjectKind returns the kind of the object that a comment or privilege belongs to. It only knows the kinds that
// omissions needs.
func subjectKind(e *archive.Entry) string {
	for _, kind := range []string{"DATABASE", "EXTENSION", "EVENT TRIGGER", "SUBSCRIPTION", "PUBLICATION", "POLICY"} {
		if strings.HasPrefix(e.Name, kind+" ") {
			return kind
		}
	}
	return ""
}

func (o omissions) shouldOmit(e *archive.Entry) bool {
	if o.isProviderAccess(e) {
		return true
	}

	if e.IsOfSessionOrDatabase() { // applyProperties sets these
		return true
	}

	switch e.Kind {
	case archive.KindTableData, "SEQUENCE SET":
		return o.isOfSingleDatabaseExtension(e)
	case "ACL":
		return o.isScratch || o.isOfSingleDatabaseExtension(e) || subjectKind(e) == "DATABASE"
	case "EXTENSION":
		return singleDatabaseExtensions[e.Name] != ""
	case "COMMENT", "SECURITY LABEL":
		kind := subjectKind(e)
		// Creating an extension also writes its comment, which only its owner may change.
		return kind == "EXTENSION" || o.shouldOmit(&archive.Entry{Kind: kind})
	case "SUBSCRIPTION", "SUBSCRIPTION TABLE": // two databases would receive the same changes
		return true
	case "PUBLICATION", "PUBLICATION TABLE", "PUBLICATION TABLES IN SCHEMA":
		return o.isScratch || o.omitsPublications
	case "DEFAULT ACL":
		return o.isScratch || o.hasForeignOwner(e) // only members may change a role's default privileges
	case "POLICY", "USER MAPPING":
		return o.isScratch && len(o.missingRoles) > 0
	}
	return false
}

// isProviderAccess reports whether an entry of a copy at Supabase has privileges on objects outside the application.
func (o omissions) isProviderAccess(e *archive.Entry) bool {
	isAccess := e.Kind == "DEFAULT ACL" || e.Kind == "ACL" && (e.Schema != "" || strings.HasPrefix(e.Name, "SCHEMA "))
	return isAccess && o.supabaseCopy != nil && !o.supabaseCopy.isApplication[e.ID]
}

func (o omissions) hasForeignOwner(e *archive.Entry) bool {
	return !o.isSuperuser && slices.Contains(o.foreignRoles, e.Owner)
}

// detectForeignPublications sets omitsPublications, for which the archive's table of contents is needed.
func (o *omissions) detectForeignPublications(entries []*archive.Entry) {
	o.omitsPublications = slices.ContainsFunc(entries, func(e *archive.Entry) bool {
		return e.Kind == "PUBLICATION" && o.hasForeignOwner(e)
	})
}

// omissionNotes returns a sentence about each omission that people should know.
func (o omissions) omissionNotes(entries []*archive.Entry) (notes []string) {
	for _, e := range entries {
		if !o.shouldOmit(e) || o.isProviderAccess(e) {
			continue
		}
		name := ops.PrintableName(e.Name)
		switch {
		case e.Kind == "EXTENSION":
			notes = append(notes, "Not restored: the extension "+name+", "+jobsOmittedReason+".")
		case e.Kind == "PUBLICATION" && !o.isScratch:
			notes = append(notes, "Not restored: the publication "+name+". One publication belongs to a role that dbbot's role is not a member of.")
		case e.Kind == "DEFAULT ACL" && !o.isScratch:
			notes = append(notes, "Not restored: the default privileges of "+ops.PrintableName(e.Owner)+", because dbbot's role is not a member of it.")
		case e.Kind == "SUBSCRIPTION":
			notes = append(notes, "Not restored: the subscription "+name+", because two databases would receive the same changes.")
		case e.Kind == "POLICY":
			notes = append(notes, "Not restored: the policy "+ops.PrintableName(e.Name)+", because some roles do not exist on this server.")
		case e.Kind == "USER MAPPING":
			notes = append(notes, "Not restored: a user mapping, because some roles do not exist on this server.")
		}
	}
	return notes
}

// jobsOmittedReason says why an extension in singleDatabaseExtensions is omitted.
const jobsOmittedReason = "with its jobs, because only one database of a server can have it. Create both again where you need them"

// expectedInventory returns the part of a backup's inventory that a restore should produce. Definitions can only be
// compared between servers of the same major version.
func (o omissions) expectedInventory(
	saved backup.Inventory, entries []*archive.Entry, sameMajor bool,
) backup.Inventory {
	want := saved
	want.ObjectCounts = maps.Clone(saved.ObjectCounts)
	want.ObjectDigests = maps.Clone(saved.ObjectDigests)
	if !sameMajor {
		want.ObjectDigests = nil
	}
	for _, e := range entries {
		if o.shouldOmit(e) {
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

// listCronJobs returns the jobs of pg_cron in the backup. No restore brings them back, because only one database of a
// server can have pg_cron.
func (a *archiveInput) listCronJobs(ctx context.Context) (jobs []backup.IncompleteObject, err error) {
	jobTable, hasJobs := ops.Find(a.Entries, func(e *archive.Entry) bool {
		return e.Kind == archive.KindTableData && e.Schema == "cron" && e.Name == "job"
	})
	if !hasJobs {
		return nil, nil
	}
	data, closeData, err := a.reopenData(ctx, jobTable)
	if err != nil {
		return nil, err
	}
	defer closeData()
	columns := jobTable.CopiedColumns()
	err = a.ReadRows(data, func(rows io.Reader) error {
		lines := bufio.NewScanner(rows)
		lines.Buffer(nil, maxCronJobBytes)
		for lines.Scan() && lines.Text() != `\.` {
			job := map[string]string{}
			for i, value := range strings.Split(lines.Text(), "\t") {
				if i < len(columns) && value != `\N` {
					job[columns[i]] = copyUnescaper.Replace(value)
				}
			}
			jobs = append(jobs, omittedCronJob(job))
		}
		return lines.Err()
	})
	return jobs, err
}

// maxCronJobBytes limits the size of one job.
const maxCronJobBytes = 256 << 10

// copyUnescaper reverses the escapes of COPY's text format.
var copyUnescaper = strings.NewReplacer(`\\`, `\`, `\t`, "\t", `\n`, "\n", `\r`, "\r", `\b`, "\b", `\f`, "\f", `\v`, "\v")

func omittedCronJob(job map[string]string) backup.IncompleteObject {
	name := cmp.Or(job["jobname"], "number "+job["jobid"])
	return backup.IncompleteObject{
		Object: "pg_cron job " + ops.PrintableName(name), State: "left out",
		RepairSQL: fmt.Sprintf("SELECT cron.schedule_in_database(%s, %s, %s, %s, %s, %t);",
			ops.QuoteLiteral(name), ops.QuoteLiteral(job["schedule"]), ops.QuoteLiteral(job["command"]),
			ops.QuoteLiteral(job["database"]), ops.QuoteLiteral(job["username"]), job["active"] != "f"),
	}
}
