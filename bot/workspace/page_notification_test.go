package workspace

import (
	"strings"
	"testing"
)

func TestPageShowsNotificationTextWithNamesInsteadOfIDs(t *testing.T) {
	t.Parallel()
	w := startPageWorkspace(t, nil)
	p := w.openTab(t, sharedBrowser(t), 380, "/?as=U0ANA&channel=C0GENERAL")
	blocks := `[{"type": "header", "text": {"type": "plain_text", "text": "A card"}}]`
	posted := w.callAPI("chat.postMessage", "channel", "C0GENERAL", "text", "<@U0BEN>, please decide", "blocks", blocks)
	timestamp, _ := posted["ts"].(string)

	p.click(`.message[data-ts="` + timestamp + `"]`)
	p.click(`[data-testid="message-menu"]`)
	p.click(`[data-testid="show-notification"]`)
	p.waitVisible(`[data-testid="notification"]`)
	p.saveScreenshot("notification")

	got := evaluate[string](p, `document.querySelector('[data-testid="notification"]').innerText`)
	if !strings.Contains(got, ", please decide") || strings.Contains(got, "U0BEN") || strings.Contains(got, "A card") {
		t.Errorf("notification = %q, want the text with Ben's name, without the blocks", got)
	}
}
