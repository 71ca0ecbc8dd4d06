package backups

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/commands/parse"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
	"github.com/dbbot/dbbot/ops/rules/approval"
)

// maxShownTables is how many of a backup's largest tables are listed.
const maxShownTables = 10

func ShowCommand(t Tools) command.Command {
	return command.QuestionCommand(command.Question[WantedBackup]{
		CommandInfo: command.BackupShowInfo,
		Parse: func(v command.Values) (WantedBackup, []ops.Target, error) {
			w, target, err := t.ParseBackup(v)
			return w, []ops.Target{target}, err
		},
		Answer: func(ctx context.Context, _ command.Asker, w WantedBackup, _ []ops.Target) (answer.View, error) {
			k, b, err := t.FindBackup(ctx, w.Target, w.ID)
			if err != nil {
				return answer.View{}, err
			}
			return k.detailView(b, t.backupRequester(ctx, b.Manifest)), nil
		},
	})
}

// ShowBackup describes a backup for terminals, where dbbot knows no requests.
func ShowBackup(ctx context.Context, s service.StoreContents, rules command.BackupRules, b backup.Backup) answer.View {
	s.Backups = slices.DeleteFunc(s.Backups, func(other backup.Backup) bool { return other.Database != b.Database })
	k := DatabaseBackups{Target: ops.Target{Database: b.Database}, Rules: rules, StoreContents: s}
	return k.detailView(b, Tools{}.backupRequester(ctx, b.Manifest))
}

// backupRequester names the person or program that requested a backup. It mentions a person only if the request confirms the name,
// because anybody who can write to the store can change a manifest.
func (t Tools) backupRequester(ctx context.Context, m backup.Manifest) answer.Text {
	requester := answer.Text{answer.LiteralName(m.By)}
	if slices.Contains([]string{"schedule", "migration", "terminal"}, m.By) {
		requester = answer.PlainText("the " + m.By)
	}
	if m.Request == 0 || t.Requests == nil {
		return requester
	}
	r, err := t.Requests.FindRequest(ctx, approval.RequestID(m.Request))
	if err != nil || !r.RequestedAt.Equal(m.RequestedAt) {
		return requester
	}
	if r.Requester.User == m.By {
		requester = answer.Text{answer.MentionSpan(r.Requester)}
	}
	return append(requester, answer.Span{Text: " in " + r.ID.String()})
}

func (d DatabaseBackups) detailView(b backup.Backup, requester answer.Text) answer.View {
	view := answer.View{
		Title: "Backup " + answer.ShortName(string(b.ID)), Severity: VerificationSeverity(b),
		Lead: d.describeAgeAndVerification(b), Buttons: answer.RefreshAndShareButtons(),
	}
	add := func(id, title string, summary answer.Text, details ...answer.Text) {
		view.AddSection(answer.Section{ID: id, Title: title, Summary: summary, Lines: details})
	}

	reason := ""
	if b.Why != "" {
		reason = ", because " + answer.InCurlyQuotes(ops.Printable(b.Why, parse.MaxReasonRunes))
	}

	when := answer.Text{answer.MomentSpan(b.Started), {Text: " in " + backupDuration(b.Manifest) + " by "}}
	source := answer.Textf("from %s on PostgreSQL %s with %s",
		answer.ShortName(b.Server.DatabaseName), answer.ShortName(b.Server.Version), answer.ShortName(b.DumpProgram))

	add("taken", "Taken", slices.Concat(when, requester, answer.PlainText(reason)), source)
	d.addVerificationSection(&view, b)
	add("contents", "Contents", answer.PlainText(describeInventory(b.Manifest)), missingDataAndRequirementLines(b)...)
	add("stored", "Stored",
		answer.Textf("%s in %s, %s", answer.FormatBytes(b.StoredBytes()), d.Rules.StoreLocation, describeEncryption(b.Recipients)),
		d.storageLines(b)...)
	add("kept", "Kept", answer.PlainText(describeRetention(b, d.retentionDecisions()[b.ID])), leaseLines(b, d)...)
	if table := largestTables(b.SavedTables()); len(table.Rows) > 0 {
		view.Parts = append(view.Parts, answer.Part{Table: &table})
	}
	manual := answer.Code{Title: "Restore without dbbot", Text: formatManualRestore(b.Manifest)}
	view.Parts = append(view.Parts, answer.Part{Code: &manual})
	view.Short = d.backupShort(b, requester)
	return view
}

// backupShort says whether one backup can be restored, and what it contains.
func (d DatabaseBackups) backupShort(b backup.Backup, requester answer.Text) *answer.View {
	subject := "This backup of " + answer.ShortName(b.Database)
	short := answer.NewShort(VerificationSeverity(b), subject+" is not verified")
	short.Lead = answer.Textf("It is from %v: %s.", d.describeBackupTime(b), describeSizeAndRows(b.Manifest))

	switch v := b.LastVerification; {
	case v == nil && b.IsBeingVerified():
		short.Title = subject + " is being verified"
	case v == nil:
		short.AddParagraph(ops.Warning, answer.PlainText("It is not known whether it can be restored."))
		short.Buttons = []answer.Button{verifyBackupButton(b)}
	case b.FailedVerification():
		short.Title = subject + " failed verification"
		short.AddParagraph(ops.Critical, answer.FirstSentences(v.Problems, "problem")...)
		short.AddParagraph(ops.NoSeverity, d.describeFallback(b.ID))
	default:
		if b.IsVerified() {
			short.Title = subject + " is verified"
			if b.IsOnlyRead() {
				short.Title = subject + " is readable"
			}
			look := command.RewindLookInfo.Call(string(b.ID), b.Database)
			short.Buttons = []answer.Button{{Name: command.ViewPastDataButtonName, Call: look}}
		}
		short.AddParagraph(ops.NoSeverity, answer.PlainText(passedVerificationText[v.Method]))
		addLimitsOfTest(short, *v)
	}

	addMissingData(short, b)
	retention := describeRetention(b, d.retentionDecisions()[b.ID])
	short.Notes = []answer.Text{answer.Textf("%v · taken by %v · kept: %s", LiteralBackupID(b.ID), requester, retention)}
	return short
}

func (d DatabaseBackups) describeAgeAndVerification(b backup.Backup) answer.Text {
	age := answer.FormatElapsed(d.ReadAt, b.Started)
	switch {
	case b.LastVerification == nil && b.IsBeingVerified():
		return answer.Textf("Taken %s ago. The verification is running.", age)
	case b.LastVerification == nil:
		return answer.Textf("Taken %s ago and never verified. It is not known whether it can be restored.", age)
	case !b.PassedVerification():
		return answer.Textf("Taken %s ago. It failed verification. %s", age, d.DescribeOtherVerified(b.ID))
	}
	return answer.Textf("Taken %s ago, %s.", age, verifyLevelText[b.LastVerification.Method])
}

func (d DatabaseBackups) addVerificationSection(view *answer.View, b backup.Backup) {
	section := answer.Section{
		ID: "verification", Title: "Verification", Severity: VerificationSeverity(b), Summary: verificationText(b),
	}

	if v := b.LastVerification; v != nil {
		server := ""
		if v.Server != "" {
			server = ", on " + answer.ShortName(v.Server)
		}

		section.Summary = answer.Textf("level “%s” %v, in %s%s",
			string(v.Method), answer.MomentSpan(v.At), ops.Duration(v.Took), server)
		section.Lines = answer.PrintableLines(slices.Concat(v.Problems, v.Notes, []string{"The levels are checksum, read and restored."}))
	}

	view.AddSection(section)
}

func describeInventory(m backup.Manifest) string {
	i := m.Contents
	var rows int64
	for _, t := range i.Tables {
		rows += t.Rows
	}

	counts := []string{ops.FormatCount(len(m.SavedTables()), "table"), answer.FormatLargeCount(rows, "row")}
	if len(i.Sequences) > 0 {
		counts = append(counts, ops.FormatCount(len(i.Sequences), "sequence"))
	}
	if i.LargeObjects > 0 {
		counts = append(counts, answer.FormatLargeCount(i.LargeObjects, "large object"))
	}

	return answer.JoinNonEmpty(", ", counts...) + m.WithoutRows.FormatSuffix()
}

func missingDataAndRequirementLines(b backup.Backup) []answer.Text {
	lines := answer.PrintableLines(slices.Concat(b.DescribeMissingData(), b.WithoutRowsWarnings))
	if b.Contents.ListingError != "" {
		lines = append(lines, answer.PlainText("Only tables and large objects are listed: "+ops.Printable(b.Contents.ListingError, answer.MaxSpanRunes)))
	}
	if n := b.Migration; n != nil {
		version := answer.VersionText(n.Version)
		if n.Dirty {
			version += ", dirty"
		}
		lines = append(lines, answer.PlainText("Its migrations ("+answer.ShortName(n.Tool)+") are at "+version+"."))
	}
	if extensions := b.Contents.Extensions; len(extensions) > 0 {
		versions := ops.Map(extensions, func(e backup.Extension) string { return e.Name + " " + e.Version })
		lines = append(lines, append(answer.PlainText("It needs the extensions "), answer.LiteralNames(versions)...))
	}
	if len(b.Roles) > 0 {
		lines = append(lines, append(answer.PlainText("It needs the roles "), answer.LiteralNames(b.Roles)...))
	}
	return lines
}

// storageLines says where exactly a backup is stored, and how to check that it is intact.
func (d DatabaseBackups) storageLines(b backup.Backup) []answer.Text {
	path := fmt.Sprintf("%s/%s/%s", b.Database, b.ID, b.Archive.Name)
	lines := []answer.Text{{answer.LiteralSpan(path), {Text: ", SHA-256 "}, answer.LiteralSpan(b.Archive.SHA256)}}
	if b.Globals == nil {
		lines = append(lines, answer.PlainText("Without the server's roles, because dbbot's role cannot read them."))
	} else {
		passwords := map[bool]string{true: "with", false: "without"}[b.HasPasswords]
		lines = append(lines, answer.Textf("The roles of the server, %s their passwords, are in %v", passwords, answer.LiteralName(b.Globals.Name)))
	}
	for _, key := range b.Recipients {
		lines = append(lines, answer.Textf("Can be decrypted with the key of %v", answer.LiteralSpan(ops.PrintableName(key))))
	}
	return lines
}

// leaseLines says who needs a backup at present.
func leaseLines(b backup.Backup, k DatabaseBackups) []answer.Text {
	valid := ops.Filter(b.Leases, func(l backup.Lease) bool { return l.Until.After(k.ReadAt) })
	return ops.Map(valid, func(l backup.Lease) answer.Text {
		return answer.Textf("In use by %s, until %v at the latest.", answer.ShortName(l.By), answer.MomentSpan(l.Until))
	})
}

func largestTables(tables []backup.Table) answer.Table {
	sorted := slices.Clone(tables)
	slices.SortStableFunc(sorted, func(a, b backup.Table) int { return cmp.Compare(b.Bytes, a.Bytes) })
	table := answer.Table{
		ID: "largest_tables", Title: "Largest tables",
		Columns: []answer.Column{
			{ID: "table", Name: "table"},
			{ID: "rows", Name: "rows", AlignRight: true},
			{ID: "size", Name: "size", AlignRight: true},
		},
	}
	for _, t := range sorted[:min(len(sorted), maxShownTables)] {
		rows := answer.NumberText(t.Rows)
		if t.CountError != "" {
			rows = answer.PlainText("not counted")
		}
		name := answer.Text{answer.LiteralName(t.Schema + "." + t.Name)}
		table.Rows = append(table.Rows, []answer.Text{name, rows, answer.SizeText(ops.Bytes(t.Bytes))})
	}
	if n := len(sorted) - len(table.Rows); n > 0 {
		table.Title += fmt.Sprintf(" (%d more)", n)
	}
	return table
}
