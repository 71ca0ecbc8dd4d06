package endtoend

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

// Conversations are the files testdata/*.txt: people of different roles talk to dbbot through the whole wiring and the
// local workspace. A line is one of
//
//	# a comment                        in #orders | in a thread | out of the thread
//	in the thread of the alert "Title": what another app has posted in a block, in #general
//	ana> what she types                ana clicks Refresh | lee clicks Approve at home
//	lee opens the home tab             lee writes: what goes into the form that is open | lee sends the form
//	bot to ana: what she alone reads   bot to ana, again: what her message has become
//	bot to everyone: …                 bot to everyone, again: …
//	bot to ana, finally: …             what it says in the end, however often it changes until then
//	bot to ana directly: …             bot to ana in the thread: … | in a form: … | at home: …
//	slackbot to ana: …                 gus hears nothing       ana scrolls up to: what a card says now
//	a session of orders, called bob    bob is gone | bob is there; {bob} in any text is its pid
//	somebody waits for bob             bob lets go             the newest card is deleted          bob reads orders
//	minutes pass until something is wrong | minutes pass until it is good again | minutes pass until all is well | an hour passes
//
// and, in those about migrations (migrate_*.txt), backups (backup_*.txt) and indexes, which have a database, a folder and a
// store of their own,
//
//	the file 000007_x.up.sql: its text       the file 000007_x.up.sql is gone
//	somebody merges "Gift notes" | ana merges "Gift notes"              the branch gifts has "Gift notes"         the repository is away | there
//	a build of it is ready                   visitors get "Gift notes"
//	the shop runs: SQL                       the shop says 5 to: SQL
//	the shop runs 200 times: SQL             30 minutes pass since the changes
//	{shop} in any text is what its database is called on the server, {slow} the id of its slowest statement, {today} the date,
//	{copy} the newest copy of the database trial
//	2 days pass for "backup shop"            a minute begins | the clock stands still         the databases are suspended
//
// With such a database, background checks run only when a line asks for them.
//
// Lines that begin with four spaces go on with the text above. "…" stands for anything, on one line or several. A text is
// what a person sees, without the buttons. Details changes an answer ("again"), and Show plan brings a new private message.
//
// Those that are about sharing are held with two instances of dbbot that share PostgreSQL and Redis, all others with one;
// with DBBOT_TEST_ALL=1 all are held with both. Where one instance migrates or backs up, it reaches PostgreSQL through the
// front door of a managed service.
func TestScriptedSlackConversationsGetExpectedReplies(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatal("no conversations found", err)
	}
	for _, file := range files {
		for _, instances := range instanceCounts(filepath.Base(file)) {
			name := fmt.Sprintf("%s/%d", strings.TrimSuffix(filepath.Base(file), ".txt"), instances)
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				if !slices.Contains(inShortMode, filepath.Base(file)) {
					testkit.SkipIfShort(t)
				}
				databases := programtest.TakeDatabases(t)
				world := worldtest.NewWorld(t, databases, instances, func(w *worldtest.World) {
					prepareWorld(t, w, filepath.Base(file), instances)
					if strings.HasPrefix(file, "testdata/merge_") { // dbbot checks merged migrations every minute
						w.StartWithStoppedClock(t)
					}
					if instances == 1 && w.Shop.Database != "" {
						w.UseManagedProxy(t)
					}
				})
				c := worldtest.NewConversation(t, world)
				if c.World.Shop.Database != "" {
					c.StopClock() // after the first check, which records the shop's schema
				}
				c.PlayFile(file)
				c.ExpectNoMoreMessages()
			})
		}
	}
}

// withTwoInstances lists the conversations with two instances. In them, one instance continues what the other one began: a click, a
// form, the home tab or the scheduler.
var withTwoInstances = []string{
	"backup_schedule.txt", "expired.txt", "first_answer.txt", "inbox.txt", "migrate_up.txt", "rejected.txt", "terminate.txt", "watch.txt",
}

// inShortMode lists the conversations among the quick tests: the status and other questions, an approved
// migration, and a backup with its restore.
var inShortMode = []string{
	"activity.txt", "audit.txt", "backup_restore.txt", "first_answer.txt", "health.txt", "migrate_up.txt", "other_words.txt",
	"terminate.txt",
}

// withOneAndTwoInstances lists the conversations that also run with one instance, because two instances could hide each other's faults in
// reminders, expiry and alarms.
var withOneAndTwoInstances = []string{"expired.txt", "watch.txt"}

func instanceCounts(file string) []int {
	switch {
	case clustertest.WantsAllTests() || slices.Contains(withOneAndTwoInstances, file):
		return []int{1, 2}
	case slices.Contains(withTwoInstances, file):
		return []int{2}
	}
	return []int{1}
}
