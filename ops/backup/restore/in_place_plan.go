package restore

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/archive"
	"github.com/dbbot/dbbot/ops/catalog/ownership"
)

// sharedKinds are created if they are missing, but never dropped, because the provider may use them too.
var sharedKinds = []string{
	"EXTENSION", "PUBLICATION", "PUBLICATION TABLES IN SCHEMA", "FOREIGN DATA WRAPPER", "SERVER", "USER MAPPING",
}

// queueSchema has the tables of Supabase Queues. A restore leaves them, because their old messages would be processed again.
const queueSchema = ownership.QueueSchema

// archiveIndex knows which entries of an archive are the application's.
type archiveIndex struct {
	byID          map[int]*archive.Entry
	schemas       map[string]bool // those of the application
	isApplication map[int]bool
	application   []*archive.Entry // in the archive's order
}

func indexArchive(entries []*archive.Entry) archiveIndex {
	index := archiveIndex{
		byID: map[int]*archive.Entry{}, schemas: map[string]bool{"public": true}, isApplication: map[int]bool{},
	}
	providerFunctions := map[int]bool{} // older projects gave them to the role postgres
	for _, e := range entries {
		index.byID[e.ID] = e
		switch {
		case e.Kind == "SCHEMA" && e.Name != queueSchema:
			index.schemas[e.Name] = ownership.IsApplicationObject(e.Name, e.Owner, "") ||
				ownership.IsHistorySchema(e.Name)
		case e.Kind == "EVENT TRIGGER" && ownership.IsProviderRole(e.Owner):
			for _, function := range index.findDependencies(e) {
				providerFunctions[function.ID] = function.Schema == ownership.ExtensionsSchema
			}
		}
	}

	for _, e := range entries {
		if !providerFunctions[e.ID] && index.belongsToApplication(e) {
			index.isApplication[e.ID] = true
			index.application = append(index.application, e)
		}
	}
	return index
}

// findDependencies omits objects without an entry, such as those of extensions.
func (a archiveIndex) findDependencies(e *archive.Entry) []*archive.Entry {
	entries := ops.Map(e.Dependencies, func(id int) *archive.Entry { return a.byID[id] })
	return ops.Filter(entries, func(dependency *archive.Entry) bool { return dependency != nil })
}

// belongsToApplication needs the answers for the entries before e.
func (a archiveIndex) belongsToApplication(e *archive.Entry) bool {
	isOwnObject := func(d *archive.Entry) bool {
		return a.isApplication[d.ID] && !slices.Contains(sharedKinds, d.Kind) && !ownership.IsServiceSchema(d.Schema)
	}
	isServiceFunction := func(d *archive.Entry) bool {
		return d.Kind == "FUNCTION" && ownership.IsServiceSchema(d.Schema) && ownership.IsProviderRole(d.Owner)
	}
	isOnServiceTable := ownership.IsServiceSchema(e.Schema)

	switch e.Kind {
	case "SCHEMA":
		return a.schemas[e.Name]
	case "EXTENSION", "CAST":
		return true
	case "ACL", "COMMENT", "SECURITY LABEL", "EVENT TRIGGER", "SEQUENCE SET", archive.KindTableData:
		return e.Name == "SCHEMA public" || slices.ContainsFunc(a.findDependencies(e), isOwnObject)
	case "DEFAULT ACL":
		return !ownership.IsProviderRole(e.Owner) && (e.Schema == "" || a.schemas[e.Schema])
	case "POLICY":
		return isOnServiceTable || a.schemas[e.Schema]
	case "TRIGGER":
		return isOnServiceTable && !slices.ContainsFunc(a.findDependencies(e), isServiceFunction) || a.schemas[e.Schema]
	}
	isInOwnSchema := a.schemas[e.Schema] || e.Schema == "" && slices.Contains(sharedKinds, e.Kind)
	return e.Schema == "public" || isInOwnSchema && !ownership.IsProviderRole(e.Owner)
}

// inPlacePlan is the way from the application in one archive to that in another. Entries have the order of their archive.
type inPlacePlan struct {
	current, wanted archiveIndex
	dropped         []*archive.Entry // of the current archive
	isDropped       map[int]bool
	created         []*archive.Entry // of the wanted archive
	extendedTables  [][2]string      // schema and name of provider tables with changed triggers, policies or keys
}

// planInPlace keeps an unchanged object if that is safe and useful. Clients remember the OID of an enum, and a change of a policy or
// trigger would lock one of the provider's tables.
func planInPlace(current, wanted []*archive.Entry) inPlacePlan {
	p := inPlacePlan{current: indexArchive(current), wanted: indexArchive(wanted), isDropped: map[int]bool{}}
	keyOf := func(e *archive.Entry) [3]string { return [3]string{e.Kind, e.Schema, e.Name} }
	wantedByKey := map[[3]string]*archive.Entry{}
	for _, e := range p.wanted.application {
		wantedByKey[keyOf(e)] = e
	}

	isKept := map[[3]string]bool{}
	for _, e := range current {
		other := wantedByKey[keyOf(e)]
		isUnchanged := other != nil && other.CreateSQL == e.CreateSQL && other.Owner == e.Owner
		mayStay := e.Kind == "POLICY" || e.Kind == "TRIGGER" || e.Kind == "TYPE" && strings.Contains(e.CreateSQL, " AS ENUM (")
		switch {
		case slices.Contains(sharedKinds, e.Kind), mayStay && isUnchanged && !p.isDroppedByCascade(e):
			isKept[keyOf(e)] = true
		case p.current.isApplication[e.ID] && e.Kind != "SCHEMA":
			p.dropped = append(p.dropped, e)
			p.isDropped[e.ID] = true
		}
	}
	p.created = ops.Filter(p.wanted.application, func(e *archive.Entry) bool { return !isKept[keyOf(e)] })

	p.extendedTables = slices.Concat(p.current.findExtendedTables(p.dropped), p.wanted.findExtendedTables(p.created))
	return p
}

func (i inPlacePlan) isDroppedByCascade(e *archive.Entry) bool {
	return slices.ContainsFunc(e.Dependencies, func(id int) bool { return i.isDropped[id] })
}

func (a archiveIndex) findExtendedTables(entries []*archive.Entry) (tables [][2]string) {
	for _, e := range entries {
		for _, d := range a.findDependencies(e) {
			isAttached := e.Kind == "FK CONSTRAINT" || (e.Kind == "TRIGGER" || e.Kind == "POLICY") && e.Schema == d.Schema
			if isAttached && d.Kind == "TABLE" && !a.isApplication[d.ID] {
				tables = append(tables, [2]string{d.Schema, d.Name})
			}
		}
	}
	return tables
}
