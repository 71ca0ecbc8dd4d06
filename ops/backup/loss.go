package backup

import (
	"slices"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
)

// EndedLossTTL is how long the backup from before a loss stays after the loss has ended. People may notice only at the
// end of a month that the restore was incomplete, or that the deletion went too far.
const EndedLossTTL = 35 * 24 * time.Hour

func describeLoss(tables []loss.LostTable) string {
	const maxNames = 5
	return ops.RedactedExcerpt(loss.Describe(tables, maxNames))
}

// DescribeUnrecordedRestore returns a note for the result of a restore if the loss could not be ended.
func DescribeUnrecordedRestore(err error) []string {
	if err == nil {
		return nil
	}

	const text = "An alarm about lost data may stay open, because dbbot could not record this restore. "
	return []string{text + ops.ErrorMessage(err, ops.RedactedExcerpt(err.Error()))}
}

// IsKeptForLoss reports whether the backup has data that newer ones lack, and that loss has not ended.
func (b Backup) IsKeptForLoss() bool {
	return b.KeepReason != nil && (b.KeepReason.By == ops.DbbotUser || len(b.ListOpenLosses()) > 0)
}

// ListOpenLosses returns the tables for which the backup is kept. It is empty for a loss that 0.10 has recorded.
func (b Backup) ListOpenLosses() []loss.LostTable {
	return ops.Filter(b.listLosses(), loss.LostTable.IsOpen)
}

func (b Backup) listLosses() []loss.LostTable {
	if b.KeepReason == nil {
		return nil
	}
	return b.KeepReason.LostTables
}

// DescribeLoss returns a part of a sentence. The backup must be kept for a loss.
func (b Backup) DescribeLoss() string {
	if tables := b.ListOpenLosses(); len(tables) > 0 {
		return describeLoss(tables)
	}
	return ops.RedactedExcerpt(b.KeepReason.Why)
}

// IsKeptWithoutLimit reports whether the backup stays until somebody releases it, or until its loss ends.
func (b Backup) IsKeptWithoutLimit() bool { return b.KeepReason != nil && b.KeepReason.Until.IsZero() }

// HasExpired reports whether the retention rules apply again.
func (k KeepReason) HasExpired(now time.Time) bool { return !k.Until.IsZero() && !now.Before(k.Until) }

// UpdateLosses returns the backups with the reasons and answers that follow from some steps. Before each step, it adds
// the losses that the newest backup shows. A reason that has not changed keeps its address. backups are newest first,
// and not empty.
func UpdateLosses(backups []Backup, now time.Time, steps ...func(*loss.Record)) []Backup {
	backups = slices.Clone(backups)
	for _, step := range steps {
		record := loss.Record{Backups: ReadLosses(backups), Answers: backups[0].Expected.Answers, Now: now}
		compared := ops.Map(backups[0].listPredecessors(backups), func(b Backup) ID { return b.ID })
		found := backups[0].FindLosses(backups[1:])
		for i, b := range backups {
			record.Backups[i].IsCompared = b.PassedVerification() && (i == 0 || slices.Contains(compared, b.ID))
			record.Backups[i].Add(found[b.ID], backups[0].Finished)
		}

		step(&record)
		for i, b := range backups {
			backups[i].KeepReason = b.updateKeepReason(record.Backups[i], now)
			backups[i].Expected.Answers = record.Answers
		}
	}
	return backups
}

// ReadLosses returns what is stored about the losses of each backup. backups are newest first.
func ReadLosses(backups []Backup) (all []loss.Backup) {
	for i, b := range backups {
		known := loss.Backup{
			ID:        string(b.ID),
			Started:   b.Started,
			IsDamaged: b.FailedVerification(),
			CountRows: func(name loss.TableName) int64 { return b.countRows(b, nil)[name].rows },
			Lost:      slices.Clone(b.listLosses()),
		}

		if i > 0 && b.IsKeptForLoss() && len(b.ListOpenLosses()) == 0 { // 0.10 has recorded no tables
			known.Lost = backups[i-1].ListLossesSince(b)
			if len(known.Lost) == 0 {
				known.Lost = []loss.LostTable{{}}
				known.UnnamedLoss = b.DescribeLoss()
			}
		}
		all = append(all, known)
	}
	return all
}

// updateKeepReason sets no limit until the last loss has ended. A backup that a person keeps stays kept by that person.
func (b Backup) updateKeepReason(updated loss.Backup, now time.Time) *KeepReason {
	updated.Lost = ops.Filter(updated.Lost, func(table loss.LostTable) bool { return table.Name != "" })
	hasEnded := updated.End != loss.End{}
	if !hasEnded && slices.Equal(updated.Lost, b.listLosses()) {
		return b.KeepReason
	}

	reason := KeepReason{At: now, By: updated.End.By, Why: updated.End.Why}
	open := ops.Filter(updated.Lost, loss.LostTable.IsOpen)
	isKeptByPerson := b.IsKeptWithoutLimit() && b.KeepReason.By != ops.DbbotUser
	switch {
	case isKeptByPerson, !hasEnded && len(open) == 0:
		reason = *b.KeepReason
	case updated.End.NeedsRelease:
	case len(open) > 0:
		reason = KeepReason{At: now, By: ops.DbbotUser, Why: describeLoss(open)}
	default:
		reason.Until = now.Add(EndedLossTTL)
	}

	reason.LostTables = updated.Lost
	return &reason
}
