package workspace

import (
	_ "embed"
	"fmt"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/dbbot/dbbot/bot/workspace/validator"
)

// postGallery adds the gallery to a channel, including invalid messages that no app could post.
func (tw *testWorkspace) postGallery(channel string) {
	tw.Helper()
	messages := readGallery(tw)
	tw.mu.Lock()
	defer tw.mu.Unlock()
	for i := range messages {
		m := &messages[i].Message
		if m.User == "" {
			m.User, m.BotID, m.AppID = "U0BOT", "BA0BOT", "A0BOT"
		}
		if m.Blocks != nil {
			m.Blocks = addMissingIDs(m.Blocks)
		}
		tw.postMessage(tw.channels.byID[channel], m)
	}
}

//go:embed page/testdata/contrast.js
var contrastScript string

//go:embed page/testdata/named.js
var namedScript string

func TestPageDrawsEveryBlockTypeAccessiblyWithoutOverflow(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	w.connect()
	w.postGallery("C0GENERAL")
	for _, width := range []int64{1280, 380} {
		for _, theme := range []string{"light", "dark"} {
			if (width == 380) != (theme == "dark") && *screenshotDir == "" {
				continue // checks one picture for each width and theme, but saves all
			}
			t.Run(fmt.Sprintf("%d %s", width, theme), func(t *testing.T) {
				p := w.openTab(t, chrome, width, "/?as=U0ANA&channel=C0GENERAL&theme="+theme)
				p.waitUntilTrue(fmt.Sprintf(`document.querySelectorAll("#log .message").length === %d`, len(readGallery(t))))
				checkBlockTypes(p)
				p.checkAccessibility()
				if wide := evaluate[int](p, `document.documentElement.scrollWidth`); wide > int(width) {
					t.Errorf("the page is %d wide, want at most %d", wide, width)
				}
				p.saveGalleryScreenshots(fmt.Sprintf("gallery-%d-%s", width, theme))
			})
		}
	}
}

// checkBlockTypes checks that the page has a function for each block of the gallery, and shows unknown blocks as JSON.
func checkBlockTypes(p *browserTab) {
	p.Helper()
	for _, name := range validator.BlockTypes() {
		drawn := evaluate[int](p, fmt.Sprintf(`document.querySelectorAll(".kind-%s").length`, name))
		if drawn == 0 && name != "alert" { // only modals can contain an alert
			p.Errorf("no block %s was drawn", name)
		}
	}
	raw := evaluate[[]string](p, `[...document.querySelectorAll(".raw-box .raw-label strong")].map((n) => n.textContent)`)
	if want := fmt.Sprint([]string{"hologram", "teleport", "table"}); fmt.Sprint(raw) != want {
		p.Errorf("shown raw: %v, want %v", raw, want)
	}
}

// saveGalleryScreenshots saves pictures of the whole list, one screen at a time.
func (b *browserTab) saveGalleryScreenshots(name string) {
	if *screenshotDir == "" {
		return
	}
	for i := 0; i < 20; i++ {
		if !evaluate[bool](b, fmt.Sprintf(`(() => { const l = document.getElementById("log"); l.scrollTop = %d * (l.clientHeight - 40); return l.scrollTop >= %d * (l.clientHeight - 40) - 1 })()`, i, i)) {
			b.saveScreenshot(fmt.Sprintf("%s-%02d", name, i))
			return
		}
		b.saveScreenshot(fmt.Sprintf("%s-%02d", name, i))
	}
}

func TestPageRendersMarkupInNamesAndTextsAsPlainText(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, func(cfg *Config) {
		cfg.People[1].RealName = `<img src=x onerror="document.title='owned'">`
		cfg.People[2].RealName = "Lee \u202e(nimda)"
		cfg.Channels[0].Topic = `"><script>document.title='owned'</script>`
	})
	w.postGallery("C0GENERAL")
	w.Say("U0BEN", "C0GENERAL", "", `<https://evil.example|<img src=x onerror=alert(1)>> <javascript:document.title='owned'|x>`)
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	p.waitUntilTrue(`document.querySelectorAll("#log .message").length > 10`)
	p.click(`[data-testid="person-switch"]`)
	p.waitVisible(`[role=menu] [data-user="U0BEN"]`)
	p.saveScreenshot("hostile")
	for what, bad := range map[string]string{
		"made an element":  `document.querySelectorAll("#log img, .menu img, #log script, #log iframe").length`,
		"made a link":      `[...document.querySelectorAll("a[href]")].filter((a) => !/^(https?:|mailto:|data:image|\/)/.test(a.getAttribute("href")) && !a.getAttribute("href").startsWith("#")).length`,
		"turned the words": `/[\u202a-\u202e\u2066-\u2069]/.test(document.body.innerText) ? 1 : 0`,
		"ran":              `document.title.includes("owned") ? 1 : 0`,
		"got a handler":    `[...document.querySelectorAll("#log *, .menu *, .main header *")].filter((n) => [...n.attributes].some((a) => a.name.startsWith("on"))).length`,
	} {
		if n := evaluate[int](p, bad); n != 0 {
			t.Errorf("hostile text %s (%d), want 0", what, n)
		}
	}
}

func TestAttachmentWithEmptyListsRendersOnlyItsText(t *testing.T) {
	t.Parallel()
	w := startPageWorkspace(t, nil)
	bare := fields{"text": "plain", "fields": []fields{}, "actions": []fields{}}
	if got := w.postJSON("/api/chat.postMessage", fields{"channel": "C0GENERAL", "text": "", "attachments": []fields{bare}}); got["ok"] != true {
		t.Fatalf("response = %v, want ok", got)
	}
	p := w.openTab(t, sharedBrowser(t), 1280, "/?as=U0ANA&channel=C0GENERAL")
	p.waitVisible("#log .attachment")
	if got := evaluate[string](p, `document.querySelector("#log .attachment").textContent`); got != "plain" {
		t.Errorf("the attachment says %q, want \"plain\"", got)
	}
}

func TestPageGroupsMessagesByDayAndAuthor(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	c := newFakeClock()
	c.now = time.Now().Add(-26 * time.Hour)
	w := startPageWorkspace(t, func(cfg *Config) { cfg.Now = c.Now })
	for _, text := range []string{"one", "two"} {
		if _, err := w.Say("U0BEN", "C0GENERAL", "", text); err != nil {
			t.Fatal(err)
		}
	}
	c.advance(26 * time.Hour)
	if _, err := w.Say("U0BEN", "C0GENERAL", "", "three"); err != nil {
		t.Fatal(err)
	}
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	p.waitUntilTrue(`document.querySelectorAll("#log .message").length === 3`)
	if days := evaluate[[]string](p, `[...document.querySelectorAll("#log .day")].map((d) => d.textContent)`); len(days) != 2 || days[1] != "Today" {
		t.Errorf("the days are %q, want two, ending with Today", days)
	}
	if grouped := evaluate[int](p, `document.querySelectorAll("#log .message.grouped").length`); grouped != 1 {
		t.Errorf("%d messages are grouped, want 1", grouped)
	}
	p.runSteps("reload", chromedp.Reload())
	p.waitVisible(`#log .message`)
}
