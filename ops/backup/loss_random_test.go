package backup

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup/loss"
)

// batchRows is the size of the batches in which a team inserts and loses rows.
const batchRows = 500

var randomTables = []string{"a", "b", "c"}

// batches has the numbers of the batches in each table.
type batches map[string][]int

func (b batches) countRows(table string) int64 { return int64(len(b[table])) * batchRows }

// unansweredLoss is what a team may expect dbbot to keep a backup for.
type unansweredLoss struct {
	table   string
	backup  ID
	missing []int
}

// randomTeam uses a database whose rules keep only the last backup.
type randomTeam struct {
	random *rand.Rand
	now    time.Time
	events []string

	live      batches
	lastBatch int
	saved     map[ID]batches
	backups   []Backup // newest first

	// These are in the state database.
	deletions loss.Changes
	contents  loss.Contents

	lostSinceBackup map[string]bool
	isRegular       map[string]bool
	unanswered      []unansweredLoss
}

func TestLastBackupWithTheRowsOfAnUnansweredLossIsNeverDeleted(t *testing.T) {
	protected := 0
	for seed := range uint64(60) {
		team := newRandomTeam(seed)
		for range 60 {
			team.playEvent()
			team.prune()

			for _, lost := range team.unanswered {
				protected++
				if !slices.ContainsFunc(team.backups, func(b Backup) bool { return b.ID == lost.backup }) {
					t.Fatalf("seed %d: the backup of %+v is deleted:\n%s", seed, lost, strings.Join(team.events, "\n"))
				}
			}
		}
	}

	if protected < 1000 {
		t.Errorf("only %d backups needed protection", protected)
	}
}

func newRandomTeam(seed uint64) *randomTeam {
	team := &randomTeam{
		random:          rand.New(rand.NewPCG(seed, 0)),
		now:             noon,
		live:            batches{},
		saved:           map[ID]batches{},
		lostSinceBackup: map[string]bool{},
		isRegular:       map[string]bool{},
	}
	for _, table := range randomTables {
		team.insert(table, 10)
	}
	team.takeBackup()
	team.check()
	return team
}

func (r *randomTeam) playEvent() {
	r.now = r.now.Add(time.Hour)
	table := randomTables[r.random.IntN(len(randomTables))]
	events := []func(){
		r.takeBackup, r.takeBackup, r.takeBackup, r.answer, r.restore, r.wait, r.loseStateDatabase,
		r.wipe, r.answerWipe,
		func() { r.insert(table, 1+r.random.IntN(12)) },
		func() { r.insert(table, 1+r.random.IntN(12)) },
		func() { r.lose(table, r.random.IntN(3)) },
		func() { r.deleteWithApproval(table) },
	}
	events[r.random.IntN(len(events))]()
	r.check()

	r.unanswered = ops.Filter(r.unanswered, func(lost unansweredLoss) bool {
		return len(r.listMissing(lost.table, lost.missing)) > 0
	})
}

func (r *randomTeam) log(format string, values ...any) {
	r.events = append(r.events, r.now.Format(time.DateTime)+" "+fmt.Sprintf(format, values...))
}

func (r *randomTeam) listMissing(table string, wanted []int) []int {
	return ops.Filter(wanted, func(batch int) bool { return !slices.Contains(r.live[table], batch) })
}

func (r *randomTeam) wait() { r.now = r.now.Add(EndedLossTTL) }

func (r *randomTeam) insert(table string, count int) {
	r.log("insert %d batches into %s", count, table)
	for range count {
		r.lastBatch++
		r.live[table] = append(slices.Clone(r.live[table]), r.lastBatch)
	}
}

func (r *randomTeam) lose(table string, quartersLeft int) {
	r.log("lose all but %d quarters of %s", quartersLeft, table)
	isSaved := func(batch int) bool { return slices.Contains(r.saved[r.backups[0].ID][table], batch) }
	left := len(r.live[table]) * quartersLeft / 4
	if slices.ContainsFunc(r.live[table][left:], isSaved) {
		r.lostSinceBackup[table] = true
	}
	r.live[table] = r.live[table][:left]
}

// deleteWithApproval deletes only saved rows, because numbers cannot tell others from lost ones.
func (r *randomTeam) deleteWithApproval(table string) {
	saved := r.saved[r.backups[0].ID][table]
	rest := ops.Filter(r.live[table], func(batch int) bool { return !slices.Contains(saved[:len(saved)/2], batch) })
	rows := int64(len(r.live[table])-len(rest)) * batchRows
	r.log("delete %d rows of %s with approval", rows, table)

	r.live[table] = rest
	balance := ops.RowBalance{Deleted: map[string]int64{"public." + table: rows}}
	r.deletions = append(r.deletions, loss.Change{At: r.now, Counted: balance})
}

func (r *randomTeam) takeBackup() {
	b := newBackup(r.now)
	b.Contents = Inventory{HasRoots: true}
	for _, table := range randomTables {
		counted := Table{Schema: "public", Name: table, Rows: r.live.countRows(table)}
		b.Contents.Tables = append(b.Contents.Tables, counted)
		if r.mustNoticeLossOf(table) {
			r.expectBackupFor(table)
		}
	}
	r.log("back up %v as %s", r.live, b.ID)

	if len(r.backups) > 0 {
		b.Expected = r.backups[0].Expected
	}
	r.now = b.Finished
	r.saved[b.ID] = maps.Clone(r.live)
	r.backups = slices.Insert(r.backups, 0, b)
	clear(r.lostSinceBackup)
}

// mustNoticeLossOf reports whether a table has at most half the rows of each backup, and no new rows hide its loss.
func (r *randomTeam) mustNoticeLossOf(table string) bool {
	if !r.lostSinceBackup[table] || r.isRegular[table] {
		return false
	}

	isNew := func(batch int) bool { return !slices.Contains(r.saved[r.backups[0].ID][table], batch) }
	isSimilar := func(b Backup) bool { return 2*len(r.live[table]) > len(r.saved[b.ID][table])-1 }
	return !slices.ContainsFunc(r.live[table], isNew) && !slices.ContainsFunc(r.backups, isSimilar)
}

func (r *randomTeam) expectBackupFor(table string) {
	last := r.backups[0].ID
	missing := r.listMissing(table, r.saved[last][table])
	r.unanswered = append(r.unanswered, unansweredLoss{table, last, missing})
}

func (r *randomTeam) loseStateDatabase() {
	r.log("lose the state database")
	r.deletions = nil
	r.contents = loss.Contents{}
}

func (r *randomTeam) restore() {
	restored := r.backups[r.random.IntN(len(r.backups))]
	r.log("restore %s", restored.ID)
	r.live = maps.Clone(r.saved[restored.ID])
	clear(r.lostSinceBackup)

	r.deletions = append(r.deletions, loss.Change{
		At:                r.now,
		MayRemove:         loss.Approved{Rows: true},
		MayReturnRows:     true,
		HasRestoredBackup: true,
	})
	countRows := func(table loss.TableName) int64 { return r.live.countRows(table.Short()) }
	r.update(func(record *loss.Record) { record.ApplyRestore(restored.Started, countRows) })
}

func (r *randomTeam) update(step func(*loss.Record)) {
	r.backups = UpdateLosses(r.backups, r.now, func(record *loss.Record) {
		record.Live = r.contents
		step(record)
		r.contents = record.Live
	})
}

// wipe empties two tables. If the live check reports that, the last backup must stay whatever the next one counts.
func (r *randomTeam) wipe() {
	spared := r.random.IntN(len(randomTables))
	for _, table := range slices.Delete(slices.Clone(randomTables), spared, spared+1) {
		r.lose(table, 0)
	}

	r.check()
	for _, wipe := range r.contents.ListWipes() {
		for _, table := range wipe.Tables {
			if wipe.FoundAt.Equal(r.now) {
				r.expectBackupFor(table.Name().Short())
			}
		}
	}
}

// answerWipe chooses one of the red alarms. Its answer is about the last backup before it.
func (r *randomTeam) answerWipe() {
	wipes := r.contents.ListWipes()
	if len(wipes) == 0 {
		return
	}

	wipe := wipes[r.random.IntN(len(wipes))]
	last, _ := ops.Find(r.backups, func(b Backup) bool { return b.Started.Before(wipe.FoundAt) })
	answer := loss.Answer{IsWipe: true, By: "U0LEE", MayRelease: true, IsRegular: r.random.IntN(8) == 0}
	answer.FoundAt = wipe.FoundAt
	for _, table := range wipe.Tables {
		answer.Tables = append(answer.Tables, table.Name())
		r.forget(table.Name().Short(), last.ID, answer.IsRegular)
	}

	r.log("answer %+v", answer)
	r.update(func(record *loss.Record) { record.Accept(answer) })
}

// forget follows an answer about the rows that a backup has of a table.
func (r *randomTeam) forget(table string, id ID, isRegular bool) {
	r.isRegular[table] = r.isRegular[table] || isRegular
	r.unanswered = slices.DeleteFunc(r.unanswered, func(lost unansweredLoss) bool {
		return lost.backup == id && lost.table == table
	})
	if id == r.backups[0].ID {
		r.lostSinceBackup[table] = false
	}
}

// answer chooses one of the open messages.
func (r *randomTeam) answer() {
	record := loss.Record{Live: r.contents, Backups: ReadLosses(r.backups)}
	messages := record.GroupByMessage(nil)
	times := slices.SortedFunc(maps.Keys(messages), time.Time.Compare)
	if len(times) == 0 {
		return
	}

	answer := loss.Answer{NewestBackup: string(r.backups[0].ID), By: "U0LEE", MayRelease: true}
	answer.FoundAt = times[r.random.IntN(len(times))]
	answer.IsRegular = r.random.IntN(8) == 0
	for _, b := range messages[answer.FoundAt] {
		for _, shown := range b.Lost {
			answer.Tables = append(answer.Tables, shown.Name)
			r.forget(shown.Name.Short(), ID(b.ID), answer.IsRegular)
		}
	}

	r.log("answer %+v", answer)
	r.update(func(record *loss.Record) { record.Accept(answer) })
}

// check does what the background tasks do.
func (r *randomTeam) check() {
	now := loss.Reading{At: r.now, Counts: loss.RowsByOID{}}
	now.Changes = ops.Filter(r.deletions, func(change loss.Change) bool { return change.At.Equal(r.now) })
	for i, table := range randomTables {
		rows := r.live.countRows(table)
		estimate := loss.Estimate{OID: int64(i), SQLName: "public." + table, Rows: rows, Revision: r.now.String()}
		now.Estimates = append(now.Estimates, estimate)
		now.Counts[estimate.OID] = rows
	}
	r.contents = r.contents.Compare(now)
	r.update(func(record *loss.Record) { record.ApplyCheck(now, r.deletions) })

	r.update(func(record *loss.Record) { record.ApplyChanges(r.deletions) })
	r.update(func(record *loss.Record) { record.ApplyChanges(r.deletions) })
}

// prune knows only the store, as in a terminal.
func (r *randomTeam) prune() {
	for i, b := range r.backups {
		if b.KeepReason != nil && b.KeepReason.HasExpired(r.now) {
			r.backups[i].KeepReason = nil
		}
	}

	for _, decision := range (RetentionRules{Last: 1}).DecideRetention(r.backups, r.now, time.UTC) {
		if !decision.Stays {
			r.backups = slices.DeleteFunc(r.backups, func(b Backup) bool { return b.ID == decision.ID })
		}
	}
}
