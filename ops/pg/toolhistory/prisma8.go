package toolhistory

const (
	// Prisma8CandidateSchema has the history of the release candidates of Prisma 8.
	Prisma8CandidateSchema = "prisma_contract"
	// Prisma8SchemaNamesSQL lists the schemas that only Prisma 8 uses.
	Prisma8SchemaNamesSQL = `'` + Prisma8CandidateSchema + `', '_prisma'`
	// Prisma8TableNamesSQL lists the tables of the final Prisma 8. An application may use their schema, too.
	Prisma8TableNamesSQL = `'prisma.signatures', 'prisma.config', 'prisma.ledger', 'prisma.contract'`
)

// Prisma8TablesSQL selects OID, schema and name of the tables of any version of Prisma 8, which has renamed them
// between versions. An application may have a schema prisma or a table ledger of its own, so the columns count, too.
const Prisma8TablesSQL = `SELECT c.oid, nspname, relname
  FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace
  WHERE relkind IN ('r', 'p', 'v') AND nspname !~ '^pg_' AND CASE
    WHEN nspname IN (` + Prisma8SchemaNamesSQL + `)
      THEN relname NOT IN ('` + PrismaTableName + `', '` + FallbackTable + `')
    WHEN nspname = 'prisma' AND relname IN ('config', 'contract') THEN (
      SELECT count(*) = 2 FROM pg_catalog.pg_class s JOIN pg_catalog.pg_attribute ON attrelid = s.oid
      WHERE s.relnamespace = n.oid AND s.relname = 'signatures' AND attname IN ('space', 'core_hash'))
    WHEN nspname LIKE '%prisma%' OR relname IN ('marker', 'signatures', 'ledger') THEN (
      SELECT bool_or(attname = 'space') AND bool_or(attname ~ '(core|storage|migration)_hash$')
      FROM pg_catalog.pg_attribute WHERE attrelid = c.oid)
    END`
