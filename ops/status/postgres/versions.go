package postgres

import (
	"strconv"
	"strings"

	"github.com/dbbot/dbbot/ops/lazyregexp"
	"github.com/dbbot/dbbot/ops/pg/catalog"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/toolhistory"
)

// The oldest and newest versions that dbbot is tested with. An older server gets the queries of the oldest version, a newer
// one those of the newest.
const (
	OldestVersion = 14
	NewestVersion = 19
)

// sqlByVersion has the SQL for each {{placeholder}} in the query files. The SQL with the highest version that the server has
// reached is used. Some placeholders have the same SQL for all versions, because several queries need it.
var sqlByVersion = map[string][]struct {
	from int
	sql  string
}{
	"checkpoints": { // PostgreSQL 17 has moved them from pg_stat_bgwriter to another view, and renamed them
		{14, `SELECT checkpoints_timed AS timed, checkpoints_req AS requested, stats_reset FROM pg_stat_bgwriter`},
		{17, `SELECT num_timed AS timed, num_requested AS requested, stats_reset FROM pg_stat_checkpointer`},
	},
	"indexes to vacuum": { // counted since PostgreSQL 17
		{14, `0`},
		{17, `indexes_total`},
	},
	"indexes vacuumed": {
		{14, `0`},
		{17, `indexes_processed`},
	},
	"most dead rows": { // PostgreSQL 18 limits the dead rows of a large table; so does an option of the table, which is as new
		{14, `-1`},
		{18, `current_setting('autovacuum_vacuum_max_threshold')::float`},
	},
	"reserved slots": { // PostgreSQL 16 has added slots for the role pg_use_reserved_connections
		{14, `0`},
		{16, `current_setting('reserved_connections')::int`},
	},
	"nulls not distinct": { // since PostgreSQL 15, a unique index can allow only one NULL
		{14, `false`},
		{15, `i.indnullsnotdistinct`},
	},
	"subscription errors": { // counted since PostgreSQL 15; PostgreSQL 19 counts the errors of sequences separately
		{14, `0`},
		{15, `(SELECT apply_error_count + sync_error_count FROM pg_stat_subscription_stats e WHERE e.subid = s.oid)`},
		{19, `(SELECT apply_error_count + sync_table_error_count + sync_seq_error_count FROM pg_stat_subscription_stats e WHERE e.subid = s.oid)`},
	},
	"statement io time": { // PostgreSQL 17 separates shared blocks from local ones
		{14, `blk_read_time + blk_write_time`},
		{17, `shared_blk_read_time + shared_blk_write_time`},
	},
	"statement of dbbot": {{14, ownStatementSQL}},
	"session of dbbot":   {{14, ownSessionSQL}},

	"statement uses data":       {{14, usesDataSQL}},
	"statement of a job queue":  {{14, ownership.IsQueueStatementSQL()}},
	"session reports query ids": {{14, reportsQueryIDsSQL}},

	"older collation": { // PostgreSQL 15 stores the collation version of a database
		{14, `NULL`},
		{15, `(SELECT datcollate FROM here WHERE datcollversion <> pg_database_collation_actual_version(oid))`},
	},
	"statement jit time": {
		{14, `0`},
		{15, `jit_generation_time + jit_inlining_time + jit_optimization_time + jit_emission_time`},
	},
	"slot inactive since": { // PostgreSQL 17 stores the time, and the reason of an invalidation
		{14, `NULL::timestamptz`},
		{17, `inactive_since`},
	},
	"session of a temporary schema": { // since PostgreSQL 16, the number in a name such as pg_temp_3 leads to the session
		{14, `NULL::int`},
		{16, `pg_stat_get_backend_pid(substr(n.nspname, 9)::int)`},
	},
	"signals autovacuum": { // PostgreSQL 18 has a role for that; before, only superusers may signal autovacuum
		{14, `false`},
		{18, `pg_has_role('pg_signal_autovacuum_worker', 'USAGE')`},
	},
	"enforced": { // PostgreSQL 18 has constraints that are never checked, and so need no validation
		{14, `true`},
		{18, `k.conenforced`},
	},
	"idle session of the same client": { // p is idle in the same way as a: inside or outside of a transaction
		{14, `(p.datid, p.usesysid, p.application_name, p.client_addr) IS NOT DISTINCT FROM (a.datid, a.usesysid, a.application_name, a.client_addr)
  AND p.pid <> a.pid AND p.backend_type = 'client backend' AND p.state LIKE 'idle%' AND (p.state = 'idle') = (a.state = 'idle')`},
	},
	"purpose":                 {{14, buildPurposeSQL("pg_locks")}},
	"purpose by copied locks": {{14, buildPurposeSQL("lock")}},
	"application's relations": {{14, ownership.RelationsSQL}},
	"job queues' schemas":     {{14, ownership.JobQueueSchemaNamesSQL()}},
	"provider's roles":        {{14, ownership.ProviderRolesSQL}},

	"visitors":         {{14, visitorsSQL}},
	"lacking rights":   {{14, missingPrivilegesQuery()}},
	"people's schemas": {{14, "n.oid IN (" + ownership.SchemasSQL + ")"}},
	"catalog revision": {{14, catalog.RevisionSQL}},
	"tables' owner":    {{14, ownerSQL}},
	"histories":        {{14, historiesSQL}},
	"state schema":     {{14, "'" + ownership.StateSchema + "'"}},
	"has own rights":   {{14, ownership.HasOwnRightsSQL}},
	"owned objects":    {{14, ownership.OwnedObjectsSQL}},
	"missing replicas": {{14, missingReplicasSQL}},
	"wal position":     {{14, `CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END`}},
	"receiver": {{14, `CASE WHEN pg_is_in_recovery() THEN json_build_object('streaming', EXISTS (SELECT FROM pg_stat_wal_receiver),
  'paused', pg_is_wal_replay_paused(), 'bytes', pg_wal_lsn_diff(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())::bigint,
  'replayed', extract(epoch FROM clock_timestamp() - pg_last_xact_replay_timestamp()),
  'sender', (SELECT sender_host FROM pg_stat_wal_receiver),
  'conflicts', (SELECT json_build_object(
    'snapshot', confl_snapshot, 'lock', confl_lock, 'buffer_pin', confl_bufferpin, 'deadlock', confl_deadlock, 'tablespace', confl_tablespace)
    FROM pg_stat_database_conflicts WHERE datname = current_database())) END`}},
	"slot invalidation reason": {
		{14, `NULL::text`},
		{17, `invalidation_reason`},
	},
}

// These need the schema and the name of Database.HistoryTable as the second and third argument of their query.
var (
	historiesSQL = toolhistory.HistoriesByExpressionsSQL("$2", "$3")
	ownerSQL     = ownership.OwnerByExpressionsSQL("$2", "$3")
)

// missingReplicasSQL counts how many more synchronous replicas must stream before a commit can end. The setting begins with
// the number of required replicas, or requires one. The query must have a table replica with the columns state and sync.
const missingReplicasSQL = `CASE WHEN pg_is_in_recovery() OR current_setting('synchronous_standby_names') = ''
    OR current_setting('synchronous_commit') IN ('off', 'local') OR EXISTS (SELECT FROM replica WHERE state IS NULL) THEN 0
    ELSE greatest(0, coalesce(substring(current_setting('synchronous_standby_names')
        FROM '(?i)^[[:space:]]*(?:first|any)?[[:space:]]*([0-9]+)[[:space:]]*[(]')::int, 1)
      - (SELECT count(*) FROM replica WHERE sync IN ('sync', 'quorum'))) END`

// walPositionRemover removes the expressions that a server without a WAL of its own refuses: Aurora, unless its wal_level is
// logical, and Aurora's readers always.
var walPositionRemover = strings.NewReplacer("{{wal position}}", "NULL::pg_lsn", "{{receiver}}", "NULL::json")

var placeholder = lazyregexp.New(`\{\{(.*?)\}\}`)

func expandPlaceholders(query string, version int) string {
	return placeholder.ReplaceAllStringFunc(query, func(name string) string {
		var sql string
		for _, d := range sqlByVersion[strings.Trim(name, "{}")] {
			if d.from <= max(version, OldestVersion) {
				sql = d.sql
			}
		}
		return sql
	})
}

var leadingNumber = lazyregexp.New(`^\d+`)

// MajorVersion parses the version that a server sends when a session starts, such as "15.18 (Debian …)" or "18beta1". A pooler
// passes it on. The result is OldestVersion if there is no number.
func MajorVersion(serverVersion string) int {
	if n, err := strconv.Atoi(leadingNumber.FindString(serverVersion)); err == nil {
		return n
	}
	return OldestVersion
}
