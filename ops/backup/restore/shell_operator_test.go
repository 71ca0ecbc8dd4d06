package restore

import (
	"testing"

	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Naming a commutator that does not exist creates an operator without a function. It stays when the other operator is dropped.
func TestOperatorWithoutFunctionPassesVerification(t *testing.T) {
	t.Parallel()
	url := newExclusiveDatabase(t)
	clustertest.Exec(t, url, `CREATE OPERATOR === (FUNCTION = int4eq, LEFTARG = int, RIGHTARG = int, NEGATOR = !==);
		CREATE OPERATOR <<< (FUNCTION = int4lt, LEFTARG = int, RIGHTARG = int, COMMUTATOR = >>>); DROP OPERATOR <<< (int, int)`)

	v, err := Verify(t.Context(), takeBackup(t, url, backupFormat{}), newTarget(url, ""), backup.VerifyByRestoring, ignoreProgress)
	if err != nil || len(v.Problems) > 0 {
		t.Errorf("problems = %q, %v; want none", v.Problems, err)
	}
}
