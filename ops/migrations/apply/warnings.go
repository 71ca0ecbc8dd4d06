package apply

import (
	"github.com/jackc/pgerrcode"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dbbot/dbbot/ops"
)

// maxStepWarnings limits the memory for a step that warns about every row.
const maxStepWarnings = 100

// keepWarning ignores the warnings about a file's own BEGIN and COMMIT, which dbbot's transaction causes.
func (c *Conn) keepWarning(_ *pgconn.PgConn, notice *pgconn.Notice) {
	isAboutTransaction := notice.Code == pgerrcode.ActiveSQLTransaction || notice.Code == pgerrcode.NoActiveSQLTransaction
	if notice.SeverityUnlocalized == "WARNING" && !isAboutTransaction && len(c.warnings) < maxStepWarnings {
		c.warnings = append(c.warnings, notice)
	}
}

// reportWarnings adds each warning about a finished step once.
func (r *run) reportWarnings(p PreparedStep) {
	for _, warning := range r.warnings {
		message, _ := RedactServerError((*pgconn.PgError)(warning), string(p.Step.File().SQL))
		r.report.Warnings = ops.AppendNew(r.report.Warnings, message)
	}
}
