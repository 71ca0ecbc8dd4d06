package checks

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/status/postgres"
)

// minUnusedPeriod is how long no query must have read an index before dbbot advises to drop it. A week includes all daily and
// weekly jobs. The value is dbbot's own choice.
const minUnusedPeriod = ops.Duration(7 * 24 * time.Hour)

type IndexProblem string

// The problems, the worst first.
const (
	InvalidIndex     IndexProblem = "Invalid"
	MissingIndex     IndexProblem = "Missing for foreign keys"
	DuplicateIndex   IndexProblem = "Duplicate"
	UnusedIndex      IndexProblem = "Unused"
	OverlappingIndex IndexProblem = "Overlapping"
	BloatedIndex     IndexProblem = "Bloated"
)

type IndexProblemGroup struct {
	Problem   IndexProblem
	Severity  ops.Severity
	Why       string   // half a sentence: what such indexes cost, or why they could not be read
	Note      ops.Text // what to know before following the advice; may be empty
	MoreCount int      // number of such indexes that are not among Findings
	Findings  []IndexFinding
}

// IndexFinding is one index with a problem, or one missing index.
type IndexFinding struct {
	Index      string // quoted for SQL; for a missing index its columns
	Table      string
	Bytes      ops.Bytes // size of the index; for a missing index the size of the table, which is read instead
	RelatedTo  string    // the index that makes this one superfluous, or the table that a foreign key refers to
	Why        string    // half a sentence; may be empty
	Fix        ops.Text  // a statement or a sentence
	SavedBytes ops.Bytes // disk space that the fix frees
}

// IndexFindingsByProblem says what to do about the indexes, the worst problem first. The pieces of advice fit together: if somebody
// follows all of them, every query still has the indexes that it uses. It does no I/O.
func IndexFindingsByProblem(i postgres.IndexReport) []IndexProblemGroup {
	if i.Down != nil {
		return nil
	}
	a := dropAdvice{dropped: map[string]bool{}, needed: map[string]bool{}}
	adviseUnused := func(g *IndexProblemGroup, u postgres.UnusedIndexes) {
		a.adviseUnused(g, u, i.Promoted, i.Server.Value.Replica)
	}
	adviseBloated := func(g *IndexProblemGroup, b postgres.BloatedIndexes) { a.adviseBloated(g, b, i.Server.Value.User) }
	return []IndexProblemGroup{ // in this order, because each step depends on what was advised before
		judgeIndexes(InvalidIndex, i.Invalid, a.adviseInvalid),
		judgeIndexes(MissingIndex, i.Missing, adviseMissing),
		judgeIndexes(DuplicateIndex, i.Redundant, a.adviseDuplicate),
		judgeIndexes(UnusedIndex, i.Unused, adviseUnused),
		judgeIndexes(OverlappingIndex, i.Redundant, a.adviseOverlapping),
		judgeIndexes(BloatedIndex, i.Bloated, adviseBloated),
	}
}

// judgeIndexes runs advise, which adds the findings of one problem. The severity is Warning if there are any, OK if there are
// none, and Unknown if the indexes could not be read.
func judgeIndexes[T any](problem IndexProblem, r postgres.Reading[T], advise func(*IndexProblemGroup, T)) IndexProblemGroup {
	g := IndexProblemGroup{Problem: problem, Severity: ops.Warning}
	if r.Fault != nil {
		g.Severity, g.Why, g.Note = ops.Unknown, r.Fault.Message, r.Fault.HintText()
		return g
	}
	advise(&g, r.Value)
	hasIndexes := len(g.Findings) > 0 || g.MoreCount > 0
	if !hasIndexes && g.Severity == ops.Warning {
		return IndexProblemGroup{Problem: problem, Severity: ops.OK, Note: g.Note}
	}
	return g
}

// dropAdvice remembers which indexes dbbot has advised to drop, and which indexes must stay because they replace a dropped
// one.
type dropAdvice struct{ dropped, needed map[string]bool }

func (d dropAdvice) adviseInvalid(g *IndexProblemGroup, l postgres.IndexList) {
	g.Why, g.MoreCount = "no query uses it, and it slows down every write", l.Count-len(l.Indexes)
	for _, i := range l.Indexes {
		f := IndexFinding{Index: i.Name, Table: i.Table, Bytes: i.Bytes, Fix: ops.SQL(repairIndexSQL(i.Name))}
		switch {
		case i.Partitioned:
			f.Why = "some partitions have no such index"
			f.Fix = ops.Textf("Create it on each of them, then ALTER INDEX %s ATTACH PARTITION with each.", i.Name)
		case isReindexLeftover(i.Name):
			f.Why, f.SavedBytes = "left over from a REINDEX that failed", i.Bytes
		case i.Unique:
			f.Why = "unique, but does not prevent duplicates. First remove the duplicate rows"
		}
		d.dropped[i.Name] = true
		g.Findings = append(g.Findings, f)
	}
}

func adviseMissing(g *IndexProblemGroup, m postgres.MissingIndexes) {
	g.Why, g.MoreCount = "each DELETE in the referenced table reads this whole table", m.Count-len(m.ForeignKeys)
	for _, k := range m.ForeignKeys {
		columns := strings.Join(k.Columns, ", ")
		f := IndexFinding{
			Index: columns, Table: k.Table, Bytes: k.Bytes, RelatedTo: k.RefersTo,
			Fix: ops.SQL(fmt.Sprintf("CREATE INDEX CONCURRENTLY ON %s (%s);", k.Table, columns)),
		}
		if k.ReferencedDeletes > 0 {
			f.Why = ops.FormatCount(int(k.ReferencedDeletes), "row") + ops.Plural(int(k.ReferencedDeletes), " was", " were") + " deleted there"
		}
		if k.Partitioned { // PostgreSQL cannot create an index on all partitions without blocking their writes
			f.Fix = ops.Textf("First CREATE INDEX CONCURRENTLY on each partition. Then attach them: %v",
				ops.SQL(fmt.Sprintf("CREATE INDEX ON %s (%s);", k.Table, columns)))
		}
		g.Findings = append(g.Findings, f)
	}
}

func (d dropAdvice) adviseDuplicate(g *IndexProblemGroup, l postgres.IndexList) {
	g.Why = "every write updates the same index twice"
	duplicates := ops.Filter(l.Indexes, func(i postgres.Index) bool { return i.IsDuplicate })
	g.MoreCount = max(0, l.DuplicateCount-len(duplicates))
	d.adviseRedundant(g, duplicates)
}

// adviseOverlapping advises to drop indexes whose columns are the first columns of another index.
func (d dropAdvice) adviseOverlapping(g *IndexProblemGroup, l postgres.IndexList) {
	g.Why = "a longer index covers the same queries"
	overlapping := ops.Filter(l.Indexes, func(i postgres.Index) bool { return !i.IsDuplicate })
	g.MoreCount = max(0, l.Count-l.DuplicateCount-len(overlapping))
	d.adviseRedundant(g, ops.Filter(overlapping, func(i postgres.Index) bool { return i.Bytes >= postgres.MinIndexBytes }))
}

func (d dropAdvice) adviseRedundant(g *IndexProblemGroup, redundant []postgres.Index) {
	for _, i := range redundant {
		if d.dropped[i.Name] || d.needed[i.Name] || d.dropped[i.CoveredBy] {
			continue
		}
		d.dropped[i.Name], d.needed[i.CoveredBy] = true, true
		g.Findings = append(g.Findings, IndexFinding{
			Index: i.Name, Table: i.Table, Bytes: i.Bytes, RelatedTo: i.CoveredBy, Fix: ops.SQL(dropIndexSQL(i)),
			SavedBytes: i.Bytes,
		})
	}
}

// adviseUnused counts from the promotion if the server was a replica: what a replica has counted says nothing about the queries
// of a primary.
func (d dropAdvice) adviseUnused(g *IndexProblemGroup, u postgres.UnusedIndexes, promoted postgres.Reading[ops.Duration], isReplica bool) {
	period, suffix := u.SinceReset, ""
	sincePromotion := promoted.Value
	if !isReplica && sincePromotion > 0 && sincePromotion < period {
		period, suffix = sincePromotion, " as the primary"
	}
	if period < minUnusedPeriod {
		if u.Count > 0 {
			g.Severity = ops.OK
			g.Note = ops.Textf("%s so far, but only %s%s are counted. Check again after a week",
				UnusedIndex.FormatCount(u.Count), period, suffix)
		}
		return
	}
	g.Why, g.MoreCount = fmt.Sprintf("no query read it in %s", period), u.Count-len(u.Indexes)
	for _, i := range u.Indexes {
		if !d.dropped[i.Name] && !d.needed[i.Name] {
			d.dropped[i.Name] = true
			g.Findings = append(g.Findings, IndexFinding{
				Index: i.Name, Table: i.Table, Bytes: i.Bytes,
				Fix: ops.SQL(dropIndexSQL(i)), SavedBytes: i.Bytes,
			})
		}
	}
	if len(g.Findings) == 0 {
		return
	}
	g.Note = ops.Words("Replicas have their own counters. Check them before you drop an index.")
	if isReplica {
		g.Note = ops.Words("This is a replica, which counts only its own queries. Check its primary, too.")
	}
	if promoted.Fault != nil {
		g.Note = ops.Textf("%v dbbot could not check whether there was a failover since. %v", g.Note, promoted.Fault.HintText())
	}
}

func (d dropAdvice) adviseBloated(g *IndexProblemGroup, b postgres.BloatedIndexes, role string) {
	g.Why, g.MoreCount = "mostly empty pages, which slow down every search", b.Count-len(b.Indexes)
	for _, i := range b.Indexes {
		if d.dropped[i.Name] {
			continue
		}
		g.Findings = append(g.Findings, IndexFinding{
			Index: i.Name, Table: i.Table, Bytes: i.Bytes, SavedBytes: i.Bytes - i.RebuiltBytes,
			Why: fmt.Sprintf("about %s after a rebuild", i.RebuiltBytes),
			Fix: ops.SQL("REINDEX INDEX CONCURRENTLY " + i.Name + ";"),
		})
	}
	if b.UnknownCount == 0 {
		return
	}
	g.Note = ops.SQL(postgres.GrantSelectSQL(strings.Join(b.UnreadableTables, ", "), role))
	if len(g.Findings) == 0 {
		g.Severity = ops.Unknown
		g.Why = "how wide the columns of " + ops.FormatCount(b.UnknownCount, "large one") + " are is visible only with permission to read the table"
	}
}

// FormatCount returns a number of indexes with the problem: "2 unused indexes".
func (i IndexProblem) FormatCount(n int) string {
	if i == MissingIndex {
		return ops.FormatCount(n, "foreign key") + " without an index"
	}
	words := map[IndexProblem]string{InvalidIndex: "broken", DuplicateIndex: "duplicate"}
	return fmt.Sprintf("%d %s %s", n, cmp.Or(words[i], strings.ToLower(string(i))), ops.Plural(n, "index", "indexes"))
}

// dropIndexSQL returns the statement that drops an index. It does not block writes, except for partitioned tables, where
// PostgreSQL has no such statement.
func dropIndexSQL(i postgres.Index) string {
	if i.Partitioned {
		return "DROP INDEX " + i.Name + ";"
	}
	return "DROP INDEX CONCURRENTLY " + i.Name + ";"
}

// repairIndexSQL returns the statement that repairs an invalid index. name must be quoted for SQL.
func repairIndexSQL(name string) string {
	if isReindexLeftover(name) {
		return "DROP INDEX CONCURRENTLY " + name + ";"
	}
	return "REINDEX INDEX CONCURRENTLY " + name + ";"
}

// isReindexLeftover reports whether a failed REINDEX CONCURRENTLY left the index behind. The original index is still there
// (PostgreSQL manual, REINDEX).
func isReindexLeftover(name string) bool {
	name = strings.TrimRight(name, `0123456789"`)
	return strings.HasSuffix(name, "_ccnew") || strings.HasSuffix(name, "_ccold")
}
