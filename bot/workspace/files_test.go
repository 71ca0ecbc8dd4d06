package workspace

import (
	"bytes"
	"fmt"
	"mime/multipart"
	"strings"
	"testing"
	"time"
)

// uploadFile announces a file and sends its bytes as a raw body.
func (tw *testWorkspace) uploadFile(name, content string) string {
	tw.Helper()
	got := tw.callAPI("files.getUploadURLExternal", "filename", name, "length", fmt.Sprint(len(content)))
	link, _ := got["upload_url"].(string)
	if !strings.HasPrefix(link, tw.url+"/") { // clients send their token only to the host of the API
		tw.Fatalf("the upload URL is %v, want one on the API's host", got)
	}
	if status, _, body := tw.sendHTTP("POST", link, content); status != 200 || body != fmt.Sprintf("OK - %d", len(content)) {
		tw.Fatalf("the upload: %d %s, want 200 and the length", status, body)
	}
	return got["file_id"].(string)
}

func TestFileCanBeUploadedSharedDownloadedAndDeleted(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	parent := w.postAsBot("C0GENERAL", "text", "look")
	id := w.uploadFile("report.txt", "all is well")
	got := w.postJSON("/api/files.completeUploadExternal", fields{
		"files": []any{fields{"id": id, "title": "Report"}}, "channel_id": "C0GENERAL",
		"thread_ts": parent, "initial_comment": "here",
	})
	if valueAt(got, "files", 0, "title") != "Report" || valueAt(got, "files", 0, "mimetype") != "text/plain" ||
		valueAt(got, "files", 0, "size") != float64(11) {
		t.Fatalf("completed: %v, want the text file \"Report\" of 11 bytes", got)
	}
	m := w.Thread("C0GENERAL", parent, "")[1]
	if m.Text != "here" || len(m.Files) != 1 || m.Files[0]["id"] != id || m.User != "U0BOT" {
		t.Errorf("the message is %+v, want the bot's comment with the file", m)
	}
	status, header, body := w.sendHTTP("GET", valueAt(got, "files", 0, "url_private").(string), "")
	if status != 200 || body != "all is well" || !strings.Contains(header.Get("Content-Security-Policy"), "sandbox") {
		t.Errorf("the file: %d %q %v; want 200 with the content, sandboxed", status, body, header)
	}
	if info := w.callAPI("files.info", "file", id); valueAt(info, "file", "name") != "report.txt" {
		t.Errorf("files.info: %v, want report.txt", info)
	}
	if again := w.postJSON("/api/files.completeUploadExternal", fields{"files": []any{fields{"id": id}}}); again["error"] != "file_not_found" {
		t.Errorf("completed twice: %v, want file_not_found", again)
	}
	w.callAPI("files.delete", "file", id)
	if info := w.callAPI("files.info", "file", id); info["error"] != "file_not_found" {
		t.Errorf("after files.delete: %v, want file_not_found", info)
	}
}

func TestWorkspaceAcceptsFileUploadAsMultipartForm(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, withoutRateLimits)
	got := w.callAPI("files.getUploadURLExternal", "filename", "a.png", "length", "3")
	var form bytes.Buffer
	writer := multipart.NewWriter(&form)
	part, err := writer.CreateFormFile("file", "a.png")
	if err != nil {
		t.Fatal(err)
	}
	part.Write([]byte("png"))
	writer.Close()
	if status, _, body := w.sendHTTP("POST", got["upload_url"].(string), form.String(), "Content-Type", writer.FormDataContentType()); status != 200 {
		t.Errorf("the upload: %d %s, want 200", status, body)
	}
	done := w.postJSON("/api/files.completeUploadExternal", fields{"files": []any{fields{"id": got["file_id"]}}})
	if valueAt(done, "files", 0, "mimetype") != "image/png" || valueAt(done, "files", 0, "thumb_360") == nil {
		t.Errorf("completed: %v, want a PNG with a thumbnail", done)
	}
}

func TestWorkspaceRejectsInvalidFileUploads(t *testing.T) {
	t.Parallel()
	c := newFakeClock()
	w := startWorkspace(t, func(cfg *Config) { withoutRateLimits(cfg); cfg.Now = c.Now; cfg.Limits.FileBytes = 100 })
	for name, args := range map[string][]string{
		"no name":   {"length", "3"},
		"no length": {"filename", "a"},
		"empty":     {"filename", "a", "length", "0"},
	} {
		if got := w.callAPI("files.getUploadURLExternal", args...); got["error"] != "invalid_arguments" {
			t.Errorf("%s: %v, want invalid_arguments", name, got)
		}
	}
	if got := w.callAPI("files.getUploadURLExternal", "filename", "a", "length", "101"); got["error"] != "file_upload_size_restricted" {
		t.Errorf("too large: %v, want file_upload_size_restricted", got)
	}
	got := w.callAPI("files.getUploadURLExternal", "filename", "a", "length", "3")
	link := got["upload_url"].(string)
	if status, _, _ := w.sendHTTP("POST", link, "four"); status != 400 {
		t.Errorf("another length than announced: %d, want 400", status)
	}
	if done := w.postJSON("/api/files.completeUploadExternal", fields{"files": []any{fields{"id": got["file_id"]}}}); done["error"] != "file_not_found" {
		t.Errorf("completed before it was uploaded: %v, want file_not_found", done)
	}
	c.advance(11 * time.Minute)
	if status, _, _ := w.sendHTTP("POST", link, "abc"); status != 404 {
		t.Errorf("an upload URL that is eleven minutes old: %d, want 404", status)
	}
	id := w.uploadFile("b", "abc")
	if done := w.postJSON("/api/files.completeUploadExternal", fields{"files": []any{fields{"id": id}}, "channel_id": "C0QUIET"}); done["error"] != "not_in_channel" {
		t.Errorf("where the bot is no member: %v, want not_in_channel", done)
	}
}

func TestPageUploadCreatesFileOwnedByUser(t *testing.T) {
	t.Parallel()
	w := startWorkspace(t, nil)
	var form bytes.Buffer
	writer := multipart.NewWriter(&form)
	writer.WriteField("as", "U0ANA")
	part, err := writer.CreateFormFile("file", "x.csv")
	if err != nil {
		t.Fatal(err)
	}
	part.Write([]byte("a,b"))
	writer.Close()
	_, _, body := w.sendHTTP("POST", "/page/file", form.String(), "Content-Type", writer.FormDataContentType())
	got := mustDecodeJSON(t, []byte(body))
	if valueAt(got, "file", "user") != "U0ANA" || valueAt(got, "file", "size") != float64(3) {
		t.Errorf("the page got %s, want Ana's file of 3 bytes", body)
	}
}
