package backups

import (
	"context"
	"encoding/json"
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
	"github.com/dbbot/dbbot/ops/rules/approval"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

type DatabaseBackups struct {
	Target ops.Target
	Rules  command.BackupRules
	service.StoreContents

	first *FirstBackup // see readFirstBackup; only questions read it
}

// ReadDatabaseBackups reads the store of a database. It returns an error if no backups are configured.
func (f Finder) ReadDatabaseBackups(ctx context.Context, target ops.Target) (k DatabaseBackups, err error) {
	k.Target = target
	rules := f.Databases[target.Database].FindBackups()
	if rules == nil {
		return k, f.NoBackupStoreError(target)
	}
	k.Rules = *rules
	k.StoreContents, err = f.BackupReader.ReadBackupStore(ctx, target.Database)
	if err != nil {
		return k, err
	}
	// Questions must work without dbbot's own tables, so an error here does not matter.
	needed, _ := f.listBackupsNeededByRequests(ctx, target.Database)
	for i, b := range k.Backups {
		if lease, isNeeded := needed[b.ID]; isNeeded {
			k.Backups[i].Leases = append(slices.Clip(b.Leases), lease)
		}
	}
	return k, nil
}

// FindByRequest returns the backup that was taken for a request, or nil.
func (d DatabaseBackups) FindByRequest(r approval.Request) *backup.Backup {
	i := slices.IndexFunc(d.Backups, func(b backup.Backup) bool {
		return b.Request == int64(r.ID) && b.RequestedAt.Equal(r.RequestedAt)
	})
	if i < 0 {
		return nil
	}
	return &d.Backups[i]
}

// listBackupsNeededByRequests returns a lease for each backup that an open request needs. Requests to delete or release a backup do not need it.
func (f Finder) listBackupsNeededByRequests(ctx context.Context, database string) (map[backup.ID]backup.Lease, error) {
	if f.Requests == nil {
		return nil, nil
	}
	open, err := f.Requests.ListRequests(ctx, approval.Filter{
		States: approval.OpenStates(), Databases: []string{database},
		Limit: command.MaxSearchedRequests,
	})
	if err == nil && len(open) == command.MaxSearchedRequests {
		err = &ops.Error{
			Message: "There are too many open requests to check which backups they need.",
			Hint:    "Approve, reject or withdraw some: /db requests",
		}
	}
	needed := map[backup.ID]backup.Lease{}
	for _, r := range open {
		var plan struct{ ID backup.ID }
		givesUpBackup := r.Command == command.BackupDeleteInfo.Path || r.Command == command.BackupReleaseInfo.Path
		if givesUpBackup || json.Unmarshal(r.Plan, &plan) != nil {
			continue
		}
		lease := backup.Lease{By: r.ID.String(), Until: r.ExpiresAt}
		if r.State == approval.Running { // until the run writes its own lease into the store
			lease.Until = time.Now().Add(time.Hour)
		}
		needed[plan.ID] = lease
	}
	return needed, err
}

func (f Finder) NoBackupStoreError(target ops.Target) error {
	name := answer.ShortName(target.Database)
	return &ops.Error{
		Message: fmt.Sprintf("No backups are configured for %s.", name),
		Hint: f.Advisor.AdviseForProduction(target, hostvar.Backups,
			fmt.Sprintf("Add backup: {store: file:///var/backups/%s} to the database in dbbot.yml. "+
				"s3://, gs:// and azblob:// work too.", name)),
	}
}

// OptionalReadTimeout limits a question to a provider if the answer is useful without it.
const OptionalReadTimeout = 10 * time.Second

// explainStoreTimeout replaces a timeout of the store by an error that says what to do. It returns other errors unchanged.
func explainStoreTimeout(err error) error {
	if err == nil || !errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return &ops.Error{
		Message: "The backup store did not answer in time.", Hint: "For details: dbbot check",
		Cause: errors.Join(ops.ErrUnavailable, err),
	}
}

func LiteralBackupID(id backup.ID) answer.Span {
	return answer.LiteralName(string(id))
}

// backupDuration is in words, because manifests store times in whole seconds.
func backupDuration(m backup.Manifest) string {
	duration := m.Finished.Sub(m.Started)
	if duration < time.Second {
		return "less than a second"
	}
	return ops.Duration(duration).String()
}

// OnlyReadText replaces "verified" for a backup without a test restore.
const OnlyReadText = "read, not restored"

// verifyLevelText describes a backup that passed its verification.
var verifyLevelText = map[backup.VerifyMethod]string{
	backup.VerifyByChecksum:  "not verified, only its checksum is OK",
	backup.VerifyByReading:   OnlyReadText,
	backup.VerifyByRestoring: "verified by restoring it",
}

// VerificationSummary is verificationText for terminals.
func VerificationSummary(b backup.Backup) string { return verificationText(b).String() }

// verificationText never calls a backup verified that was only taken, or that dbbot cannot decrypt.
func verificationText(b backup.Backup) answer.Text {
	switch v := b.LastVerification; {
	case v == nil && b.IsBeingVerified():
		return answer.PlainText("being verified now")
	case v == nil:
		return answer.PlainText("never verified")
	case len(v.Problems) > 0:
		return answer.Text{{Text: "failed verification "}, answer.MomentSpan(v.At)}
	default:
		incomplete := backup.SummarizeIncompleteObjects(v.IncompleteObjects)
		if incomplete != "" {
			incomplete = ", " + incomplete
		}
		return answer.Textf("%s %v%s", verifyLevelText[v.Method], answer.MomentSpan(v.At), incomplete)
	}
}

func VerificationSeverity(b backup.Backup) ops.Severity {
	switch {
	case b.LastVerification == nil && b.IsBeingVerified():
		return ops.NoSeverity
	case b.LastVerification == nil:
		return ops.Warning
	case !b.PassedVerification():
		return ops.Critical
	case !b.IsVerified():
		return ops.Warning
	}
	return ops.OK
}

func describeRetention(b backup.Backup, decision backup.RetentionDecision) string {
	switch {
	case b.IsKeptForLoss():
		return "because " + b.DescribeLoss()
	case b.IsKeptWithoutLimit() && b.KeepReason.Why != "":
		return "by someone, because “" + ops.Printable(b.KeepReason.Why, answer.MaxNameRunes) + "”"
	case b.IsKeptWithoutLimit():
		return "by someone"
	case decision.Stays:
		return decision.Why
	}
	return "only until the next good backup"
}

func describeEncryption(recipients []string) string {
	if len(recipients) == 0 {
		return "not encrypted"
	}
	return "encrypted to " + ops.FormatCount(len(recipients), "key")
}

// BackupsTopic is a topic like those of package postgres. It is here because it needs the backup store, not the database.
var BackupsTopic = ops.Topic{ID: "backups", Title: "Backups"}

type BackupState struct {
	Configured        bool
	SchedulesDisabled bool // no schedule runs, because changes are not set up
	DatabaseBackups
	Fault *ops.Error // why the store could not be read
}

// ReadBackupState returns when ctx ends, even if the store hangs.
func (t Tools) ReadBackupState(ctx context.Context, target ops.Target) (b BackupState) {
	b.Target, b.SchedulesDisabled = target, t.Requests == nil
	rules := t.Databases[target.Database].Backups
	if rules == nil {
		return b
	}
	b.Rules, b.Configured = *rules, true
	var err error
	b.StoreContents, err = t.BackupReader.TryReadBackupStore(ctx, target.Database)
	b.Fault = answer.ToOpsError(err, "dbbot could not read the backup store.")
	if err == nil {
		b.first = t.readFirstBackup(ctx, b.DatabaseBackups)
	}
	return b
}

// ShortStatus is a few words for the database's line in an overview.
func (b BackupState) ShortStatus() string {
	switch health := b.JudgeHealth(); {
	case !b.Configured:
		return "no backups configured"
	case b.Fault != nil:
		return "backups unknown"
	case health.State == backup.AwaitingFirst:
		return "first backup " + b.DescribeFirstBackup()
	case health.Latest == nil:
		return "no verified backup"
	case health.Latest.IsOnlyRead():
		return "backup " + answer.FormatElapsed(b.ReadAt, health.Latest.Started) + " ago, " + OnlyReadText
	default:
		return NameLatest(health) + " " + answer.FormatElapsed(b.ReadAt, health.Latest.Started) + " ago"
	}
}

// Finding also covers a store that could not be read.
func (b BackupState) Finding() ops.Finding {
	if b.Fault == nil {
		return b.DatabaseBackups.Finding()
	}
	return ops.Finding{
		Topic: BackupsTopic, Severity: ops.Unknown,
		Summary: strings.TrimSuffix(b.Fault.Message, "."), Fix: b.Fault.HintText(),
	}
}

func (b BackupState) Facts() (f command.FindingFacts) {
	if b.Fault != nil {
		return f
	}
	f.OkSummary = b.describeLatest(b.JudgeHealth())
	count, size := ops.FormatCount(len(b.Backups), "backup"), answer.FormatBytes(b.totalBytes())
	f.ProblemLines = []answer.Text{answer.Textf("%s, %s in %s", count, size, b.Rules.StoreLocation)}
	if b.ClusterBackup != nil {
		f.AlwaysLines = b.clusterBackupLines()
	}
	return f
}

// SummarizeFaults returns the first fault, and how many more there are.
func SummarizeFaults(faults []string) string {
	if len(faults) == 1 {
		return faults[0]
	}
	return fmt.Sprintf("%s (and %s)", faults[0], ops.FormatCount(len(faults)-1, "more problem"))
}

func (d DatabaseBackups) totalBytes() (bytes int64) {
	for _, b := range d.Backups {
		bytes += b.StoredBytes()
	}
	return bytes
}

func (d DatabaseBackups) clusterBackupLines() []answer.Text {
	c := d.ClusterBackup
	summary := answer.PlainText("Point-in-time recovery: " + c.Name)
	switch {
	case c.Fault != "":
		return []answer.Text{append(summary, answer.Span{Text: " did not answer. " + c.Fault})}
	case c.NewestBackupAt.IsZero():
		summary = append(summary, answer.Span{Text: " has no backup"})
	default:
		summary = append(summary, answer.Span{Text: ", latest backup " + answer.FormatElapsed(d.ReadAt, c.NewestBackupAt) + " ago"})
	}
	return append([]answer.Text{summary}, ops.Map(c.Details, answer.PlainText)...)
}

func (f Finder) readBackupContents(ctx context.Context, b backup.Backup) (backup.Backup, error) {
	stored, err := f.BackupReader.Get(ctx, b.Database, b.ID)
	b.Contents = stored.Contents
	return b, explainStoreTimeout(err)
}

// DescribeOtherBackup explains that "latest" means another backup than at the time of the approval.
func DescribeOtherBackup(was, is backup.ID) string {
	if was != is {
		return fmt.Sprintf("The request now means backup %s. When it was approved, it meant %s.", is, was)
	}
	return ""
}
