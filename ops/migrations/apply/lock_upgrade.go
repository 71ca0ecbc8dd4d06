package apply

import (
	"fmt"
	"time"

	"github.com/dbbot/dbbot/ops"
)

// Suppose that a transaction blocks the writes of a table, and then waits to block its reads too. If a session that has
// read the table now writes it, PostgreSQL ends that session at once, without waiting for deadlock_timeout. No guard is
// fast enough for that. So dbbot takes the stronger lock itself, right before the statement, and never queues for it.

// upgradeRefusedCode is the SQLSTATE of upgradeBody if it gets no lock. The details have a lockConflict.
const upgradeRefusedCode = "55DB1"

// upgradeBody takes the table, how long to try, the age from which a transaction is long, and upgradeRefusedCode. A
// long transaction leaves the lock to its statement, since a new attempt would block reads during all its work.
const upgradeBody = `DECLARE
  target constant pg_catalog.regclass := pg_catalog.to_regclass(%s);
  began constant timestamptz := pg_catalog.clock_timestamp();
BEGIN
  IF NOT EXISTS (SELECT FROM pg_catalog.pg_class WHERE oid = target AND relkind IN ('r', 'p')) THEN RETURN; END IF;
  LOOP
    BEGIN
      EXECUTE pg_catalog.format('LOCK TABLE ONLY %%s IN ACCESS EXCLUSIVE MODE NOWAIT', target);
      RETURN;
    EXCEPTION
      WHEN insufficient_privilege THEN RETURN;
      WHEN lock_not_available THEN PERFORM pg_catalog.pg_sleep(0.002);
    END;
    EXIT WHEN pg_catalog.clock_timestamp() > began + interval '%s ms';
  END LOOP;
  IF began < pg_catalog.now() + interval '%s ms' THEN
    RAISE 'lock not available' USING ERRCODE = '%s', DETAIL = pg_catalog.json_build_object(
      'IsCircular', true, 'Relation', target::pg_catalog.oid::bigint, 'Mode', 'AccessExclusiveLock');
  END IF;
END`

func buildUpgradeSQL(table string, wait, longTransaction time.Duration) string {
	body := fmt.Sprintf(upgradeBody,
		ops.QuoteLiteral(table), milliseconds(wait), milliseconds(longTransaction), upgradeRefusedCode)
	return "DO " + ops.QuoteLiteral(body)
}
