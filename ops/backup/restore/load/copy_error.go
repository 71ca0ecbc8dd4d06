package load

import (
	"errors"
	"fmt"

	"github.com/jackc/pgerrcode"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// ExplainRefusedRows does not quote PostgreSQL about values, because its message may contain one. It returns errors
// other than a refused COPY unchanged.
func ExplainRefusedRows(err error) error {
	refused, isRefused := errors.AsType[*connect.RefusedCopyError](err)
	if !isRefused {
		return err
	}

	refusal := refused.Refusal
	reason := ops.RedactedExcerpt(refusal.Message)
	if pgerrcode.IsDataException(refusal.Code) {
		reason = "a value does not fit its column"
	}

	table := ops.PrintableName(CopiedTableName(refused.Statement))
	return &ops.Error{
		Message: fmt.Sprintf("PostgreSQL refused the rows of %s: %s (%s).", table, reason, refusal.Code),
		Hint:    "Nothing was changed.", Cause: refusal,
	}
}
