package procedure_test

import (
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/restore/verify"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
	. "github.com/dbbot/dbbot/ops/testkit/restoretest"
)

// Naming a commutator that does not exist creates an operator without a function. It stays when the other operator is dropped.
func TestOperatorWithoutFunctionPassesVerification(t *testing.T) {
	t.Parallel()
	url := NewExclusiveDatabase(t)
	clustertest.Exec(t, url, `CREATE OPERATOR === (FUNCTION = int4eq, LEFTARG = int, RIGHTARG = int, NEGATOR = !==);
		CREATE OPERATOR <<< (FUNCTION = int4lt, LEFTARG = int, RIGHTARG = int, COMMUTATOR = >>>); DROP OPERATOR <<< (int, int)`)

	v, err := verify.Backup(t.Context(), TakeBackup(t, url, BackupFormat{}), NewTarget(url, ""),
		backup.VerifyByRestoring, IgnoreProgress)
	if err != nil || len(v.Problems) > 0 {
		t.Errorf("problems = %q, %v; want none", v.Problems, err)
	}
}
