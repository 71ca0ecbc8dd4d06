package fetch

import (
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/archive"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
)

// SharedKinds are created if they are missing, but never dropped, because the provider may use them too.
var SharedKinds = []string{
	"EXTENSION", "PUBLICATION", "PUBLICATION TABLES IN SCHEMA", "FOREIGN DATA WRAPPER", "SERVER", "USER MAPPING",
}

// queueSchema has the tables of Supabase Queues. A restore leaves them, because their old messages would be processed
// again.
const queueSchema = ownership.QueueSchema

// Index knows which entries of an archive are the application's.
type Index struct {
	byID          map[int]*archive.Entry
	Schemas       map[string]bool // those of the application
	IsApplication map[int]bool
	Application   []*archive.Entry // in the archive's order
}

func NewIndex(entries []*archive.Entry) Index {
	index := Index{
		byID: map[int]*archive.Entry{}, Schemas: map[string]bool{"public": true}, IsApplication: map[int]bool{},
	}
	providerFunctions := map[int]bool{} // older projects gave them to the role postgres
	for _, e := range entries {
		index.byID[e.ID] = e
		switch {
		case e.Kind == "SCHEMA" && e.Name != queueSchema:
			index.Schemas[e.Name] = ownership.IsApplicationObject(e.Name, e.Owner, "") ||
				ownership.IsHistorySchema(e.Name)
		case e.Kind == "EVENT TRIGGER" && ownership.IsProviderRole(e.Owner):
			for _, function := range index.FindDependencies(e) {
				providerFunctions[function.ID] = function.Schema == ownership.ExtensionsSchema
			}
		}
	}

	for _, e := range entries {
		if !providerFunctions[e.ID] && index.belongsToApplication(e) {
			index.IsApplication[e.ID] = true
			index.Application = append(index.Application, e)
		}
	}
	return index
}

// FindDependencies omits objects without an entry, such as those of extensions.
func (i Index) FindDependencies(e *archive.Entry) []*archive.Entry {
	entries := ops.Map(e.Dependencies, func(id int) *archive.Entry { return i.byID[id] })
	return ops.Filter(entries, func(dependency *archive.Entry) bool { return dependency != nil })
}

// belongsToApplication needs the answers for the entries before e.
func (i Index) belongsToApplication(e *archive.Entry) bool {
	isOwnObject := func(d *archive.Entry) bool {
		return i.IsApplication[d.ID] && !slices.Contains(SharedKinds, d.Kind) && !ownership.IsServiceSchema(d.Schema)
	}
	isServiceFunction := func(d *archive.Entry) bool {
		return d.Kind == "FUNCTION" && ownership.IsServiceSchema(d.Schema) && ownership.IsProviderRole(d.Owner)
	}
	isOnServiceTable := ownership.IsServiceSchema(e.Schema)

	switch e.Kind {
	case "SCHEMA":
		return i.Schemas[e.Name]
	case "EXTENSION", "CAST":
		return true
	case "ACL", "COMMENT", "SECURITY LABEL", "EVENT TRIGGER", "SEQUENCE SET", archive.KindTableData:
		return e.Name == "SCHEMA public" || slices.ContainsFunc(i.FindDependencies(e), isOwnObject)
	case "DEFAULT ACL":
		return !ownership.IsProviderRole(e.Owner) && (e.Schema == "" || i.Schemas[e.Schema])
	case "POLICY":
		return isOnServiceTable || i.Schemas[e.Schema]
	case "TRIGGER":
		return isOnServiceTable && !slices.ContainsFunc(i.FindDependencies(e), isServiceFunction) || i.Schemas[e.Schema]
	}
	isInOwnSchema := i.Schemas[e.Schema] || e.Schema == "" && slices.Contains(SharedKinds, e.Kind)
	return e.Schema == "public" || isInOwnSchema && !ownership.IsProviderRole(e.Owner)
}
