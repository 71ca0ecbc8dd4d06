package workspace

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

func TestWorkspacePageShowsMissedMessagesAfterReconnecting(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	server := httptest.NewServer(w.Handler()) // the test breaks this server's connections
	t.Cleanup(func() { w.Close(); server.Close() })
	w.url = server.URL
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	original := w.postAsBot("C0GENERAL", "text", "before")
	p.waitVisible(`.message[data-ts="` + original + `"]`)
	evaluate[bool](p, `document.querySelector("#log .message").untouched = true`)
	server.CloseClientConnections()
	w.http.CloseIdleConnections()
	missed := w.postAsBot("C0GENERAL", "text", "while you were away")
	p.waitVisible(`.message[data-ts="` + missed + `"]`)
	p.waitUntilTrue(`!document.body.classList.contains("offline")`)
	if !evaluate[bool](p, `document.querySelector("#log .message").untouched === true`) {
		t.Error("a message that did not change was drawn again, want its element kept")
	}
	p.clearErrors() // the browser reports the broken connection
}

func TestLinkToReplyOpensItsThread(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	parent := w.postAsBot("C0GENERAL", "text", "parent")
	var reply string
	for i := range 30 {
		ts := w.postAsBot("C0GENERAL", "text", fmt.Sprintf("reply %d", i), "thread_ts", parent)
		if i == 3 {
			reply = ts
		}
	}
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL&thread="+parent+"#"+reply)
	p.waitUntilTrue(`document.activeElement.dataset.ts === "` + reply + `" && document.activeElement.innerText.includes("reply 3")`)
	if count := p.readText(`[data-testid="thread-bar"]`); !strings.Contains(count, "30 replies") {
		t.Errorf("the bar says %q, want \"30 replies\"", count)
	}
}

func newPNG(t *testing.T) string {
	t.Helper()
	var out bytes.Buffer
	if err := png.Encode(&out, image.NewGray(image.Rect(0, 0, 40, 30))); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestPageShowsImagesAndSubmitsFileInput(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	app := w.connect()
	id := w.uploadFile("plan.png", newPNG(t))
	w.postJSON("/api/files.completeUploadExternal",
		fields{"files": []any{fields{"id": id, "title": "The plan"}}, "channel_id": "C0GENERAL"})
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	p.waitUntilTrue(`document.querySelector(".file img")?.naturalWidth === 40`)
	p.waitVisible(`.file a[download="plan.png"]`)

	p.openModal(app, readGalleryModal(t))
	name := filepath.Join(t.TempDir(), "notes.txt")
	if err := os.WriteFile(name, []byte("mind the lock"), 0o600); err != nil {
		t.Fatal(err)
	}
	p.runSteps("choose a file", chromedp.SetUploadFiles(chromedp.CSS(`[data-block-id="file"] input`), []string{name}))
	p.waitVisible(`[data-block-id="file"] .file-list li`)
	p.runSteps("name", chromedp.Focus(chromedp.CSS(`[data-block-id="name"] input`)))
	p.typeKeys("orders" + kb.Enter)
	e := app.readFrame()
	if got := valueAt(e, "payload", "view", "state", "values", "file", "v", "files", 0, "name"); got != "notes.txt" {
		t.Errorf("the app was sent the file %v, want notes.txt", got)
	}
	app.ack(e, nil)
	p.waitGone(`[data-testid="modal"]`)
}

func TestMembershipUpdatesSidebarAndArchivingDisablesComposer(t *testing.T) {
	t.Parallel()
	chrome := sharedBrowser(t)
	w := startPageWorkspace(t, nil)
	p := w.openTab(t, chrome, 1280, "/?as=U0ANA&channel=C0GENERAL")
	listed := `.side [data-channel="G0LEADS"]`
	control := func(path string, body fields) {
		if got := w.postJSON("/control/"+path, body); got["ok"] != true {
			t.Fatalf("response = %v, want ok", got)
		}
	}
	control("membership", fields{"channel": "G0LEADS", "user": "U0ANA", "on": true})
	p.waitVisible(listed)
	p.click(listed)
	p.waitUntilTrue(`document.querySelector("[data-testid=channel-name]").innerText === "leads"`)
	control("archive", fields{"channel": "G0LEADS", "on": true})
	p.waitUntilTrue(`document.querySelector("#composer-area").innerText.includes("This channel is archived.")`)
	control("archive", fields{"channel": "G0LEADS"})
	p.waitVisible(`#composer-text`)
	control("membership", fields{"channel": "G0LEADS", "user": "U0ANA"})
	p.waitGone(listed)
	p.waitUntilTrue(`document.querySelector("[data-testid=channel-name]").innerText === "general"`)
	if names := evaluate[int](p, `[...document.querySelectorAll(".side-name")].filter((n) => !n.innerText).length`); names != 0 {
		t.Errorf("%d channels have no name, want 0", names)
	}
}
