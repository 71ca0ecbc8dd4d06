package backups

import (
	"context"
	"slices"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/platform/restorepoint"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// ProviderBackups are the restore points and copies that a database's provider has, besides dbbot's own backups.
type ProviderBackups struct {
	target ops.Target
	Past   restorepoint.History
	Fault  error // why past is unknown

	advisor hostvar.Advisor
}

// ReadProviderBackups returns nil if the database has no provider.
func (t Tools) ReadProviderBackups(ctx context.Context, target ops.Target) *ProviderBackups {
	provider := t.Databases[target.Database].Provider
	if provider == nil {
		return nil
	}
	past, err := provider.ReadHistory(ctx)
	return &ProviderBackups{target: target, Past: past, Fault: err, advisor: t.Advisor}
}

// Findings returns the provider's part of /db check.
func (p *ProviderBackups) Findings() []ops.Finding {
	switch {
	case p == nil:
		return nil
	case p.Fault != nil:
		return []ops.Finding{{
			Topic: ops.Topic{ID: "provider_backups", Title: "Provider backups"}, Severity: ops.Unknown,
			Summary: answer.ErrorText(p.Fault),
		}}
	}

	finding := p.Past.Finding(p.advisor)
	finding.ID = "provider_backups"
	return []ops.Finding{finding}
}

const maxShownRestorePoints = 10 // the newest

// section shows how far back the provider can go. If the question is only about this database, it also lists the restore points
// and copies.
func (p *ProviderBackups) section(isOnlyDatabase bool) *answer.Section {
	if p == nil {
		return nil
	}
	finding := p.Findings()[0]
	s := &answer.Section{
		ID: "provider_backups", Title: answer.ShortName(p.target.Database) + ", at its provider",
		Severity: finding.Severity, Summary: answer.PlainText(finding.Summary),
		Lines: finding.Fix.Lines(),
	}
	if p.Fault != nil || !isOnlyDatabase {
		return s
	}
	s.Lines = slices.Concat(s.Lines, answer.NonEmptyLines(p.Past.NoCopyReason), answer.NonEmptyLines(p.Past.NoRestoreReason))
	for i, point := range p.Past.Points {
		if i == maxShownRestorePoints {
			s.Lines = append(s.Lines, answer.Textf("… and %s that are older", ops.FormatCount(len(p.Past.Points)-i, "snapshot")))
			break
		}
		origin := map[bool]string{true: " · scheduled", false: " · manual"}[point.IsAutomatic]
		s.Lines = append(s.Lines, append(DescribePoint(point), answer.Span{Text: origin}))
	}
	for _, c := range p.Past.Copies {
		if c.IsTemporary() {
			name := answer.LiteralName(c.Name)
			s.Lines = append(s.Lines, answer.Text{name, {Text: " · temporary copy, since "}, answer.MomentSpan(c.CreatedAt)})
			continue
		}
		release := answer.LiteralSpan("/db " + command.FormatCall(command.RestoreReleaseInfo.Call(p.target.Database, c.Name)))
		s.Lines = append(s.Lines, answer.Textf("%v · data before it was replaced, since %v", answer.LiteralName(c.Name), answer.MomentSpan(c.CreatedAt)),
			answer.Textf("To delete it for good: %v", release))
	}
	dayAgo := time.Now().Add(-answer.DayDuration).UTC().Truncate(time.Minute)
	if p.Past.NoCopyReason == "" && p.Past.CanRestoreMoment(dayAgo) {
		look := command.RewindLookInfo.Call(dayAgo.Format("2006-01-02T15:04Z"), p.target.Database)
		s.Buttons = []answer.Button{{Name: "Copy data from 1 day ago", Call: look}}
	}
	return s
}

func DescribePoint(p restorepoint.Point) answer.Text {
	if p.Name == "" {
		return answer.Text{answer.MomentSpan(p.At)}
	}
	return answer.Textf("%v, %v", answer.LiteralName(p.Name), answer.MomentSpan(p.At))
}
