package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/commands/answer"
	"github.com/dbbot/dbbot/commands/command"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

func ListCommand(t Tools) command.Command {
	return backupsQuestion(t, command.BackupListInfo, backupsView{
		title: "Backups", okTitle: "have a recent backup", noneTitle: "dbbot has no verified backups",
		hasProviderBackups: true, describe: describeBackups,
	})
}

func describeBackups(_ context.Context, k DatabaseBackups, isOnly bool) (databaseSummary, []*answer.Section) {
	sections := []*answer.Section{new(k.backupHealthSection())}
	if isOnly && len(k.Backups) > 0 {
		newest := k.listSection(maxListedBackups)
		newest.Buttons = append(newest.Buttons, k.offerCopyButton())
		sections = append(sections, newest)
	}
	return k.summarizeBackups(), sections
}

type backupsView struct {
	title              string
	okTitle            string // follows "2 databases" if all is well
	noneTitle          string // if no database has what the question is about
	hasProviderBackups bool   // also shows the backups that the database's provider takes
	// describe returns the short answer and the details of one database. isOnly is true if the question is about no other database.
	describe func(ctx context.Context, k DatabaseBackups, isOnly bool) (databaseSummary, []*answer.Section)
}

// backupsQuestion builds a question about the backups of one or all databases. A store that cannot be read does not hide the
// backups of the other databases. Only the caller limits the time for a store, because it grows with the number of backups.
func backupsQuestion(t Tools, about command.CommandInfo, content backupsView) command.Command {
	type storeReading struct {
		DatabaseBackups
		fault    error
		provider *ProviderBackups
	}
	return command.QuestionCommand(command.Question[bool]{
		CommandInfo: about,
		Parse: func(v command.Values) (bool, []ops.Target, error) {
			return v.Word(command.BackupDatabasesArg.Name) != "", v.Databases(), nil
		},
		Answer: func(ctx context.Context, _ command.Asker, isNamed bool, targets []ops.Target) (answer.View, error) {
			readings := ops.MapParallel(targets, func(target ops.Target) (s storeReading) {
				reads := []func(){func() { s.DatabaseBackups, s.fault = t.ReadDatabaseBackups(ctx, target) }}
				if content.hasProviderBackups {
					reads = append(reads, func() {
						ctx, cancel := context.WithTimeout(ctx, OptionalReadTimeout)
						defer cancel()
						s.provider = t.ReadProviderBackups(ctx, target)
					})
				}
				ops.RunParallel(reads...)
				if s.fault == nil {
					s.first = t.readFirstBackup(ctx, s.DatabaseBackups)
				}
				return s
			})
			view := answer.View{Title: content.title, Buttons: answer.RefreshAndShareButtons()}
			isOnly := len(targets) == 1
			if isOnly {
				view.Title += " of " + command.DatabaseTitle(targets[0])
			}

			var summaries []databaseSummary
			for _, s := range readings {
				var summary databaseSummary
				var sections []*answer.Section
				switch {
				case s.fault == nil:
					summary, sections = content.describe(ctx, s.DatabaseBackups, isOnly)
				case (isOnly || isNamed) && s.provider == nil:
					return answer.View{}, s.fault
				default:
					summary = summarizeUnreadStore(s.DatabaseBackups, s.fault)
					sections = append(sections, unreadableStoreSection(s.DatabaseBackups, s.fault))
				}

				view.AddWithSeverity(append(sections, s.provider.section(isOnly))...)
				summary.addProviderBackups(s.provider)
				summaries = append(summaries, summary)
			}

			view.Short = combineSummaries(summaries, content.okTitle, content.noneTitle)
			return view, nil
		},
	})
}

// unreadableStoreSection describes a database without a readable store, next to the sections of other databases.
func unreadableStoreSection(k DatabaseBackups, err error) *answer.Section {
	section := &answer.Section{
		ID: "database", Title: answer.ShortName(k.Target.Database),
		Summary: answer.PlainText("no backups are configured"),
	}
	if k.Rules.StoreLocation != "" {
		section.Severity, section.Summary = ops.Unknown, answer.PlainText("could not read the store. "+answer.ErrorText(err))
		if known, ok := errors.AsType[*ops.Error](err); ok && known.Hint != "" {
			section.Lines = answer.NonEmptyLines(known.Hint)
		}
	}
	return section
}

// backupHealthSection describes the newest backup of a database, and all problems of its backups.
func (d DatabaseBackups) backupHealthSection() answer.Section {
	section := answer.Section{ID: "database", Title: answer.ShortName(d.Target.Database)}
	health := d.JudgeHealth()
	section.Summary, section.Severity = d.describeLatestAndAge(health), health.State.Severity()
	section.Lines = answer.NonEmptyTexts(d.findKeyProblem(health).formatText())
	newest := health.Newest
	if newest != health.Latest {
		section.Lines = append(section.Lines, answer.Textf("The last backup, %v, %s", LiteralBackupID(newest.ID), describeUnverified(*newest)))
	}
	if needsNewBackup(health) {
		section.Buttons = []answer.Button{command.BackupNowInfo.Button(d.Target)}
	}
	section.Lines = append(section.Lines, answer.Textf("%s, %s in %s, %s.",
		ops.FormatCount(len(d.Backups), "backup"), answer.FormatBytes(d.totalBytes()), d.Rules.StoreLocation, describeEncryption(d.Rules.Recipients)))
	if d.SpaceWarning != "" {
		section.Severity = max(section.Severity, ops.Warning)
		section.Lines = append(section.Lines, answer.PlainText(d.SpaceWarning+" Free space there, or keep fewer backups."))
	}
	if newest != nil {
		for _, gap := range slices.Concat(newest.DescribeMissingData(), newest.WithoutRowsWarnings) {
			section.Lines = append(section.Lines, answer.PlainText("Latest backup: "+ops.Printable(gap, answer.MaxSpanRunes)))
		}
	}
	for _, fault := range d.Faults {
		section.Severity = max(section.Severity, ops.Warning)
		section.Lines = append(section.Lines, answer.PlainText("In the store: "+fault))
	}
	if c := d.ClusterBackup; c != nil {
		section.Lines = append(section.Lines, d.clusterBackupLines()...)
		if c.Fault != "" {
			section.Severity = max(section.Severity, ops.Unknown)
		}
	}
	return section
}

func describeUnverified(b backup.Backup) string {
	if b.LastVerification == nil && b.IsBeingVerified() {
		return "is being verified now."
	}
	if b.LastVerification == nil {
		return "was never verified."
	}
	return "failed verification: " + SummarizeFaults(b.LastVerification.Problems)
}

// ListBackups describes all databases of a store. It is for terminals. Slack shows one database at a time.
func ListBackups(s service.StoreContents, rules command.BackupRules) answer.View {
	view := answer.View{Title: "Backups in " + rules.StoreLocation}
	var databases []string
	for _, b := range s.Backups {
		databases = ops.AppendNew(databases, b.Database)
	}
	for _, database := range databases {
		k := DatabaseBackups{Target: ops.Target{Database: database}, Rules: rules}
		k.ReadAt = s.ReadAt
		k.Backups = ops.Filter(s.Backups, func(b backup.Backup) bool { return b.Database == database })
		k.Rules.Recipients = k.Backups[0].Recipients
		k.Rules.HasKey = true // listing needs no key, so a terminal without one has lost nothing
		view.AddSection(k.backupHealthSection())
		view.AddSection(*k.listSection(len(k.Backups)))
	}
	return view
}

// maxListedBackups is how many of the newest backups an answer lists. It only counts the others.
const maxListedBackups = 30

func (d DatabaseBackups) listSection(maxBackups int) *answer.Section {
	section := &answer.Section{ID: "backup_list", Title: "Newest first", Buttons: d.restoreIntoButtons()}
	decisions := d.retentionDecisions()
	for i, b := range d.Backups {
		if i == maxBackups {
			section.Lines = append(section.Lines, answer.Textf("… and %s that are older", ops.FormatCount(len(d.Backups)-i, "backup")))
			break
		}
		size := answer.FormatBytes(b.StoredBytes()) + b.WithoutRows.FormatSuffix()
		line := answer.Textf("%v, %v, %s · %v", LiteralBackupID(b.ID), answer.MomentSpan(b.Started), size, verificationText(b))
		section.Lines = append(section.Lines, append(line, answer.Span{Text: " · kept: " + describeRetention(b, decisions[b.ID])}))
	}
	return section
}

func (d DatabaseBackups) retentionDecisions() map[backup.ID]backup.RetentionDecision {
	decisions := map[backup.ID]backup.RetentionDecision{}
	for _, decision := range d.Rules.Retention.DecideRetention(d.Backups, d.ReadAt, d.Rules.TimeZone) {
		decisions[decision.ID] = decision
	}
	return decisions
}

// DescribeOtherVerified names the newest verified backup except one that just turned out to be bad.
func (d DatabaseBackups) DescribeOtherVerified(excluded backup.ID) string {
	for _, b := range d.Backups {
		if b.IsVerified() && b.ID != excluded {
			age := answer.FormatElapsed(d.ReadAt, b.Started)
			omitted := b.WithoutRows.FormatSuffix()
			return fmt.Sprintf("%s is %s, taken %s ago%s.", nameGoodBackup(b), b.ID, age, omitted)
		}
	}
	return "No other backup of " + answer.ShortName(d.Target.Database) + " is verified."
}

// maxRestoreButtons is for how many days a list of backups has a button.
const maxRestoreButtons = 2

// restoreIntoButtons offers the newest verified backup of each of the last days. The new database gets the day as a suffix.
func (d DatabaseBackups) restoreIntoButtons() (buttons []answer.Button) {
	days := map[string]bool{}
	for _, b := range d.Backups {
		day := b.Started.In(cmp.Or(d.Rules.TimeZone, time.UTC)).Format("20060102")
		if len(buttons) == maxRestoreButtons || !b.PassedVerification() || days[day] {
			continue
		}
		days[day] = true
		const maxNameBytes = 63 // of PostgreSQL
		name := strings.ToLower(b.Server.DatabaseName)
		name = name[:min(len(name), maxNameBytes-len(day)-1)] + "_" + day
		buttons = append(buttons, answer.Button{
			Name: "Restore into " + name, Call: command.RestoreIntoInfo.Call(string(b.ID), name, d.Target.Database),
			Confirm: &answer.Confirm{
				Title: "Restore to a new database?", Yes: "Restore", No: answer.GoBack,
				Text: fmt.Sprintf("dbbot restores %s into the new database %s on the same server%s. "+
					"%s does not change.",
					b.ID, name, b.WithoutRows.FormatSuffix(), d.Target.Database),
			},
		})
	}
	return buttons
}
