package rows_test

import (
	"github.com/dbbot/dbbot/commands/rows"
)

// stubStatementRunner only says that statements can run.
type stubStatementRunner struct{ rows.StatementRunner }
