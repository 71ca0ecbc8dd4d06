package stories

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/demo"
	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

func TestDemoShowsCommentsOnPullRequests(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := startDemo(t, demo.Command{Provider: "none", NoOpen: true, Tool: "prisma"}, &programtest.LockedBuffer{})
	response, err := http.Get(d.Addresses().PullRequests)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	page, _ := io.ReadAll(response.Body)
	t.Log(string(page))
	for _, want := range []string{
		"Add column orders.gift_note</h3>", "would do on shop (production)", "/db migrate plan shop from #2",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("want %q on the page", want)
		}
	}
}
