package apply

import (
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops/pg/sqltree"
)

// pauseSQL takes deadlock_timeout. If blocked sessions are about to look for deadlocks, it sleeps until they have done
// so, for at most half of that time. Each wait looks only once. A guard could be too late for a wait that begins now.
const pauseSQL = `WITH clock AS (SELECT pg_catalog.clock_timestamp() AS present, interval '%s ms' AS timeout),
	checks AS (
		SELECT waitstart + timeout AS due FROM pg_catalog.pg_locks, clock
		WHERE NOT granted AND pg_catalog.pg_backend_pid() = ANY (pg_catalog.pg_blocking_pids(pid))),
	moments (moment) AS (SELECT present FROM clock UNION ALL SELECT due + timeout / 10 FROM checks, clock)
	SELECT pg_catalog.pg_sleep(pg_catalog.date_part('epoch', min(moment - present))) FROM moments, clock
	WHERE present > pg_catalog.now() + timeout / 2 AND moment BETWEEN present AND present + timeout / 2
		AND NOT EXISTS (SELECT FROM checks WHERE due > moment - timeout / 10 AND due < moment + timeout / 4)`

// planPrecautions returns, by the index of a statement, the SQL that runs right before it to avoid deadlocks.
func (r *run) planPrecautions(p PreparedStep, first, end int) map[int][]string {
	precautions, isSeen := map[int][]string{}, map[string]bool{}
	mayPause := r.guard != nil && !slices.ContainsFunc(p.Script.Statements[:end], setsIsolation)
	for n := first; n < end; n++ {
		s := p.Script.Statements[n]
		mayNeedNewLock := false
		if mayPause && s.Node.GetInsertStmt() == nil { // a file can have very many
			for _, table := range listTableNames(s.Node) {
				isNew := table == sqltree.CreatedRelation(s.Node).GetRelname()
				mayNeedNewLock = mayNeedNewLock || !isNew && !isSeen[s.Tag+" "+table]
				isSeen[s.Tag+" "+table] = true
			}
		}

		if mayNeedNewLock && n > 0 {
			precautions[n] = []string{fmt.Sprintf(pauseSQL, milliseconds(r.deadlockTimeout))}
		}
		for _, table := range p.LockUpgrades[n] {
			precautions[n] = append(precautions[n], buildUpgradeSQL(table, r.shortLockWait(), lockTimeout))
		}
	}
	return precautions
}
