package releases

import (
	"context"
	"time"

	"github.com/dbbot/dbbot/commands/migrations"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/migrations/git"
	"github.com/dbbot/dbbot/ops/migrations/release"
)

// replacedText is the status of a held commit after a later one was released.
const replacedText = "A later commit goes live instead."

// gateCheck is one check of a gate. It stores the decisions.
type gateCheck struct {
	*release.Reader
	tools  Tools
	target ops.Target
	name   string
	record release.Record // before the check
}

func (t Tools) beginGateCheck(ctx context.Context, target ops.Target, name string) (gateCheck, error) {
	record, err := release.Records.Read(ctx, t.TaskRecords, target.Database)
	reader := t.newReader(target)
	reader.Waiting = record.Value.Gates[name].Waiting
	return gateCheck{Reader: reader, tools: t, target: target, name: name, record: record.Value}, err
}

func (t Tools) newReader(target ops.Target) *release.Reader {
	reader := t.Migrations.NewReleaseReader(target)
	reader.SuspendsWhenIdle = t.Databases[target.Database].SuspendsWhenIdle
	reader.Cache = t.BuildChecks
	reader.Requests = t.Requests
	return reader
}

// describeForGitHub names no file, request or Slack workspace, unless GitHub confirms that the repository is private.
func (g gateCheck) describeForGitHub(ctx context.Context, decision release.Decision) (description, link string) {
	repository, isInGit := g.tools.Databases[g.target.Database].Migrations.Repository.(*git.Repository)
	if !isInGit || !repository.IsKnownPrivate(ctx) {
		return describeHoldInPublic(decision), ""
	}

	if decision.Detail != "" { // errors can name servers and roles
		return describeHoldInPublic(decision), g.record.Link
	}
	decision.Request.Reason = "" // its author wrote it for the channel
	return git.FitDescription(migrations.DescribeHold(decision)), g.record.Link
}

func (g gateCheck) storeDecisions(ctx context.Context, gate release.Gate) error {
	last := g.record.Gates[g.name]
	if len(last.Waiting)+len(gate.Waiting) == 0 && last.Released == gate.Released {
		return nil
	}

	return release.Records.Update(ctx, g.tools.TaskRecords, g.Database, func(r *release.Record, now time.Time) {
		gate.ReleasedAt = last.ReleasedAt
		if gate.Released != last.Released {
			gate.ReleasedAt = now
		}
		r.SetGate(g.name, gate)
	})
}
