package postgres

// ownStatementSQL is the condition for dbbot's own statements in pg_stat_statements, which no report shows. Its lines find:
//   - the comment after the first word of dbbot's queries, and dbbot's own schemas;
//   - statements that control a session or a transaction. An application's are lost too, but their counted time is almost zero;
//   - changes of the schema and of privileges, which migrations and restores make;
//   - what a backup or a restore sends about a table or a sequence, also through PostgreSQL's own programs, which add no comment;
//   - their calls of system functions, and queries of the system catalogues. A backup may use the same role as the application.
const ownStatementSQL = `(left(query, 100) LIKE '%/* dbbot */%' OR query LIKE '% dbbot.%' OR query LIKE '%dbbot\_migrations%'
    OR left(query, 20) ~* '^(BEGIN|COMMIT|ROLLBACK|SAVEPOINT|RELEASE|SET|RESET)\M'
    OR left(query, 1000) ~* '^(\s|-{2}[^\n]*\n|/[*][^*]*[*]/)*(CREATE(?!\s+TEMP)|ALTER|DROP|COMMENT|GRANT|REVOKE)\M'
    OR query ~ '^(COPY .+ (TO stdout|FROM stdin)|LOCK TABLE .+ IN ACCESS SHARE MODE( NOWAIT)?)$'
    OR query ~ '^SELECT ([$]1( AS n)?, (concat[(])?count[(][*][)].* FROM ONLY |([$]1 AS n, )?last_value, is_called )'
    OR query ~ '^SELECT [(]?(CASE WHEN )?(pg_catalog[.]|set_config|to_regclass|pg_is_in_recovery|pg_export_snapshot|pg_try_advisory_lock[(])'
    OR query ~ '^SELECT pg_get_'
    OR query ~ '(FROM|JOIN) (pg_catalog[.])?pg_(?!sleep|timezone)[a-z_]+')`

// ownSessionSQL is the condition for the sessions of dbbot's own work in pg_stat_activity. They are a problem only if they
// block others. The session of an approved change is not among them, because it runs the team's SQL.
const ownSessionSQL = `coalesce(application_name ~ '^dbbot(?! migration [0-9])($|[ :/])', false)`
