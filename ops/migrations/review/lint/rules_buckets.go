package lint

import (
	"fmt"

	"github.com/dbbot/dbbot/ops/migrations/rowcheck"
	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

const bucketsTable = "storage.buckets"

// checkBucketAccess finds an UPDATE that makes buckets of Supabase's storage public or private. No policy applies to the URL
// of a file in a public bucket: https://supabase.com/docs/guides/storage/buckets/fundamentals
func checkBucketAccess(s *judgedStatement) {
	update := s.Node.GetUpdateStmt()
	if s.schema.KeyOfRelation(update.GetRelation()) != bucketsTable {
		return
	}

	for _, target := range update.GetTargetList() {
		isPublic, isConstant := sqltree.ConstantCondition(target.GetResTarget().GetVal())
		switch {
		case target.GetResTarget().GetName() != "public" || !isConstant || s.changesNoBucket(isPublic):
		case isPublic:
			s.addRelevantFinding(Finding{Message: "A bucket becomes public.", Why: "Everyone who has the URL of a file can read it."})
		default:
			s.addRelevantFinding(Finding{Message: "A bucket becomes private.", SaferSQL: "-- first release code that uses signed URLs"})
		}
	}
}

// changesNoBucket returns false if the buckets were not counted.
func (j *judgedStatement) changesNoBucket(isPublic bool) bool {
	n := j.schema.AddSchemasToNames(j.Node)
	where, otherTables := sqltree.SearchCondition(n)
	buckets := fromAndWhereSQL(n.GetUpdateStmt().GetRelation(), nil)
	query := fmt.Sprintf("SELECT 1 FROM %s WHERE %s AND public IS DISTINCT FROM %t", buckets, matchSQL(otherTables, where), isPublic)

	rows, isCounted := j.countRows(rowcheck.Requirement{OffendingRowsSQL: query, Table: bucketsTable, IsOptional: true})
	return isCounted && rows == 0
}
