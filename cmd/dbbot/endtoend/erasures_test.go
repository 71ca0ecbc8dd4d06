package endtoend

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestTerminalPreviewOfRestoreNamesLaterErasures(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	c := beginUndoConversation(t, "testdata/unusual.yml")
	c.PlaySteps("ana> /db backup now shop", "bot to everyone, finally: ✅ … Request #2 · succeeded …")
	for i, sql := range []string{"DELETE FROM carts WHERE id = 1", "UPDATE carts SET cents = NULL WHERE id = 2"} {
		c.PlaySteps(
			"ana> /db run "+sql+" shop",
			"bot to everyone: ✋ …",
			"lee clicks Approve",
			fmt.Sprintf("bot to everyone, finally: ✅ … Request #%d · succeeded …", i+3))
	}

	var output bytes.Buffer
	args := []string{"restore", "latest", "over", "shop", "--look", "--config", c.World.File}
	code := programtest.Program.Run(t.Context(), args, c.World.LookupEnv, &output, &output)
	for _, want := range []string{"rows that request #3 deleted", "values that request #4 replaced"} {
		if code != 0 || !strings.Contains(output.String(), want) {
			t.Errorf("got exit code %d and\n%s\nwant %q", code, &output, want)
		}
	}
}
