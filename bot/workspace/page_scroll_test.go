package workspace

import (
	"strconv"
	"strings"
	"testing"
)

func TestPointerToNewMessagesStaysUntilTheyAreSeen(t *testing.T) {
	browser := sharedBrowser(t)
	t.Parallel()
	w := startPageWorkspace(t, nil)
	p := w.openTab(t, browser, 380, "/?as=U0ANA&channel=C0GENERAL")
	sayAndWait := func(text string) {
		t.Helper()
		if _, err := w.Say("U0LEE", "C0GENERAL", "", text); err != nil {
			t.Fatal(err)
		}
		p.waitUntilTrue(`document.querySelector("#log").textContent.includes(` + strconv.Quote(text[:5]) + `)`)
	}

	sayAndWait("A long message" + strings.Repeat("\nline", 100))
	p.waitUntilTrue(`(document.querySelector("#log").scrollTop = 0) === 0`)
	for _, text := range []string{"first", "second"} {
		sayAndWait(text)
		if evaluate[bool](p, `document.querySelector("#new-pill").hidden`) {
			t.Errorf("the pointer is hidden after the %s message", text)
		}
	}

	p.click("#new-pill")
	p.waitUntilTrue(`document.querySelector("#new-pill").hidden`)
}
