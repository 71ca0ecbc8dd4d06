package merges

import (
	"os"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestRequestEndsIfFileIsMergedBeforeItsOwn(t *testing.T) {
	t.Parallel()
	c := startShopConversation(t, 1, func(w *worldtest.World) {
		text, err := os.ReadFile("../testdata/merge.yml")
		testkit.FailOnError(t, err)
		w.File = configtest.WriteFile(t, strings.Replace(string(text), "golang-migrate", "prisma", 1))

		w.Shop = programtest.NewPrismaShop(t, w.Databases)
		w.Shop.MoveIntoRepository(t)
	})
	c.PlayFile("testdata/merges/earlier_file.txt")
}
