package workspace

import "testing"

// The page opens a link to a message of this workspace without a reload, unless the person cannot see the channel.
func TestPermalinkOpensWithoutReloadIfChannelIsVisible(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	posted := func(channel, text string) string {
		ts, _ := w.callAPI("chat.postMessage", "channel", channel, "text", text)["ts"].(string)
		link, _ := w.callAPI("chat.getPermalink", "channel", channel, "message_ts", ts)["permalink"].(string)
		return link
	}
	card, secret := posted("C0GENERAL", "the card itself"), posted("G0LEADS", "for leads")
	w.callAPI("chat.postMessage", "channel", "D0ANA", "text", "See <"+card+"|the card> or <"+secret+"|the leads>.")
	p := w.openTab(t, chrome, 380, "/?as=U0ANA&channel=D0ANA")
	p.click(`.log a:nth-of-type(2)`)
	p.waitUntilTrue(`document.querySelector("[role=status]").textContent.includes("not in")`)
	p.click(`.log a`)
	p.waitUntilTrue(`document.activeElement.textContent.includes("the card itself")`)
	p.waitUntilTrue(`location.search.includes("as=U0ANA") && location.search.includes("channel=C0GENERAL")`)
}
