package releases

import (
	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/ops/platform/vercel"
)

// The tests in package releases_test use these private names.

func (s SchemaHistory) CompatibilitySection(d vercel.Deployment) answer.Section {
	return s.compatibilitySection(d)
}
