package merges

import (
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

const stagingWithSameFiles = `  - name: staging
    environment: staging
    url: ${STAGING_URL}
    migrations: {tool: prisma, dir: prisma/migrations,
      git: {url: "${STAGING_REPOSITORY}", quiet: true}, rehearse: false}
apps:`

// startConversationWithStaging has a gate, and a second database whose migrations need no approval.
func startConversationWithStaging(t *testing.T) *gateConversation {
	t.Helper()
	testkit.SkipIfShort(t)
	databases := programtest.TakeDatabases(t)

	w := worldtest.NewWorld(t, databases, 1, func(w *worldtest.World) {
		w.FollowReleasesPage(t, databases, "team: acme}", "team: acme, staged: true}",
			"rehearse: rows", "rehearse: false")
		content, err := os.ReadFile(w.File)
		testkit.FailOnError(t, err)

		_, address, _ := strings.Cut(string(content), "git: {url: ")
		address, _, _ = strings.Cut(address, ",")
		w.EmulatedServices.Env["STAGING_REPOSITORY"] = address
		w.EmulatedServices.Env["STAGING_URL"] = clustertest.NewDatabase(t)

		const read = "    read: {allow: [everyone]}\n"
		const write = "    change: {allow: [engineers]}\n    destroy: {allow: [engineers]}\n"
		text := strings.NewReplacer("apps:", stagingWithSameFiles, read, read+write).Replace(string(content))
		w.File = configtest.WriteFile(t, text)
		w.StartWithStoppedClock(t)
	})
	return &gateConversation{Conversation: worldtest.NewConversation(t, w)}
}

func TestUndoneFileIsHeldUntilRevertedEditedOrNamed(t *testing.T) {
	t.Parallel()
	for _, way := range []string{"revert", "edit", "named"} {
		t.Run(way, func(t *testing.T) {
			t.Parallel()
			c := startConversationWithStaging(t)
			c.play("undone.txt")
			c.PlayFile("testdata/gates/undone_" + way + ".txt") // the alarm and the release end in any order
		})
	}
}
