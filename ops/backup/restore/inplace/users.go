package inplace

import (
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/pg/catalog/ownership"
	"github.com/dbbot/dbbot/ops/pg/connect"
)

// countUsersSQL counts all live accounts, and those that the staged users of the backup have too.
const countUsersSQL = `SELECT count(*), count(*) FILTER (WHERE id IN (SELECT id FROM pg_temp.auth_users))
	FROM auth.users`

// removeNewUsers empties the tables of Auth before they get the rows of the backup. It counts the accounts again,
// because people could sign in until the tables were locked.
func (r *replacementRun) removeNewUsers(ctx context.Context) error {
	if !r.fillsUsers {
		return nil
	}

	var accounts, accountsOfBackup int64
	if err := r.live.QueryRow(ctx, countUsersSQL).Scan(&accounts, &accountsOfBackup); err != nil || accounts == 0 {
		return err
	}
	if accountsOfBackup > 0 {
		return &ops.Error{
			Message: "Somebody has brought back users of the backup during the restore.",
			Hint:    "Nothing was changed. Try again.",
		}
	}
	if accounts > r.Target.MaxRemovedUsers {
		return &ops.Error{
			Message: fmt.Sprintf("The restore would now remove %s, but the approval was for %d.",
				ops.FormatCount(int(accounts), "new account"), r.Target.MaxRemovedUsers),
			Hint: "Nothing was changed. Turn off sign-ups in Supabase's dashboard, and try again.",
		}
	}

	var statements []string
	for _, t := range slices.Backward(r.changedServiceTables) {
		if t.Schema == ownership.AuthSchema {
			statements = append(statements, "DELETE FROM "+t.QuotedName)
		}
	}
	r.report.RemovedUsers = accounts
	return connect.ExecScript(ctx, r.live, statements...)
}

func (r *replacementRun) reportMissingUsers(ctx context.Context) error {
	const missingSQL = `SELECT count(*) FROM pg_temp.auth_users b
		WHERE NOT EXISTS (SELECT FROM auth.users u WHERE u.id = b.id)`
	var missing int
	err := r.live.QueryRow(ctx, missingSQL).Scan(&missing)
	if missing > 0 {
		r.addRemainingWork("auth.users lacks " + ops.FormatCount(missing, "user") + " of the backup, " +
			"because dbbot fills it only if it has none of them. " +
			"To bring them back from a copy, type /db restore in Slack")
	}
	return err
}
