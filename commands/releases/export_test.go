package releases

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/commandtest"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// The tests in package releases_test use these private names.

func (s SchemaHistory) CompatibilitySection(d vercel.Deployment) answer.Section {
	return s.compatibilitySection(d)
}

func (t Tools) CommandSet() parse.CommandSet {
	return parse.NewCommandSet(commandtest.ShopTargets, t.Apps, Commands(t))
}
