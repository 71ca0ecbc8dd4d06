package restores

import (
	"context"
	"errors"
	"strings"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/restore"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// maxOpenRowRestores is the most that the store lists at once.
const maxOpenRowRestores = 200

// copyReplacement says what happens to the copy that a new one should replace. It is zero if there is no such copy.
type copyReplacement struct {
	deleted restore.RetainedDatabase // zero if it stays
	text    answer.Text
}

func (t Tools) planCopyReplacement(
	ctx context.Context, wanted wantedCopy, copies []restore.RetainedDatabase,
) (copyReplacement, error) {
	old, exists := ops.Find(copies, func(c restore.RetainedDatabase) bool {
		return strings.EqualFold(string(c.BackupID), wanted.replaced) || strings.EqualFold(c.Name, wanted.replaced)
	})
	if wanted.replaced == "" || !exists {
		return copyReplacement{}, nil
	}

	name := answer.LiteralName(old.Name)
	user, err := t.findRequestForCopy(ctx, wanted.Target.Database, old.Name)
	if err != nil {
		return copyReplacement{}, err
	}
	if user != 0 {
		text := answer.Textf("The copy %v stays, because request #%d needs it.", name, int64(user))
		return copyReplacement{text: text}, nil
	}

	text := answer.Textf("dbbot first deletes the copy %v, which frees %s.", name, answer.FormatBytes(old.Bytes))
	return copyReplacement{deleted: old, text: text}, nil
}

// findRequestForCopy returns an open request that restores rows from a copy, or 0.
func (t Tools) findRequestForCopy(ctx context.Context, database, copyName string) (approval.RequestID, error) {
	if t.Requests == nil {
		return 0, nil
	}

	open, err := t.Requests.ListRequests(ctx, approval.Filter{
		States: approval.OpenStates(), Command: command.RestoreRowsInfo.Path, Databases: []string{database},
		Limit: maxOpenRowRestores,
	})
	user, _ := ops.Find(open, func(r approval.Request) bool {
		return ops.ParseCommandCall(r.EncodedCall).Args["copy"] == copyName
	})
	return user.ID, err
}

func (c copyReplacement) addToPlan(view *answer.View) {
	if c.text != nil {
		view.AddSection(answer.Section{ID: "replaced_copy", Title: "Earlier copy", Summary: c.text})
		view.Short.AddParagraph(ops.NoSeverity, c.text)
	}
}

// deleteReplacedCopy refuses to go on if a request has come to need that copy. People have approved only one copy.
func (t Tools) deleteReplacedCopy(ctx context.Context, plan rewindPlan, progress ops.Progress) error {
	if plan.ReplacedCopy == "" {
		return nil
	}

	user, err := t.findRequestForCopy(ctx, plan.Alias, plan.ReplacedCopy)
	if err != nil {
		return err
	}
	if user != 0 {
		return ops.NewError(
			ops.Textf("Request #%d now needs the copy %s, so nothing was changed.", int64(user), plan.ReplacedCopy),
			ops.Words("Finish or withdraw that request first. To keep both copies, request this again."), nil)
	}

	progress("deleting "+plan.ReplacedCopy, 0, 0)
	err = t.Restores.DropRetainedDatabase(ctx, plan.Alias, plan.ReplacedCopy)
	if errors.Is(err, restore.ErrNotRetained) { // somebody has deleted it already
		return nil
	}
	return err
}
