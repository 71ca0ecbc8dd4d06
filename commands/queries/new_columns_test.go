package queries_test

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	. "github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/queries"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rows/query"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

func (f *fakeService) ListColumns(context.Context, string) (query.ColumnSet, error) { return nil, nil }

func (f *fakeService) GrantNewColumns(context.Context, string, query.ColumnSet) (query.Grants, error) {
	return f.grants, f.runErr
}

func TestMigrationSucceedsAndSaysWhetherItsColumnsAreGranted(t *testing.T) {
	migration := command.Command{Bind: func(v command.Values) (command.BoundCall, error) {
		run := func(context.Context, approval.Request, json.RawMessage, ops.Progress) (answer.View, error) {
			return answer.View{}, nil
		}
		return command.BoundCall{Targets: v.Targets, Change: &command.BoundChange{Run: run}}, nil
	}}

	for want, service := range map[string]*fakeService{
		"can now read orders.note":          {grants: query.Grants{Granted: []string{"orders.note"}}},
		"dbbot could not grant new columns": {runErr: errors.New("refused")},
	} {
		bound, _ := queries.Tools{Service: service}.WithNewColumnGrants(migration).Bind(command.Values{Targets: []ops.Target{Orders}})
		outcome, err := bound.Change.Run(t.Context(), approval.Request{Target: Orders}, nil, IgnoreProgress)
		if text := outcome.FormatText(); err != nil || !strings.Contains(text, want) {
			t.Errorf("outcome = %s, %v, want %q", text, err, want)
		}
	}
}
