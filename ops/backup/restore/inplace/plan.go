package inplace

import (
	"slices"
	"strings"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore/fetch"
	"github.com/dbbot/dbbot/ops/pg/archive"
)

// inPlacePlan is the way from the application in one archive to that in another. Entries have the order of their
// archive.
type inPlacePlan struct {
	current, wanted fetch.Index
	dropped         []*archive.Entry // of the current archive
	isDropped       map[int]bool
	created         []*archive.Entry // of the wanted archive
	extendedTables  [][2]string      // schema and name of provider tables with changed triggers, policies or keys
}

// planInPlace keeps an unchanged object if that is safe and useful. Clients remember the OID of an enum, and a change
// of a policy or trigger would lock one of the provider's tables.
func planInPlace(current, wanted []*archive.Entry) inPlacePlan {
	p := inPlacePlan{current: fetch.NewIndex(current), wanted: fetch.NewIndex(wanted), isDropped: map[int]bool{}}
	keyOf := func(e *archive.Entry) [3]string { return [3]string{e.Kind, e.Schema, e.Name} }
	wantedByKey := ops.IndexBy(p.wanted.Application, keyOf)

	isKept := map[[3]string]bool{}
	for _, e := range current {
		other := wantedByKey[keyOf(e)]
		isUnchanged := other != nil && other.CreateSQL == e.CreateSQL && other.Owner == e.Owner
		mayStay := e.Kind == "POLICY" || e.Kind == "TRIGGER" ||
			e.Kind == "TYPE" && strings.Contains(e.CreateSQL, " AS ENUM (")
		switch {
		case slices.Contains(fetch.SharedKinds, e.Kind), mayStay && isUnchanged && !p.isDroppedByCascade(e):
			isKept[keyOf(e)] = true
		case p.current.IsApplication[e.ID] && e.Kind != "SCHEMA":
			p.dropped = append(p.dropped, e)
			p.isDropped[e.ID] = true
		}
	}
	p.created = ops.Filter(p.wanted.Application, func(e *archive.Entry) bool { return !isKept[keyOf(e)] })

	p.extendedTables = slices.Concat(findExtendedTables(p.current, p.dropped), findExtendedTables(p.wanted, p.created))
	return p
}

func (i inPlacePlan) isDroppedByCascade(e *archive.Entry) bool {
	return slices.ContainsFunc(e.Dependencies, func(id int) bool { return i.isDropped[id] })
}

func findExtendedTables(a fetch.Index, entries []*archive.Entry) (tables [][2]string) {
	for _, e := range entries {
		for _, d := range a.FindDependencies(e) {
			isAttached := e.Kind == "FK CONSTRAINT" ||
				(e.Kind == "TRIGGER" || e.Kind == "POLICY") && e.Schema == d.Schema
			if isAttached && d.Kind == "TABLE" && !a.IsApplication[d.ID] {
				tables = append(tables, [2]string{d.Schema, d.Name})
			}
		}
	}
	return tables
}
